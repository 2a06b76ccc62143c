/* The commands pause and pauses. */
#include <inttypes.h>

#include "common/base/cb_tube_name.h"
#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/client/ctl_policies.h"
#include "ctl/client/ctl_rpc.h"
#include "ctl/client/ctl_status.h"
#include "ctl/jobs/ctl_json.h"
#include "ctl/jobs/jobs_change.h"

#define POLL_MS 200
#define STATUS_TRIES 3
/* Limits the lines of progress to one in this many polls. */
#define POLLS_PER_LINE 10

struct pause_options {
    struct cb_option_list groups;
    bool waits;
};

/* ---- a tube or its groups ---- */

/* Appends "emails", or "the group acme of emails". */
static void name_paused(struct cb_buf *out, const char *tube, const char *group)
{
    if (group != NULL) {
        cb_buf_append_str(out, "the group ");
        ctl_text_escape(out, cb_group_name(cb_span_str(group), (uint8_t[CB_GROUP_NAME_MAX]){0}),
                        SIZE_MAX);
        cb_buf_append_str(out, " of ");
    }
    cb_buf_append_str(out, tube);
}

/* Pauses the tube if `group` is NULL. */
static bool pause_one(struct cli *cli, struct ctl_queue *q, const char *group, uint32_t seconds)
{
    const char *tube = cli->operands[0];
    struct jobs_warnings warnings = {0};
    bool ok;
    if (group != NULL) {
        ok = jobs_pause_group(q, tube, group, seconds, &warnings);
    } else {
        ok = jobs_pause(q, tube, seconds, &warnings.lines[0]);
        warnings.n = warnings.lines[0] != NULL;
    }
    struct cb_buf name = CB_BUF_NULL;
    name_paused(&name, tube, group);
    for (unsigned i = 0; ok && i < warnings.n; i++) {
        fprintf(stderr, "warning: %.*s: %s\n", CTL_TEXT(cb_buf_span(&name)), warnings.lines[i]);
    }
    if (ok && !cli->json) {
        cb_buf_printf(&cli->out, "%s %.*s%s%s\n", seconds > 0 ? "paused" : "resumed",
                      CTL_TEXT(cb_buf_span(&name)), seconds > 0 ? " for " : "",
                      seconds > 0 ? ctl_text_time((uint64_t)seconds * 1000).text : "");
    }
    cb_buf_fini(&name);
    return ok;
}

static bool pause_groups(struct cli *cli,
                         struct ctl_queue *q,
                         const struct cb_option_list *groups,
                         uint32_t seconds)
{
    for (size_t i = 0; i < groups->len; i++) {
        if (!pause_one(cli, q, groups->items[i], seconds)) {
            if (i > 0) {
                cb_buf_printf(&cli->error, ". It took effect for the first %zu of %zu groups", i,
                              groups->len);
            }
            return false;
        }
    }
    if (seconds == 0 && !jobs_check_groups_resumed(q, cli->operands[0])) {
        cb_buf_clear(&cli->out);
        return false;
    }
    return true;
}

/* ---- a pattern ---- */

/* Appends a line if jobs under `name`, a tube or a pattern, can expire during the pause. */
static void note_expiry(struct cb_buf *out,
                        const struct ctl_policies *all,
                        struct cb_span name,
                        uint32_t seconds)
{
    const struct cb_policy *p = ctl_policies_source(all, name, CB_POLICY_EXPIRE);
    uint64_t expire_s = p != nullptr ? p->values[CB_POLICY_EXPIRE].n : 0;
    if (expire_s > 0 && expire_s < seconds) {
        bool keeps = ctl_policies_have(all, name, CB_POLICY_DEAD_LETTER);
        cb_buf_printf(out, "Jobs of %.*s expire after %s, also during the pause, and %s.\n",
                      CTL_TEXT(name), ctl_text_time(expire_s * 1000).text,
                      keeps ? "become dead letters" : "are deleted");
    }
}

