#include "ctl/cmd/jobs/selection.h"

#include <inttypes.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/client/ctl_status.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_record.h"

#define BATCHES_PER_S 10 /* with a rate */

static const char *const participles[CB_OP_END] = {[CB_OP_JOB_DELETE] = "deleted",
                                                   [CB_OP_JOB_BURY] = "buried",
                                                   [CB_OP_JOB_KICK] = "kicked",
                                                   [CB_OP_REDRIVE] = "redriven"};

bool selection_parse(struct cli *cli,
                     const struct selection_options *o,
                     const char *tube,
                     struct ctl_selection *out)
{
    struct cb_buf *error = &cli->error;
    *out = (struct ctl_selection){.tube = tube != NULL ? tube : "",
                                  .condition = o->failed     ? CB_CONDITION_FAILED
                                               : o->retrying ? CB_CONDITION_RETRYING
                                                             : 0,
                                  .filter = {.grep = o->grep, .group = o->group}};
    if (o->failed && o->retrying) {
        return CB_FAIL(error, "give --failed or --retrying, not both");
    }
    /* An unset shell variable must not select every job. */
    if (o->grep != NULL && o->grep[0] == '\0') {
        return CB_FAIL(error, "the text of --grep is empty; leave out --grep to select all jobs");
    }
    for (size_t i = 0; i < o->where.len; i++) {
        const char *why = ctl_filter_add_field(&out->filter, o->where.items[i]);
        if (why != NULL) {
            cb_buf_append_str(error, "invalid --where '");
            ctl_text_preview(error, cb_span_str(o->where.items[i]), 0, CTL_TYPED_MAX);
            return CB_FAIL(error, "': %s", why);
        }
    }
    return (tube == NULL || ctl_text_check_tube(tube, error)) &&
           (o->state == NULL || ctl_text_read_state(o->state, &out->state, error));
}

bool selection_note_missed(struct ctl_queue *q, const struct ctl_selection *s)
{
    struct ctl_tubes one = {0};
    bool ok = s->filter.group == NULL || ctl_queue_tubes(q, s->tube, &one);
    uint64_t n = ok && one.n > 0 ? ctl_tube_jobs(&one.rows[0]) - one.rows[0].groups.jobs : 0;
    if (n > 0) { /* a flood of jobs usually comes before the policy */
        fprintf(stderr,
                "Note: %s has %" PRIu64
                " job%s without a group, which --group cannot select; use --where PATH=VALUE.\n",
                s->tube, n, ctl_text_plural(n));
    }
    if (s->filter.group != NULL && s->condition == CB_CONDITION_FAILED) {
        fputs("Note: --group misses dead letters in other tubes; use --where PATH=VALUE.\n",
              stderr);
    }
    const struct ctl_coverage *coverage =
        q->history != NULL ? ctl_history_coverage(q->history) : NULL;
    if (q->unsearched > 0) {
        struct cb_buf text = CB_BUF_NULL;
        ctl_record_print_coverage(&text, coverage);
        fprintf(stderr,
                "Note: --grep could not search the error texts of %" PRIu64
                " other failed job%s. The history %.*s.\n",
                q->unsearched, ctl_text_plural(q->unsearched), CTL_TEXT(cb_buf_span(&text)));
        cb_buf_fini(&text);
    } else if (coverage != NULL && coverage->exists && cb_buf_len(&coverage->problems) > 0) {
        fprintf(stderr, "Note: error texts may be missing (%.*s).\n",
                CTL_TEXT(cb_buf_span(&coverage->problems)));
    }
    ctl_tubes_fini(&one);
    return ok;
}

/* ---- an action ---- */

static bool is_confirmed(struct cli *cli, const struct ctl_selection *s, const struct ctl_action *a)
{
    fprintf(stderr, "This deletes %" PRIu64 " %s job%s of %s%s.\n", a->count,
            s->condition == CB_CONDITION_FAILED     ? "failed"
            : s->condition == CB_CONDITION_RETRYING ? "retrying"
            : s->state != 0                         ? ctl_text_state(s->state)
                                                    : "ready, delayed or buried",
            ctl_text_plural(a->count), s->tube,
            s->filter.group != NULL || ctl_filter_needs_bodies(&s->filter)
                ? ", matching the selection"
                : "");
    if (s->condition != CB_CONDITION_RETRYING && a->dead_letters + a->retrying > 0) {
        fprintf(stderr, "That includes %" PRIu64 " dead letter%s and %" PRIu64 " retrying job%s.\n",
                a->dead_letters, ctl_text_plural(a->dead_letters), a->retrying,
                ctl_text_plural(a->retrying));
    }
    return cli_confirm(cli, CLI_ASK, "Continue?");
}

