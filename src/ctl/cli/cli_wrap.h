/* Breaks explanations into lines, so that a terminal does not break them within a word.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_CLI_CLI_WRAP_H
#define CB_CTL_CLI_CLI_WRAP_H

#include "common/base/cb_buf.h"

/* Appends `prefix`, `text` and a line end. Further lines are indented as far as the prefix. With a
 * `width` of 0, the text stays on one line. */
void cli_wrap(struct cb_buf *out, const char *prefix, struct cb_span text, size_t width);
/* Does the same, but a final command, as in "See: coolbeans tubes", gets lines of its own that a
 * shell accepts. No user's text may come before that command, since it could pose as one. */
void cli_wrap_advice(struct cb_buf *out, const char *prefix, struct cb_span text, size_t width);

#endif