static bool confirm_expiries(struct cli *cli, struct ctl_queue *q, uint32_t seconds)
{
    struct cb_span pattern = cb_span_str(cli->operands[0]);
    struct ctl_policies all = {0};
    struct cb_buf notes = CB_BUF_NULL;
    bool ok = ctl_policies_read(q->leader, &all);
    note_expiry(&notes, &all, pattern, seconds);
    for (uint32_t i = 0; i < all.set.n; i++) {
        const struct cb_policy *p = &all.set.all[i];
        if (p->values[CB_POLICY_EXPIRE].is_set && cb_policy_covers(pattern, p->pattern) &&
            !cb_span_eq(pattern, p->pattern)) {
            note_expiry(&notes, &all, p->pattern, seconds);
        }
    }
    fprintf(stderr, "%.*s", CTL_TEXT(cb_buf_span(&notes)));
    ok = ok && (cb_buf_len(&notes) == 0 || cli_confirm(cli, CLI_ASK, "Continue?"));
    cb_buf_fini(&notes);
    ctl_policies_fini(&all);
    return ok;
}

static bool
pause_pattern(struct cli *cli, struct ctl_queue *q, uint32_t seconds, uint64_t *earlier_s)
{
    const char *pattern = cli->operands[0];
    if ((seconds > 0 && !confirm_expiries(cli, q, seconds)) ||
        !jobs_pause_pattern(q, pattern, seconds, earlier_s)) {
        return false;
    }
    if (seconds == 0 && !jobs_check_resumed(q, pattern, false)) {
        return false;
    }
    if (cli->json) {
        return true;
    }
    if (seconds > 0) {
        cb_buf_printf(&cli->out, "paused %s for %s", pattern,
                      ctl_text_time((uint64_t)seconds * 1000).text);
    } else {
        cb_buf_printf(&cli->out, *earlier_s > 0 ? "resumed %s" : "%s was not paused", pattern);
    }
    if (*earlier_s > 0) {
        cb_buf_printf(&cli->out, "; its earlier pause had %s left",
                      ctl_text_time(*earlier_s * 1000).text);
    }
    cb_buf_append_str(&cli->out, "\n");
    return true;
}

/* ---- waiting ---- */

struct running {
    uint64_t jobs, tubes;
    char first[CB_TUBE_NAME_MAX + 1];
    bool is_paused; /* after the jobs were counted */
};

static bool count_running(struct ctl_queue *q, const char *name, struct running *out)
{
    struct cb_span pattern = cb_span_str(name);
    bool is_pattern = cb_tube_pattern_is_valid(pattern);
    struct ctl_tubes tubes = {0};
    if (!(is_pattern ? ctl_queue_running_tubes(q, &tubes) : ctl_queue_tubes(q, name, &tubes))) {
        return false;
    }
    const struct wire_pattern_pause *pause = ctl_tubes_pattern_pause(&tubes, pattern);
    *out = (struct running){.is_paused = pause != nullptr && pause->left_ms > 0};
    for (size_t i = 0; i < tubes.n; i++) {
        const struct wire_tube_row *t = &tubes.rows[i];
        uint64_t jobs = t->reserved + t->awaiting_worker;
        out->is_paused |= !is_pattern && t->pause_left_ms > 0;
        if (jobs > 0 && cb_policy_covers(pattern, t->name)) {
            out->jobs += jobs;
            if (out->tubes++ == 0) {
                (void)snprintf(out->first, sizeof(out->first), "%.*s", CTL_TEXT(t->name));
            }
        }
    }
    ctl_tubes_fini(&tubes);
    return true;
}

static void show_progress(const struct running *r)
{
    fprintf(stderr, "waiting for %" PRIu64 " job%s in %s", r->jobs, ctl_text_plural(r->jobs),
            r->first);
    if (r->tubes > 1) {
        fprintf(stderr, " and %" PRIu64 " other tube%s", r->tubes - 1,
                ctl_text_plural(r->tubes - 1));
    }
    fputc('\n', stderr);
}

