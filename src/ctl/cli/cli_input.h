/* A command's input file, which may be a pipe. The path "-" is standard input.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CLI_CLI_INPUT_H
#define CB_CTL_CLI_CLI_INPUT_H

#include "common/base/cb_buf.h"

/* Returns the name for messages. */
const char *cli_input_name(const char *path);
/* Reads all of it into an empty buffer. Fails if it has more than `max` bytes. */
CB_MUST_USE bool
cli_input_read(const char *path, size_t max, struct cb_buf *out, struct cb_buf *error);
/* Returns whether q was typed at the terminal that shows the output. It does not wait. */
bool cli_input_wants_quit(void);

#endif
