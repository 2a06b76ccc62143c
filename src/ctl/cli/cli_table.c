#include "ctl/cli/cli_table.h"

#include <sys/ioctl.h>
#include <sys/param.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"

#define GAP 2
#define TEXT_WIDTH_MIN 12
#define HEADING_WIDTH_MIN 5
/* In a pipe, a longer cell shifts its own row instead of widening the table. */
#define WIDTH_MAX 40

static bool is_left(const struct cli_table *t, size_t column)
{
    return t->align[MIN(column, strlen(t->align) - 1)] == '<';
}

/* ---- for a pipe ---- */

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

static void print_whole(struct cli_table *t, const char *cell, struct cb_buf *out)
{
    measure(t, cell);
    for (size_t column = 0; *cell != '\0';) {
        size_t len = strcspn(cell, "\t\n");
        bool is_last = cell[len] == '\n';
        int width = (int)t->widths[column];
        if (is_left(t, column)) {
            width = is_last ? 0 : -width;
        }
        cb_buf_printf(out, "%*.*s%s", width, (int)len, cell, is_last ? "\n" : "  ");
        column = is_last ? 0 : column + 1;
        cell += len + 1;
    }
}

/* ---- for a terminal ---- */

struct column {
    size_t width;           /* with its gap; 0: left out */
    size_t heading, values; /* their widths, without padding */
    bool has_value, has_nonzero;
};

/* The ways to narrow a table, from the least loss. Each is tried from the right. */
enum saving { UNPAD, OMIT_EMPTY, CUT_TEXTS, OMIT_ZEROS, CUT_HEADINGS, CUT_NAMES, SAVINGS_END };

/* Cuts `text` to at most `limit` columns, and returns its width. Most characters from U+3000 on
 * are wide. */
static size_t clip(struct cb_span *text, size_t limit)
{
    size_t width = 0;
    for (size_t i = 0; i < text->len; i++) {
        size_t next = text->ptr[i] >= 0xe3 ? 2 : (text->ptr[i] & 0xc0) != 0x80;
        if (width + next > limit) {
            text->len = i;
            break;
        }
        width += next;
    }
    return width;
}

static struct cb_span trim(struct cb_span text)
{
    while (text.len > 0 && (text.ptr[0] == ' ' || text.ptr[text.len - 1] == ' ')) {
        text = cb_span(text.ptr + (text.ptr[0] == ' '), text.len - 1);
    }
    return text;
}

static void survey(struct column *columns, const char *cell, bool is_heading)
{
    for (struct column *c = columns; *cell != '\0';) {
        struct cb_span text = cb_span(cell, strcspn(cell, "\t\n"));
        CB_ASSERT(c < columns + CLI_TABLE_COLUMNS_MAX && cell[text.len] != '\0');
        size_t width = clip(&text, SIZE_MAX);
        c->width = MAX(c->width, width + GAP);
        if (is_heading) {
            c->heading = trim(text).len;
        } else {
            c->values = MAX(c->values, width);
            c->has_value |= text.len > (cell[0] == '-');
            c->has_nonzero |= text.len > (cell[0] == '-' || cell[0] == '0');
        }
        c = cell[text.len] == '\t' ? c + 1 : columns;
        cell += text.len + 1;
    }
}

static size_t least_width(const struct column *c, enum saving saving, bool is_text, bool is_first)
{
    if (!is_first &&
        ((saving >= OMIT_EMPTY && !c->has_value) || (saving >= OMIT_ZEROS && !c->has_nonzero))) {
        return 0;
    }
    bool cuts_values = is_text && saving >= (is_first ? CUT_NAMES : CUT_TEXTS);
    size_t values = cuts_values ? MIN(c->values, TEXT_WIDTH_MIN) : c->values;
    size_t heading = saving >= CUT_HEADINGS ? MIN(c->heading, HEADING_WIDTH_MIN) : c->heading;
    return MAX(values, heading) + GAP;
}

/* If no saving is enough, the terminal wraps the lines. */
static void fit(const struct cli_table *t, struct column *columns, size_t limit)
{
    size_t total = 0;
    for (size_t i = 0; i < CLI_TABLE_COLUMNS_MAX; i++) {
        total += columns[i].width;
    }
    for (enum saving saving = UNPAD; saving < SAVINGS_END; saving++) {
        for (size_t i = CLI_TABLE_COLUMNS_MAX; i-- > 0 && total > limit;) {
            struct column *c = &columns[i];
            size_t least = least_width(c, saving, is_left(t, i), i == 0);
            size_t saved = least > 0 ? cb_min(cb_excess(c->width, least), total - limit) : c->width;
            c->width -= saved;
            total -= saved;
        }
    }
}

static void print_fitted(const struct cli_table *t,
                         const struct column *columns,
                         const char *cell,
                         struct cb_buf *out)
{
    const char *ellipsis = cell == t->heading ? "." : "...";
    for (size_t i = 0, spaces = 0; *cell != '\0';) {
        struct cb_span text = cb_span(cell, strcspn(cell, "\t\n"));
        cell += text.len + 1;
        if (columns[i].width > 0) {
            size_t width = columns[i].width - GAP;
            text = clip(&text, SIZE_MAX) > width ? trim(text) : text;
            const char *mark = clip(&text, SIZE_MAX) > width ? ellipsis : "";
            size_t padding = width - strlen(mark) - clip(&text, width - strlen(mark));
            cb_buf_printf(out, "%*s%.*s%s", (int)(spaces + (is_left(t, i) ? 0 : padding)), "",
                          CTL_TEXT(text), mark);
            spaces = GAP + (is_left(t, i) ? padding : 0);
        }
        i++;
        if (cell[-1] == '\n') {
            cb_buf_append_str(out, "\n");
            i = spaces = 0;
        }
    }
}

size_t cli_table_terminal_width(FILE *stream)
{
    struct winsize size;
    return ioctl(fileno(stream), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

void cli_table_render(struct cli_table *t, size_t terminal_width, struct cb_buf *out)
{
    cb_buf_append(&t->rows, "", 1);
    const char *rows = (const char *)t->rows.base;
    if (terminal_width == 0) {
        print_whole(t, rows, out);
    } else if (*rows != '\0') {
        struct column columns[CLI_TABLE_COLUMNS_MAX] = {0};
        size_t len = t->heading[0] == '\0' ? strcspn(rows, "\n") + 1 : 0;
        CB_ASSERT(len < sizeof(t->heading));
        memcpy(t->heading, rows, len);
        survey(columns, t->heading, true);
        survey(columns, rows + len, false);
        fit(t, columns, terminal_width + GAP);
        print_fitted(t, columns, t->heading, out);
        print_fitted(t, columns, rows + len, out);
    }
    cb_buf_fini(&t->rows);
    cb_buf_init(&t->rows);
}

void cli_table_flush(struct cli_table *t, struct cb_buf *out)
{
    cli_table_render(t, cli_table_terminal_width(stdout), out);
}

void cli_table_print(struct cli_table *t, FILE *out)
{
    struct cb_buf text = CB_BUF_NULL;
    cli_table_render(t, cli_table_terminal_width(out), &text);
    fprintf(out, "%.*s", CTL_TEXT(cb_buf_span(&text)));
    cb_buf_fini(&text);
}