static bool apply_all(struct ctl_action *a, struct ctl_queue *q, uint64_t rate)
{
    uint64_t batch = rate > 0 ? cb_clamp(rate / BATCHES_PER_S, 1, CTL_BATCH_MAX) : CTL_BATCH_MAX;
    uint64_t period_ns = rate > 0 ? batch * CB_NS_PER_S / rate : 0;
    bool is_terminal = isatty(STDERR_FILENO), ok = true;
    for (uint64_t shown_ns = uv_hrtime(), next_ns = 0; ok && ctl_action_next(a) != 0;) {
        uint64_t now_ns = uv_hrtime();
        if (now_ns - shown_ns >= CB_NS_PER_S) {
            shown_ns = now_ns;
            fprintf(stderr, "%" PRIu64 " of %" PRIu64 "%c", a->done, a->count,
                    is_terminal ? '\r' : '\n');
        }
        if (next_ns > now_ns) {
            ctl_rpc_sleep((next_ns - now_ns) / CB_NS_PER_MS + 1);
        }
        /* Time that is lost in a failover is not made up for by a burst. */
        next_ns = cb_max(next_ns, now_ns) + period_ns;
        ok = ctl_action_apply(a, q, batch);
    }
    fputs(is_terminal ? "\033[K" : "", stderr);
    if (!ok &&
        (a->done > 0 || !ctl_leader_has_refused(q->leader) || ctl_leader_has_resent(q->leader))) {
        cb_buf_printf(q->error, ". At least %" PRIu64 " were %s; run it again for the rest",
                      a->done, participles[a->op]);
    }
    return ok;
}

void selection_print_count(struct cli *cli, enum cb_op op, uint64_t n)
{
    if (cli->json) {
        cli_print_json(cli, ctl_json_count(participles[op], n));
    } else {
        cb_buf_printf(&cli->out, "%s %" PRIu64 " job%s\n",
                      op == CB_OP_REDRIVE ? "redrove" : participles[op], n, ctl_text_plural(n));
    }
}

static void print_result(struct cli *cli, const struct ctl_action *a)
{
    selection_print_count(cli, a->op, a->done);
    cli_flush(cli);
    if (a->of_symfony > 0) {
        fprintf(
            stderr,
            "Skipped %" PRIu64
            " failed message%s of Symfony Messenger; run 'bin/console messenger:failed:retry'.\n",
            a->of_symfony, ctl_text_plural(a->of_symfony));
    }
    if (a->from_outside > 0) {
        fprintf(stderr,
                "Skipped %" PRIu64
                " dead letter%s from outside the namespace, which only an operator can redrive.\n",
                a->from_outside, ctl_text_plural(a->from_outside));
    }
    if (a->done < a->count) {
        fprintf(stderr, "Skipped %" PRIu64 " job%s: reserved, deleted or changed meanwhile.\n",
                a->count - a->done, ctl_text_plural(a->count - a->done));
    }
}

enum cli_exit selection_act(struct cli *cli,
                            struct ctl_queue *q,
                            const struct ctl_selection *s,
                            struct ctl_action a,
                            uint64_t rate)
{
    bool ok = q != NULL && ctl_action_list(&a, q, s) && selection_note_missed(q, s);
    const struct wire_status *leader = ok ? ctl_leader_status(q->leader) : NULL;
    if (leader != NULL) {
        ctl_status_warn_of_migration(leader);
    }
    ok = ok && (a.op != CB_OP_JOB_DELETE || a.count == 0 || is_confirmed(cli, s, &a)) &&
         apply_all(&a, q, rate);
    if (ok) {
        print_result(cli, &a);
    }
    ctl_action_fini(&a);
    return ok ? CLI_DONE : CLI_FAILED;
}
