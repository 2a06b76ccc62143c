#include "ctl/cli/cli_table.h"

#include <sys/param.h>

#include "ctl/cli/ctl_text.h"

/* A longer cell shifts its own row instead of widening the table. */
#define WIDTH_MAX 40

static void measure(struct cli_table *t, const char *cell)
{
    for (size_t column = 0; *cell != '\0';) {
        size_t len = strcspn(cell, "\t\n");
        CB_ASSERT(column < CLI_TABLE_COLUMNS_MAX && cell[len] != '\0');
        if (len <= WIDTH_MAX) {
            t->widths[column] = MAX(t->widths[column], len);
        }
        column = cell[len] == '\t' ? column + 1 : 0;
        cell += len + 1;
    }
}

void cli_table_flush(struct cli_table *t, struct cb_buf *out)
{
    cb_buf_append(&t->rows, "", 1);
    const char *cell = (const char *)t->rows.base;
    measure(t, cell);
    for (size_t column = 0; *cell != '\0';) {
        size_t len = strcspn(cell, "\t\n");
        bool is_last = cell[len] == '\n';
        int width = (int)t->widths[column];
        if (t->align[MIN(column, strlen(t->align) - 1)] == '<') {
            width = is_last ? 0 : -width;
        }
        cb_buf_printf(out, "%*.*s%s", width, (int)len, cell, is_last ? "\n" : "  ");
        column = is_last ? 0 : column + 1;
        cell += len + 1;
    }
    cb_buf_fini(&t->rows);
    cb_buf_init(&t->rows);
}

void cli_table_print(struct cli_table *t, FILE *out)
{
    struct cb_buf text = CB_BUF_NULL;
    cli_table_flush(t, &text);
    fprintf(out, "%.*s", CTL_TEXT(cb_buf_span(&text)));
    cb_buf_fini(&text);
}
