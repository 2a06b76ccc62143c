#include "ctl/cli/cli_lines.h"

#include "ctl/cli/ctl_text.h"

/* A byte order mark and a CR do not count, and may be incomplete in an unfinished line. */
#define UNCOUNTED_MAX 4

/* Without a byte order mark, an ASCII character still has a NUL as one of its two bytes. */
static bool is_utf16(struct cb_span line)
{
    return line.len >= 2 &&
           (memchr(line.ptr, '\0', 2) != NULL || memcmp(line.ptr, "\xff\xfe", 2) == 0 ||
            memcmp(line.ptr, "\xfe\xff", 2) == 0);
}

static bool is_blank(struct cb_span line)
{
    size_t i = 0;
    while (i < line.len && (line.ptr[i] == ' ' || line.ptr[i] == '\t')) {
        i++;
    }
    return i == line.len;
}

enum cli_lines_result cli_lines_take(struct cli_lines *l, struct cb_span *line)
{
    do {
        const struct cb_span all = cb_buf_span(&l->in);
        if (all.len == 0) {
            return l->has_ended ? CLI_LINES_END : CLI_LINES_NEEDS_INPUT;
        }
        struct cb_span rest = all;
        const struct cb_span text = ctl_text_take_line(&rest);
        bool is_complete = l->has_ended || rest.len > 0 || all.ptr[all.len - 1] == '\n';
        if (!is_complete && all.len <= l->len_max + UNCOUNTED_MAX) {
            return CLI_LINES_NEEDS_INPUT;
        }
        if (is_utf16(cb_span(all.ptr, all.len - rest.len))) {
            return CLI_LINES_UTF16;
        }
        if (memchr(text.ptr, '\r', text.len) != NULL) {
            return CLI_LINES_LONE_CR;
        }
        size_t mark_len = ctl_text_bom_len(text);
        *line = cb_span(text.ptr + mark_len, text.len - mark_len);
        if (line->len > l->len_max) {
            return CLI_LINES_TOO_LONG;
        }
        CB_ASSERT(is_complete);
        cb_buf_consume(&l->in, all.len - rest.len);
        l->n_taken++;
    } while (is_blank(*line));
    return CLI_LINES_LINE;
}