static bool wait_for_workers(struct cli *cli, struct ctl_queue *q)
{
    const char *name = cli->operands[0];
    uint64_t shown_jobs = 0;
    struct running now;
    for (uint64_t poll = 0; count_running(q, name, &now); poll++) {
        if (!now.is_paused) {
            return CB_FAIL(&cli->error,
                           "the pause of %s ended before its running jobs did, so workers get jobs "
                           "again; repeat the command with a longer time",
                           name);
        }
        if (now.jobs == 0) {
            fputs("no job is running\n", cli_notes(cli));
            return true;
        }
        if (poll % POLLS_PER_LINE == 0 && now.jobs != shown_jobs) {
            shown_jobs = now.jobs;
            show_progress(&now);
        }
        ctl_rpc_sleep(POLL_MS);
    }
    return CB_FAIL(&cli->error, ". %s is paused, but its jobs may still be running", name);
}

/* ---- pause ---- */

/* Only the leader knows the proxies, so a read finds it first. It can fail between the two. */
static const struct wire_status *status_of_leader(struct ctl_queue *q)
{
    for (unsigned tries = 0; tries < STATUS_TRIES; tries++) {
        struct ctl_tubes one = {0};
        if (!ctl_queue_tubes(q, "default", &one)) {
            return nullptr;
        }
        ctl_tubes_fini(&one);
        const struct wire_status *status = ctl_leader_status(q->leader);
        if (status != nullptr) {
            return status;
        }
    }
    cb_buf_append_str(q->error, "the leader returns no status; see 'coolbeans status'");
    return nullptr;
}

/* The cluster neither stops nor counts the jobs that are still on beanstalkd. */
static bool check_cluster(struct ctl_queue *q, const char *what, bool may_migrate)
{
    if (!ctl_admin_check_level(q->leader, q->targets, cb_op_specs[CB_OP_PATTERN_PAUSE].level,
                               what)) {
        return false;
    }
    if (may_migrate) {
        return true;
    }
    const struct wire_status *leader = status_of_leader(q);
    if (leader == nullptr) {
        return false;
    }
    const char *old = ctl_status_migration(leader);
    return old == nullptr ||
           CB_FAIL(q->error,
                   "%s would miss the jobs that are still on beanstalkd at %s; pause each tube by "
                   "its name and without --wait, or first run 'coolbeans migrate finish %s'",
                   what, old, old);
}

static bool check_operands(struct cli *cli, bool is_pattern, uint32_t *seconds)
{
    const struct pause_options *o = cli->options;
    if ((!is_pattern && !ctl_text_check_tube(cli->operands[0], &cli->error)) ||
        !ctl_text_read_seconds(cli->operands[1], seconds, &cli->error)) {
        return false;
    }
    if (o->groups.len > 0 && (is_pattern || o->waits)) {
        return CB_FAIL(&cli->error, "--group works neither with a pattern nor with --wait");
    }
    return !o->waits || *seconds > 0 || CB_FAIL(&cli->error, "--wait needs a TIME above 0");
}

static enum cli_exit run_pause(struct cli *cli)
{
    const struct pause_options *o = cli->options;
    bool is_pattern = cb_tube_pattern_is_valid(cb_span_str(cli->operands[0]));
    uint32_t seconds;
    uint64_t earlier_s = 0;
    if (!check_operands(cli, is_pattern, &seconds)) {
        return CLI_USAGE;
    }
    if (o->groups.len > 0 || is_pattern || o->waits) {
        cli->needs = CLI_NODES;
    }
    struct ctl_queue *q = ctl_queue_open(cli, nullptr);
    bool ok = q != nullptr;
    if (ok && (is_pattern || o->waits)) {
        ok = check_cluster(q, is_pattern ? "the pause of a pattern" : "--wait", seconds == 0);
    }
    if (is_pattern) {
        ok = ok && pause_pattern(cli, q, seconds, &earlier_s);
    } else if (o->groups.len > 0) {
        ok = ok && pause_groups(cli, q, &o->groups, seconds);
    } else {
        ok = ok && pause_one(cli, q, nullptr, seconds);
    }
    cli_flush(cli);
    if (!ok || (o->waits && !wait_for_workers(cli, q))) {
        return CLI_FAILED;
    }
    if (cli->json) {
        json_t *result = ctl_json_count("pause_left_ms", (uint64_t)seconds * 1000);
        if (is_pattern) {
            ctl_json_set_number(result, "earlier_left_ms", earlier_s * 1000);
        }
        cli_print_json(cli, result);
    }
    return CLI_DONE;
}

