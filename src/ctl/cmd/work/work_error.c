#include "ctl/cmd/work/work_error.h"

#include <sys/wait.h>

#include "common/base/cb_math.h"
#include "common/base/cb_step.h"
#include "ctl/cli/ctl_text.h"

#define SUMMARY_MAX 256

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

void work_error_describe(struct cb_buf *out, const struct work_child *child)
{
    struct cb_span all = trim_end(cb_buf_span(&child->tails[WORK_CHILD_STDERR]));
    all = all.len > 0 ? all : trim_end(cb_buf_span(&child->tails[WORK_CHILD_STDOUT]));
    if (child->report.how == WORK_STOPPED) {
        cb_buf_append_str(out, "killed at --timeout");
    } else if (WIFSIGNALED(child->report.status)) {
        cb_buf_printf(out, "signal %d", WTERMSIG(child->report.status));
    } else {
        cb_buf_printf(out, "exit status %d", WEXITSTATUS(child->report.status));
    }
    if (all.len == 0) {
        return;
    }
    struct cb_span reason = ctl_text_python_reason(all, find_reason(all));
    size_t summary_len = cb_min(reason.len, SUMMARY_MAX);
    cb_buf_append_str(out, ": ");
    cb_buf_append(out, reason.ptr, summary_len);
    if (summary_len < all.len) {
        size_t len = cb_min(all.len, CB_HISTORY_TEXT_MAX - cb_buf_len(out) - 1);
        cb_buf_append_str(out, "\n");
        cb_buf_append(out, all.ptr + all.len - len, len);
    }
}
