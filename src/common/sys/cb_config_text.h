/* The syntax of a configuration file: lines of `key = value`.
 *
 * A '#' at the start of a line or after a blank begins a comment. A value may stand in single or
 * double quotes, which keep its blanks and its '#'; there are no escapes. A byte order mark, any
 * kind of line ending and no-break spaces, which come with text copied from a web page, do no harm.
 *
 * Owns:     nothing; it cuts the caller's text into strings.
 * Does not: know which keys exist.
 * Threads:  any.
 * Errors:   a phrase that says what is wrong with a line. */
#ifndef CB_COMMON_SYS_CB_CONFIG_TEXT_H
#define CB_COMMON_SYS_CB_CONFIG_TEXT_H

struct cb_config_text {
    char *rest;
    /* Of the setting that was read last. */
    unsigned line;     /* from 1 */
    const char *error; /* NULL: the line is well-formed, and the next two are set */
    const char *key;
    char *value; /* NULL: the key stands alone */
};

void cb_config_text_init(struct cb_config_text *t, char *text);
/* Reads on to the next line that is neither empty nor a comment. False at the end. */
bool cb_config_text_next(struct cb_config_text *t);

#endif