static const struct cb_option pause_flags[] = {
    {CLI_OPTION(pause_options, groups, "group", LIST, "VALUE"),
     .help = "only the jobs of this group; can be repeated, and needs access to the nodes"},
    {CLI_OPTION(pause_options, waits, "wait", FLAG, NULL),
     .help = "return once no job of these tubes is running; fail if the pause ends first"},
};

const struct cli_command cmd_pause = {
    .name = "pause",
    .operands = "TUBE|PATTERN TIME",
    .least = 2,
    .most = 2,
    .summary = "pause or resume tubes or a group",
    .description =
        "Stops workers from reserving a tube's jobs for TIME (90s, 15m, 2h, 7d). A TIME of 0 "
        "resumes the tube. The pause also holds for a tube that is empty or does not exist yet.\n"
        "A PATTERN is the start of names and a *. Its pause is separate from each tube's own, and "
        "the command prompts if jobs could expire during it. A PATTERN and --wait need access to "
        "the nodes.",
    .examples = "coolbeans pause emails 15m\n"
                "coolbeans pause emails 0\n"
                "coolbeans pause '*' 30m --wait\n"
                "coolbeans pause webhooks 1h --group acme",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_PROXY | CLI_ANY_SERVER | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    .has_yes = true,
    CLI_OPTIONS(pause_options, pause_flags),
    .run = run_pause,
};

/* ---- pauses ---- */

static void print_json(struct cli *cli, const struct wire_tube_page *page)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < page->n_pattern_pauses; i++) {
        const struct wire_pattern_pause *p = &page->pattern_pauses[i];
        json_t *row = json_object();
        ctl_json_set(row, "pattern", ctl_json_text(p->pattern));
        ctl_json_set_number(row, "left_ms", p->left_ms);
        ctl_json_set(row, "inherited", json_boolean(p->is_inherited));
        json_array_append_new(list, row);
    }
    json_t *result = json_object();
    ctl_json_set(result, "pauses", list);
    cli_print_json(cli, result);
}

static void print_table(struct cli *cli, const struct wire_tube_page *page)
{
    struct cli_table table = {.align = "<>"};
    cb_buf_append_str(&table.rows, "PATTERN\tENDS IN\n");
    for (uint32_t i = 0; i < page->n_pattern_pauses; i++) {
        const struct wire_pattern_pause *p = &page->pattern_pauses[i];
        cb_buf_printf(&table.rows, "%.*s%s\t%s\n", CTL_TEXT(p->pattern),
                      p->is_inherited ? " (the cluster's)" : "", ctl_text_time(p->left_ms).text);
    }
    cli_table_flush(&table, &cli->out);
    cb_buf_fini(&table.rows);
}

static enum cli_exit run_pauses(struct cli *cli)
{
    struct ctl_queue *q = ctl_queue_open(cli, nullptr);
    struct ctl_tubes one = {0};
    if (q == nullptr || !ctl_queue_tubes(q, "default", &one)) {
        return CLI_FAILED;
    }
    (cli->json ? print_json : print_table)(cli, &one.pages[one.n_pages - 1]);
    ctl_tubes_fini(&one);
    return CLI_DONE;
}

const struct cli_command cmd_pauses = {
    .name = "pauses",
    .summary = "list the paused patterns",
    .description = "Lists the patterns that are paused, and when each pause ends. 'coolbeans "
                   "tubes' shows which tubes are paused.",
    .examples = "coolbeans pauses",
    .effect = CLI_READS,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES,
    .timeout = "5s",
    .has_json = true,
    .run = run_pauses,
};
