/* The command move. */
#include <limits.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/cli/ctl_time.h"
#include "ctl/cmd/jobs/selection.h"

struct move_options {
    const char *delay, *at, *priority, *to, *tube;
    struct selection_options selection;
};

struct run {
    struct jobs_move move;
    struct ctl_policies policies;
    struct cb_buf caveats;
};

static void run_fini(void *data)
{
    struct run *r = data;
    ctl_policies_fini(&r->policies);
    cb_buf_fini(&r->caveats);
}

static bool read_values(const struct move_options *o, struct jobs_move *m, struct cb_buf *error)
{
    uint32_t seconds;
    uint64_t at_ms;
    if (o->delay == NULL && o->at == NULL && o->priority == NULL && o->to == NULL) {
        return CB_FAIL(error, "give --delay, --at, --priority or --to");
    }
    if (o->delay != NULL && o->at != NULL) {
        return CB_FAIL(error, "give --delay or --at, not both");
    }
    if (o->delay != NULL) {
        if (!ctl_text_read_seconds(o->delay, &seconds, error)) {
            return false;
        }
        jobs_move_set_delay(m, seconds);
    }
    return (o->at == NULL ||
            (ctl_time_read_moment(o->at, &at_ms, error) && jobs_move_set_time(m, at_ms, error))) &&
           (o->priority == NULL || jobs_move_set_priority(m, o->priority, error)) &&
           (o->to == NULL || ctl_text_check_tube(o->to, error));
}

static enum cli_exit move_ids(struct cli *cli, struct run *r, uint32_t state)
{
    const struct move_options *o = cli->options;
    struct selection_ids ids = {.words = (const char *const *)cli->operands, .state = state};
    while (ids.words[ids.n] != NULL) {
        ids.n++;
    }
    if (o->to != NULL) {
        cli->needs = CLI_NODES;
    }
    return selection_act_on_ids(cli, CB_OP_JOB_MOVE, ids,
                                (struct jobs_change){.to = o->to, .move = &r->move});
}

static enum cli_exit move_selected(struct cli *cli, struct run *r, const struct ctl_selection *s)
{
    const struct move_options *o = cli->options;
    if (o->to != NULL && strcmp(o->to, s->tube) == 0) {
        return cli_usage(cli, "--to must name another tube");
    }
    cli->needs = CLI_NODES;
    struct ctl_queue *q = ctl_queue_open(cli, NULL);
    if (q == NULL) {
        return CLI_FAILED;
    }
    if (o->to != NULL) {
        if (!ctl_policies_read(q->leader, &r->policies)) {
            return CLI_FAILED;
        }
        jobs_move_compare_tubes(&r->caveats, &r->policies, s->tube, o->to);
    }
    const struct ctl_action action = {.op = CB_OP_JOB_MOVE,
                                      .batch = {.to = o->to, .move = &r->move},
                                      .caveats = cb_buf_span(&r->caveats)};
    return selection_act(cli, q, &o->selection, s, action, 0);
}

static enum cli_exit run_move(struct cli *cli)
{
    const struct move_options *o = cli->options;
    struct run *r = cli_own(cli, sizeof(*r), run_fini);
    char **rest = cli->operands;
    if (*rest != NULL && strchr(*rest, '=') != NULL) { /* no tube's name has one */
        return cli_usage(cli, "expected job ids, or one tube; to change a member's address, run "
                              "'coolbeans member move NAME=HOST:PORT'");
    }
    bool has_ids =
        !selection_is_narrow(&o->selection) && o->tube == NULL && selection_looks_like_id(*rest);
    const char *tube = o->tube;
    if (!has_ids && tube == NULL && *rest != NULL) {
        tube = *rest++;
    }
    if (!has_ids && (tube == NULL || *rest != NULL)) {
        return cli_usage(cli, "expected job ids, or one tube");
    }
    struct ctl_selection s;
    if (!read_values(o, &r->move, &cli->error) || !selection_parse(cli, &o->selection, tube, &s)) {
        return CLI_USAGE;
    }
    if (s.state == CB_STATE_BURIED) {
        return cli_usage(cli, "failed jobs cannot be moved; 'coolbeans redrive --to' returns them "
                              "to work in another tube");
    }
    if (s.state == CB_STATE_RESERVED) {
        return cli_usage(cli, "--state must be ready or delayed");
    }
    return has_ids ? move_ids(cli, r, s.state) : move_selected(cli, r, &s);
}

static const struct cb_option move_flags[] = {
    {CLI_OPTION(move_options, delay, "delay", STRING, "TIME"),
     .help = "make the jobs due after TIME, such as 2h; 0 makes them ready"},
    {CLI_OPTION(move_options, at, "at", STRING, "TIME"),
     .help = "make the jobs due at TIME, such as '2026-03-01 14:30'"},
    {CLI_OPTION(move_options, priority, "priority", STRING, "N"),
     .help = "give the jobs this priority; 0 is the most urgent"},
    {CLI_OPTION(move_options, to, "to", STRING, "TUBE"), .help = "move the jobs to this tube"},
    {CLI_OPTION(move_options, tube, "tube", STRING, "TUBE"), .is_single = true,
     .help = "the tube that has the jobs, if its name looks like an id"},
    SELECTION_WAITING_FLAGS(move_options, "only ready or delayed jobs"),
};

const struct cli_command cmd_move = {
    .name = "move",
    .operands = "ID... | TUBE",
    .most = INT_MAX,
    .summary = "give waiting jobs a new time, priority or tube",
    .description = "Gives ready and delayed jobs a new due time, priority or tube, and counts no "
                   "attempt. Prompts before it changes the time of a TUBE's jobs, if a job would "
                   "leave a pause, and if the new tube's policy has another unique or group. A "
                   "TUBE and --to need access to the nodes. For failed jobs, use 'coolbeans "
                   "redrive --to'.",
    .examples = "coolbeans move 17 --delay 2h\n"
                "coolbeans move 17 18 --priority 0\n"
                "coolbeans move exports --where tenant=7 --to exports-slow",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    .has_yes = true,
    CLI_OPTIONS(move_options, move_flags),
    .run = run_move,
};
