/* Splits a stream into lines, in memory that does not grow with the stream.
 *
 * Owns:     the bytes that are not taken yet.
 * Threads:  one.
 * Errors:   results of cli_lines_take, after which the stream cannot continue. */
#ifndef CB_CTL_CLI_CLI_LINES_H
#define CB_CTL_CLI_CLI_LINES_H

#include "common/base/cb_buf.h"

struct cli_lines {
    struct cb_buf in; /* the caller appends to it after CLI_LINES_NEEDS_INPUT, and frees it */
    bool has_ended;   /* the caller sets it at the end of the stream */
    size_t len_max;   /* of a line, without its end and a byte order mark */
    uint64_t n_taken; /* lines, with the blank ones but without an invalid one */
};

enum cli_lines_result {
    CLI_LINES_LINE,
    CLI_LINES_NEEDS_INPUT,
    CLI_LINES_END,
    CLI_LINES_TOO_LONG,
    CLI_LINES_UTF16,
    CLI_LINES_LONE_CR, /* it may be meant as a line end, but other tools would count differently */
};

/* Takes the next line that is not blank, without its LF or CRLF. Any line may begin with a byte
 * order mark, because files are concatenated. `*line` is borrowed until `in` changes. */
enum cli_lines_result cli_lines_take(struct cli_lines *l, struct cb_span *line);

#endif
