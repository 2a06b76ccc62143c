#include "ctl/cmd/backup/tally.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/base/cb_list.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_schedule.h"
#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"

#define SHOW_EVERY_NS (200 * CB_NS_PER_MS)
#define CLEAR_LINE "\r\033[K"

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    struct tally *t = CB_CONTAINER(s, struct tally, sink);
    struct archive_pause pause;
    struct cb_buf pauses = CB_BUF_NULL;
    for (struct cb_span rest = head->pauses; archive_pause_next(&rest, &pause);) {
        if (t->tubes->len == 0 || !archive_pause_is_pattern(&pause)) {
            archive_pause_add(&pauses, &pause);
            t->pauses++;
            t->has_paused_pattern |= archive_pause_is_pattern(&pause) &&
                                     pause.until_ns > cb_clock_wall_ns(cb_clock_system());
        }
    }
    t->head = *head;
    t->head.pauses = cb_buf_span(&pauses);
    bool ok = t->next == NULL || t->next->begin(t->next, &t->head);
    t->head.pauses = CB_SPAN_NULL;
    cb_buf_fini(&pauses);
    return ok;
}

static bool is_wanted(struct tally *t, struct cb_span tube, struct cb_span origin)
{
    bool wanted = t->tubes->len == 0;
    for (size_t i = 0; i < t->tubes->len; i++) {
        struct cb_span name = cb_span_str(t->tubes->items[i]);
        if (cb_span_eq(tube, name) || (origin.len > 0 && cb_span_eq(origin, name))) {
            wanted = t->is_found[i] = true;
        }
    }
    return wanted;
}

static void show_progress(struct tally *t)
{
    uint64_t now_ns = cb_clock_monotonic_ns(cb_clock_system());
    if (now_ns - t->shown_ns >= SHOW_EVERY_NS) {
        t->shown_ns = now_ns;
        fprintf(stderr, CLEAR_LINE "%" PRIu64 " jobs, %.1f MiB", t->jobs,
                (double)t->bytes / CB_MIB);
    }
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct tally *t = CB_CONTAINER(s, struct tally, sink);
    if (t->tubes->len > 0 && !is_wanted(t, job->tube, archive_job_origin(job))) {
        return true;
    }
    t->jobs++;
    t->in_state[job->state]++;
    t->bytes += job->body.len;
    if (job->body.len > t->largest) {
        t->largest = job->body.len;
        t->largest_id = job->id;
    }
    if (t->shown_ns != 0) {
        show_progress(t);
    }
    return t->next == NULL || t->next->job(t->next, job);
}

static bool on_policies(struct archive_sink *s, struct cb_span bytes)
{
    struct tally *t = CB_CONTAINER(s, struct tally, sink);
    struct cb_policies set = {0};
    t->policies = cb_policies_decode(&set, bytes) == CB_POLICIES_OK ? set.n : 0;
    cb_policies_fini(&set);
    return archive_give_policies(t->next, bytes);
}

static bool on_schedules(struct archive_sink *s, struct cb_span list)
{
    struct tally *t = CB_CONTAINER(s, struct tally, sink);
    struct cb_schedule one;
    for (struct cb_span rest = list; cb_schedule_take(&rest, &one).len > 0;) {
        t->schedules += is_wanted(t, one.tube, CB_SPAN_NULL);
    }
    return archive_give_schedules(t->next, list);
}

static bool on_caps(struct archive_sink *s, struct cb_span list)
{
    struct tally *t = CB_CONTAINER(s, struct tally, sink);
    if (t->caps != NULL) {
        cb_buf_append(t->caps, list.ptr, list.len);
    }
    return archive_give_caps(t->next, list);
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    const struct tally *t = CB_CONTAINER(s, struct tally, sink);
    if (t->shown_ns != 0) {
        fputs(CLEAR_LINE, stderr);
    }
    return t->next == NULL ? is_whole : t->next->end(t->next, is_whole);
}

struct archive_sink *
tally_sink(struct tally *t, const struct cb_option_list *tubes, struct archive_sink *next)
{
    *t = (struct tally){.sink = {.begin = on_begin,
                                 .job = on_job,
                                 .end = on_end,
                                 .policies = on_policies,
                                 .schedules = on_schedules,
                                 .caps = on_caps},
                        .next = next,
                        .tubes = tubes};
    t->shown_ns = isatty(STDERR_FILENO) ? cb_clock_monotonic_ns(cb_clock_system()) : 0;
    return &t->sink;
}

void tally_print(const struct tally *t, const char *lead, FILE *out)
{
    fprintf(out, "%s %" PRIu64 " job%s", lead, t->jobs, ctl_text_plural(t->jobs));
    for (uint32_t state = CB_STATE_READY; state <= CB_STATE_BURIED; state++) {
        fprintf(out, "%s%" PRIu64 " %s", state == CB_STATE_READY ? " (" : ", ", t->in_state[state],
                ctl_text_state(state));
    }
    fprintf(out, "), %.1f MiB of bodies\n", (double)t->bytes / CB_MIB);
}

void tally_print_policies(uint64_t n, const char *lead, FILE *out)
{
    if (n > 0) {
        fprintf(out, "%s %" PRIu64 " tube %s\n", lead, n, n == 1 ? "policy" : "policies");
    }
}

void tally_print_schedules(uint64_t n, const char *lead, FILE *out)
{
    if (n > 0) {
        fprintf(out, "%s %" PRIu64 " schedule%s\n", lead, n, ctl_text_plural(n));
    }
}

void tally_note_paused_patterns(const struct tally *t)
{
    if (t->has_paused_pattern) {
        fputs("note: the pauses of patterns were restored too, so workers get no jobs from those "
              "tubes yet; 'coolbeans pauses' lists them\n",
              stderr);
    }
}
