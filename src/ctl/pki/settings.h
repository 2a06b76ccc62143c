/* Single keys in the text of a configuration file; all other lines stay as their author wrote them.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none; a malformed line is one of the others. */
#ifndef CB_CTL_PKI_SETTINGS_H
#define CB_CTL_PKI_SETTINGS_H

#include "common/base/cb_buf.h"

#define SETTINGS_LINE_MAX 8192

struct setting {
    char value[SETTINGS_LINE_MAX]; /* empty: the key is not there */
};

/* The first line with that key. */
struct setting settings_get(struct cb_span text, const char *key);
/* In the place of the lines with that key, or at the end. An empty value removes them. */
void settings_set(struct cb_buf *text, const char *key, const char *value);
/* Appends the value of a variable in the text of a systemd environment file, and a NUL. */
void settings_get_variable(struct cb_span environment, const char *name, struct cb_buf *out);

/* Takes a line, with its ending, off `rest`, which is not empty. */
struct cb_span settings_take_line(struct cb_span *rest);

#endif
