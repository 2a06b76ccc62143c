#include "ctl/cmd/jobs/selection.h"

#include <inttypes.h>
#include <unistd.h>
#include <uv.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_record.h"

bool selection_parse(const struct selection_options *o,
                     struct ctl_filter *out,
                     struct cb_buf *error)
{
    *out = (struct ctl_filter){.grep = o->grep, .group = o->group};
    /* An unset shell variable must not select every job. */
    if (o->grep != NULL && o->grep[0] == '\0') {
        cb_buf_append_str(error,
                          "the text of --grep is empty; leave out --grep to select all jobs");
        return false;
    }
    for (size_t i = 0; i < o->where.len; i++) {
        const char *why = ctl_filter_add_field(out, o->where.items[i]);
        if (why != NULL) {
            cb_buf_append_str(error, "invalid --where '");
            ctl_text_preview(error, cb_span_str(o->where.items[i]), 0, CTL_TYPED_MAX);
            cb_buf_printf(error, "': %s", why);
            return false;
        }
    }
    return true;
}

bool selection_note_ungrouped(struct ctl_queue *q,
                              const char *tube,
                              const struct ctl_filter *filter)
{
    struct ctl_tubes one = {0};
    bool ok = filter->group == NULL || ctl_queue_tubes(q, tube, &one);
    uint64_t n = ok && one.n > 0 ? ctl_tube_jobs(&one.rows[0]) - one.rows[0].groups.jobs : 0;
    if (n > 0) {
        fprintf(stderr,
                "Note: %s has %" PRIu64
                " job%s without a group, which --group cannot select; use --where PATH=VALUE.\n",
                tube, n, ctl_text_plural(n));
    }
    ctl_tubes_fini(&one);
    return ok;
}

void selection_note_unsearched(const struct ctl_queue *q)
{
    if (q->unsearched > 0) {
        struct cb_buf text = CB_BUF_NULL;
        ctl_record_print_coverage(&text, ctl_history_coverage(q->history));
        fprintf(stderr,
                "Note: --grep could not search the error texts of %" PRIu64
                " other failed job%s. The history %.*s.\n",
                q->unsearched, ctl_text_plural(q->unsearched), CTL_TEXT(cb_buf_span(&text)));
        cb_buf_fini(&text);
    }
}

void selection_show_progress(uint64_t *shown_ns, uint64_t done, uint64_t total)
{
    uint64_t now_ns = uv_hrtime();
    if (*shown_ns == 0) {
        *shown_ns = now_ns;
    } else if (now_ns - *shown_ns >= CB_NS_PER_S) {
        *shown_ns = now_ns;
        fprintf(stderr, "%" PRIu64 " of %" PRIu64 "%c", done, total,
                isatty(STDERR_FILENO) ? '\r' : '\n');
    }
}

void selection_end_progress(void)
{
    fputs(isatty(STDERR_FILENO) ? "\033[K" : "", stderr);
}
