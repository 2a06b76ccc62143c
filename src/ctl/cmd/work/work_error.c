#include "ctl/cmd/work/work_error.h"

#include <sys/wait.h>

#include "common/base/cb_math.h"
#include "common/base/cb_step.h"
#include "ctl/cli/ctl_text.h"

#define SUMMARY_MAX 256
#define OUTPUT_HEADING "\n--- standard output ---\n"

static bool names_error(struct cb_span line)
{
    static const char *const words[] = {"rror", "ERROR", "xception", "panic", "fatal", "FATAL"};
    for (size_t i = 0;
         i < sizeof(words) / sizeof(words[0]) && line.ptr[0] > ' ' && line.ptr[0] != '#'; i++) {
        if (memmem(line.ptr, line.len, words[i], strlen(words[i])) != NULL) {
            return true;
        }
    }
    return false;
}

/* Most programs write their reason last, but Node, PHP and Go follow it with a stack trace. */
static struct cb_span find_reason(struct cb_span rest)
{
    struct cb_span last = CB_SPAN_NULL;
    struct cb_span last_error = CB_SPAN_NULL;
    while (rest.len > 0) {
        last = ctl_text_take_line(&rest);
        last_error = last.len > 0 && names_error(last) ? last : last_error;
    }
    return last_error.len > 0 ? last_error : last;
}

static struct cb_span trim_end(struct cb_span text)
{
    while (text.len > 0 && text.ptr[text.len - 1] <= ' ') {
        text.len--;
    }
    return text;
}

/* Returns the end of a stream in at most `max` bytes. It begins with a complete line, so that equal
 * failures get equal lines, unless that would lose more than half of it. */
static struct cb_span end_of(const struct cb_buf *tail, size_t max)
{
    struct cb_span all = trim_end(cb_buf_span(tail));
    if (all.len == 0 || (all.len <= max && cb_buf_len(tail) < CB_HISTORY_TEXT_MAX)) {
        return all;
    }
    size_t len = cb_min(all.len, max);
    struct cb_span end = cb_span(all.ptr + all.len - len, len);
    struct cb_span lines = end;
    if (len == all.len || end.ptr[-1] != '\n') {
        (void)ctl_text_take_line(&lines);
    }
    return lines.len >= len / 2 && lines.len > 0 ? lines : end;
}

static void append_lines(struct cb_buf *out, const char *before, struct cb_span lines)
{
    if (lines.len > 0) {
        cb_buf_append_str(out, before);
        cb_buf_append(out, lines.ptr, lines.len);
    }
}

void work_error_describe(struct cb_buf *out, const struct work_child *child)
{
    const struct cb_buf *errors = &child->tails[WORK_CHILD_STDERR];
    const struct cb_buf *output = &child->tails[WORK_CHILD_STDOUT];
    struct cb_span all_errors = trim_end(cb_buf_span(errors));
    struct cb_span all_output = trim_end(cb_buf_span(output));
    if (child->report.how == WORK_STOPPED) {
        cb_buf_append_str(out, "killed at --timeout");
    } else if (WIFSIGNALED(child->report.status)) {
        cb_buf_printf(out, "signal %d", WTERMSIG(child->report.status));
    } else {
        cb_buf_printf(out, "exit status %d", WEXITSTATUS(child->report.status));
    }
    struct cb_span first = all_errors.len > 0 ? all_errors : all_output;
    struct cb_span label = ctl_text_python_reason(first, find_reason(first));
    label.len = cb_min(label.len, SUMMARY_MAX);
    append_lines(out, ": ", label);
    if (label.len == all_errors.len + all_output.len) {
        return;
    }
    /* The text stays below the limit, because readers take one that reaches it for cut. Each stream
     * gets half of the space, and what the other does not need. */
    size_t space = CB_HISTORY_TEXT_MAX - 1 - cb_buf_len(out) - strlen("\n" OUTPUT_HEADING);
    struct cb_span error_end = end_of(errors, space - cb_min(all_output.len, space / 2));
    append_lines(out, "\n", error_end);
    append_lines(out, error_end.len > 0 ? OUTPUT_HEADING : "\n",
                 end_of(output, space - error_end.len));
    CB_ASSERT(cb_buf_len(out) < CB_HISTORY_TEXT_MAX);
}
