#include "ctl/cli/cli_wrap.h"

#include <string.h>

#include "ctl/cli/ctl_text.h"

#define BEFORE_COMMAND ": "
#define COMMAND BEFORE_COMMAND "coolbeans "

struct layout {
    size_t indent, width;
    bool is_command;
};

/* A space within a command's quotes belongs to its word. */
static size_t word_len(struct cb_span text, bool is_command)
{
    bool is_quoted = false;
    size_t i = 0;
    for (; i < text.len && (text.ptr[i] != ' ' || is_quoted); i++) {
        if (is_command && !is_quoted && text.ptr[i] == '\\' && i + 1 < text.len) {
            i++;
        } else if (is_command && text.ptr[i] == '\'') {
            is_quoted = !is_quoted;
        }
    }
    return i;
}

/* The current line must already be indented. */
static void append_words(struct cb_buf *out, struct cb_span text, struct layout l)
{
    const char *continuation = l.is_command ? " \\" : "";
    for (size_t column = l.indent; text.len > 0;) {
        size_t len = word_len(text, l.is_command);
        if (column > l.indent && column + 1 + len + strlen(continuation) > l.width) {
            cb_buf_printf(out, "%s\n%*s", continuation, (int)l.indent, "");
            column = l.indent;
        } else if (column > l.indent) {
            cb_buf_append_str(out, " ");
            column++;
        }
        cb_buf_append(out, text.ptr, len);
        column += len;
        len += len < text.len;
        text = cb_span(text.ptr + len, text.len - len);
    }
    cb_buf_append_str(out, "\n");
}

void cli_wrap(struct cb_buf *out, const char *prefix, struct cb_span text, size_t width)
{
    if (width == 0 || text.len == 0) {
        cb_buf_printf(out, "%s%.*s\n", prefix, CTL_TEXT(text));
        return;
    }
    cb_buf_append_str(out, prefix);
    append_words(out, text, (struct layout){strlen(prefix), width, false});
}

void cli_wrap_advice(struct cb_buf *out, const char *prefix, struct cb_span text, size_t width)
{
    const uint8_t *command =
        width > 0 && text.len > 0 ? memmem(text.ptr, text.len, COMMAND, strlen(COMMAND)) : NULL;
    size_t prose_len = command != NULL ? (size_t)(command - text.ptr) + 1 : text.len;
    cli_wrap(out, prefix, cb_span(text.ptr, prose_len), width);
    if (command != NULL) {
        size_t indent = strlen(prefix) + 2;
        cb_buf_printf(out, "%*s", (int)indent, "");
        append_words(out, cb_span(command + strlen(BEFORE_COMMAND), text.len - prose_len - 1),
                     (struct layout){indent, width, true});
    }
}
