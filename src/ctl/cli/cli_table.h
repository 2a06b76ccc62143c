/* Aligns columns of text. Append rows to `rows`, with a tab between cells and a newline after each
 * row. Text from users must be escaped first (ctl_text.h).
 *
 * On a terminal the table is made to fit. Its first row is the heading, and its first column names
 * the rows. Values that are aligned right are never shortened.
 *
 * Owns:     the rows until they are flushed.
 * Threads:  one.
 * Errors:   none. */
#ifndef CB_CTL_CLI_CLI_TABLE_H
#define CB_CTL_CLI_CLI_TABLE_H

#include <stdio.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

#define CLI_TABLE_COLUMNS_MAX 16

struct cli_table {
    const char *align; /* '<' (left) or '>' (right) for each column; the last one repeats */
    struct cb_buf rows;
    size_t widths[CLI_TABLE_COLUMNS_MAX];
    /* On a terminal, each part has its own layout and repeats this. A cell can name a member. */
    char heading[CLI_TABLE_COLUMNS_MAX * (CB_NODE_NAME_MAX + 1) + 1];
};

/* Moves the rows to `out`. Columns keep their width, so a long table can be flushed in parts. */
void cli_table_flush(struct cli_table *t, struct cb_buf *out);
/* The same for a stream. */
void cli_table_print(struct cli_table *t, FILE *out);
/* The same for a terminal of this width, or with 0 for a pipe. */
void cli_table_render(struct cli_table *t, size_t terminal_width, struct cb_buf *out);
/* Returns 0 if the stream is no terminal. */
size_t cli_table_terminal_width(FILE *stream);

#endif
