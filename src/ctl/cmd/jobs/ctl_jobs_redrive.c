/* The command redrive. */
#include <inttypes.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/cmd/jobs/selection.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/ctl_redrive.h"

#define BATCHES_PER_S 10 /* with --rate */

struct redrive_options {
    const char *to, *origin;
    struct selection_options selection;
    uint64_t rate;
};

struct run {
    struct ctl_filter filter;
    struct ctl_redrive redrive;
    struct ctl_policies policies;
    struct ctl_tubes tube;
};

static void run_fini(void *data)
{
    struct run *r = data;
    ctl_redrive_fini(&r->redrive);
    ctl_policies_fini(&r->policies);
    ctl_tubes_fini(&r->tube);
}

static bool takes_dead_letters(const struct cb_policies *set, const char *tube)
{
    for (uint32_t i = 0; i < set->n; i++) {
        if (cb_span_eq(set->all[i].values[CB_POLICY_DEAD_LETTER].text, cb_span_str(tube))) {
            return true;
        }
    }
    return false;
}

static bool
select_jobs(struct run *r, struct ctl_queue *q, const char *tube, const struct redrive_options *o)
{
    if (!ctl_policies_read(q->leader, &r->policies) || !ctl_queue_tubes(q, tube, &r->tube)) {
        return false;
    }
    const struct cb_policies *set = &r->policies.set;
    const struct cb_policy_value *target =
        cb_policy_get(cb_policies_match(set, cb_span_str(tube)), CB_POLICY_DEAD_LETTER);
    if (target != NULL && !cb_span_eq(target->text, cb_span_str(tube))) {
        fprintf(stderr,
                "Note: the dead letters of %s are in %.*s; to return them, run: "
                "coolbeans redrive '%.*s' --origin '%s'\n",
                tube, CTL_TEXT(target->text), CTL_TEXT(target->text),
                o->origin != NULL ? o->origin : tube);
    }
    /* A dead-letter tube ends with its last job, so its absence does not mean a mistyped name. */
    return (r->tube.n == 0 && (target != NULL || takes_dead_letters(set, tube))) ||
           ctl_redrive_list(&r->redrive, q, tube, o->origin, &r->filter);
}

static bool redrive_all(struct ctl_redrive *r, struct ctl_queue *q, const struct redrive_options *o)
{
    uint64_t batch =
        o->rate > 0 ? cb_clamp(o->rate / BATCHES_PER_S, 1, CTL_BATCH_MAX) : CTL_BATCH_MAX;
    uint64_t period_ns = o->rate > 0 ? batch * CB_NS_PER_S / o->rate : 0;
    uint64_t shown_ns = 0;
    uint64_t next_ns = 0;
    bool ok = true;
    while (ok && ctl_batch_next(&r->jobs) != 0) {
        uint64_t now_ns = uv_hrtime();
        selection_show_progress(&shown_ns, r->jobs.done, r->jobs.count);
        if (next_ns > now_ns) {
            ctl_rpc_sleep((next_ns - now_ns) / CB_NS_PER_MS + 1);
        }
        /* Time that is lost in a failover is not made up for by a burst. */
        next_ns = cb_max(next_ns, now_ns) + period_ns;
        ok = ctl_redrive_batch(r, q, o->to, batch);
    }
    selection_end_progress();
    if (!ok) {
        cb_buf_printf(q->error, ". At least %" PRIu64 " were redriven; run it again for the rest",
                      r->jobs.done);
    }
    return ok;
}

static enum cli_exit run_redrive(struct cli *cli)
{
    const struct redrive_options *o = cli->options;
    const char *tube = cli->operands[0];
    struct run *r = cli_own(cli, sizeof(*r), run_fini);
    if (!ctl_text_check_tube(tube, &cli->error) ||
        (o->to != NULL && !ctl_text_check_tube(o->to, &cli->error)) ||
        (o->origin != NULL && !ctl_text_check_tube(o->origin, &cli->error)) ||
        !selection_parse(&o->selection, &r->filter, &cli->error)) {
        return CLI_USAGE;
    }
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL || !select_jobs(r, q, tube, o) ||
        !selection_note_ungrouped(q, tube, &r->filter) ||
        !ctl_admin_check_release(q->leader, q->targets, CB_OP_REDRIVE, "redriving jobs") ||
        !redrive_all(&r->redrive, q, o)) {
        return CLI_FAILED;
    }
    selection_note_unsearched(q);
    uint64_t n = r->redrive.jobs.done;
    if (cli->json) {
        cli_print_json(cli, ctl_json_count("redriven", n));
    } else {
        cb_buf_printf(&cli->out, "redrove %" PRIu64 " job%s\n", n, ctl_text_plural(n));
    }
    if (r->redrive.of_symfony > 0) {
        cli_flush(cli);
        fprintf(
            stderr,
            "Skipped %" PRIu64
            " failed message%s of Symfony Messenger; run 'bin/console messenger:failed:retry'.\n",
            r->redrive.of_symfony, ctl_text_plural(r->redrive.of_symfony));
    }
    if (r->redrive.from_outside > 0) {
        cli_flush(cli);
        fprintf(stderr,
                "Skipped %" PRIu64 " dead letter%s from outside the namespace, which only an "
                "operator can redrive.\n",
                r->redrive.from_outside, ctl_text_plural(r->redrive.from_outside));
    }
    if (n < r->redrive.jobs.count) {
        cli_flush(cli);
        fprintf(stderr, "The other %" PRIu64 " were reserved, deleted or redriven meanwhile.\n",
                r->redrive.jobs.count - n);
    }
    return CLI_DONE;
}

static const struct cb_option redrive_flags[] = {
    {CLI_OPTION(redrive_options, to, "to", STRING, "TUBE"),
     .help = "move the jobs to this tube instead"},
    {CLI_OPTION(redrive_options, rate, "rate", NUMBER, "N"), .min = 1, .max = UINT32_MAX,
     .help = "redrive at most N jobs a second"},
    {CLI_OPTION(redrive_options, origin, "origin", STRING, "TUBE"),
     .help = "only jobs that were dead-lettered from this tube"},
    SELECTION_FLAGS(redrive_options),
};

const struct cli_command cmd_redrive = {
    .name = "redrive",
    .operands = "TUBE",
    .least = 1,
    .most = 1,
    .summary = "return buried and dead-lettered jobs to work",
    .description =
        "Makes the buried and the dead-lettered jobs of TUBE ready, and resets their "
        "attempts, reserves and releases. A dead-lettered job returns to the tube that it "
        "came from. The jobs are listed first, so one that fails again is not redriven twice.",
    .examples = "coolbeans redrive failed --rate 50\n"
                "coolbeans redrive emails --grep example.org --to emails-slow",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(redrive_options, redrive_flags),
    .run = run_redrive,
};
