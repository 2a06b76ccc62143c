/* coolbeans migrate start and finish. */
#include <inttypes.h>
#include <uv.h>

#include "common/base/cb_math.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/migrate/interrupt.h"
#include "ctl/cmd/migrate/move.h"
#include "ctl/cmd/migrate/precheck.h"

#define POLL_MS 200

/* ---- start ---- */

struct start_options {
    uint64_t ids_below;
    bool add;
};

static void warn_about_ids(const struct migration *m)
{
    const struct ctl_source *r = &m->record;
    if (r->ids_from > 1) {
        fprintf(stderr,
                "warning: the cluster has issued the ids below %" PRIu64 " itself. Jobs of "
                "beanstalkd with those ids cannot keep them.\n",
                r->ids_from);
    }
    uint64_t left = cb_excess(r->ids_below, m->highest_id + 1);
    if (m->knows_highest_id && left < BEANSTALK_IDS_LOW) {
        fprintf(stderr,
                "warning: beanstalkd has %" PRIu64 " reserved ids left. Its jobs from id %" PRIu64
                " on cannot keep their ids; move its producers to the proxies.\n",
                left, r->ids_below);
    }
}

static void print_start(struct cli *cli, const struct migration *m)
{
    const struct beanstalk_source *s = &m->server;
    const struct ctl_source *r = &m->record;
    uint64_t jobs = beanstalk_source_jobs(s);
    if (cli->json) {
        cli_print_json(cli, json_pack("{s:I, s:I, s:I, s:b}", "ids_from", (json_int_t)r->ids_from,
                                      "ids_below", (json_int_t)r->ids_below, "jobs",
                                      (json_int_t)jobs, "has_binlog", s->has_binlog));
        return;
    }
    cb_buf_printf(&cli->out, "beanstalkd at %s has %" PRIu64 " job%s and %s.\n", m->address, jobs,
                  ctl_text_plural(jobs),
                  s->has_binlog ? "a binlog" : "no binlog: do not stop or restart it");
    if (r->ids_from < r->ids_below) {
        cb_buf_printf(&cli->out,
                      "Ids %" PRIu64 " to %" PRIu64 " are %sreserved for its jobs. The cluster's "
                      "new jobs get higher ids.\n",
                      r->ids_from, r->ids_below - 1, r->is_new ? "" : "already ");
    }
    cb_buf_printf(&cli->out,
                  "Next, set 'migrate-from = %s' on every proxy, restart the proxies, and point "
                  "the clients at them.\nThen run 'coolbeans migrate finish %s'.\n",
                  m->address, m->address);
}

static bool check_start(struct migration *m, const struct start_options *o)
{
    bool is_found;
    return o->add ||
           (ctl_load_find(m->leader, m->server.id, &is_found, &m->record) && precheck_copies(m));
}

static enum cli_exit run_start(struct cli *cli)
{
    const struct start_options *o = cli->options;
    struct migration *m = migration_open(cli);
    if (m == NULL || !migration_lock(m) || !check_start(m, o) ||
        !migration_reserve_ids(m, o->ids_below)) {
        return CLI_FAILED;
    }
    if (o->ids_below > m->record.ids_below) {
        cb_buf_printf(&cli->error,
                      "this migration has already reserved the ids below %" PRIu64
                      ", and cannot reserve more",
                      m->record.ids_below);
        return CLI_FAILED;
    }
    warn_about_ids(m);
    print_start(cli, m);
    return CLI_DONE;
}

static const struct cb_option start_flags[] = {
    {CLI_OPTION(start_options, ids_below, "ids-below", NUMBER, "N"),
     .help = "reserve the ids below N (default: up to 100 million above beanstalkd's highest id)"},
    {CLI_OPTION(start_options, add, "add", FLAG, NULL),
     .help = "start even if the cluster has jobs that were exported to this beanstalkd"},
};

const struct cli_command cmd_migrate_start = {
    .name = "migrate start",
    .operands = "HOST:PORT",
    .least = 1,
    .most = 1,
    .summary = "reserve the job ids of a running beanstalkd",
    .description =
        "Reserves the ids of the beanstalkd at HOST:PORT in the cluster, so that its jobs keep "
        "their ids and the cluster never issues one of them. Run it before the first put to the "
        "cluster. It moves no job, and running it again changes nothing.",
    .examples = "coolbeans migrate start 127.0.0.1:11300",
    .effect = CLI_CHANGES,
    .needs = CLI_NODES,
    .timeout = "30s",
    .has_json = true,
    CLI_OPTIONS(start_options, start_flags),
    .run = run_start,
};

/* ---- finish ---- */

struct finish_options {
    uint64_t quiet_ns;
    bool reorders_buried, add;
};

/* For how long beanstalkd has accepted no job. */
struct quiet {
    uint64_t total_jobs;
    uint64_t checked_ns, known_ns; /* at checked_ns, it had lasted for known_ns */
};

static uint64_t quiet_ns(const struct quiet *q)
{
    return q->known_ns + (uv_hrtime() - q->checked_ns);
}

/* Migrating proxies have polled total-jobs for longer than this command has run. */
static struct quiet begin_quiet(struct migration *m)
{
    const struct beanstalk_source *s = &m->server;
    const struct wire_status *status = ctl_leader_status(m->leader);
    uint64_t known_s = s->total_jobs == 0 ? s->uptime_s : 0;
    for (uint32_t i = 0; status != NULL && i < status->n_proxies; i++) {
        const struct wire_proxy *p = &status->proxies[i];
        if (p->migrate_source == s->id && p->migrate_total_jobs == s->total_jobs) {
            known_s = cb_max(known_s, cb_min(p->migrate_quiet_s, s->uptime_s));
        }
    }
    return (struct quiet){s->total_jobs, uv_hrtime(), known_s * CB_NS_PER_S};
}

/* A proxy reports its source only after a few seconds. Until one does, the port is compared. The
 * source survives a restart of beanstalkd, unless its host name changes. */
static bool has_migrating_proxy(struct migration *m)
{
    const struct wire_status *status = ctl_leader_status(m->leader);
    const char *wanted = strrchr(m->address, ':');
    bool has_port = false;
    bool has_other_source = false;
    for (uint32_t i = 0; status != NULL && i < status->n_proxies; i++) {
        const struct wire_proxy *p = &status->proxies[i];
        const char *port = strrchr(p->migrate_from, ':');
        if (p->migrate_source == m->server.id) {
            return true;
        }
        if (port != NULL && wanted != NULL && strcmp(port, wanted) == 0) {
            has_port = true;
            has_other_source |= p->migrate_source != 0;
        }
    }
    return has_port && !has_other_source;
}

/* Keeps a mistyped --nodes, or a running dev cluster, from taking beanstalkd's jobs. */
static bool check_cluster_expects_jobs(struct migration *m)
{
    bool is_found;
    return ctl_load_find(m->leader, m->server.id, &is_found, &m->record) &&
           (is_found || has_migrating_proxy(m) ||
            CB_FAIL(&m->cli->error,
                    "this cluster is not migrating from %s. If it is the right cluster, run "
                    "'coolbeans migrate start %s' first",
                    m->address, m->address));
}

static bool run_pass(struct migration *m, const struct finish_options *o, struct quiet *q)
{
    if (!migration_lock(m) || !migration_reserve_ids(m, 0)) {
        return false;
    }
    *q = begin_quiet(m);
    interrupt_watch();
    bool is_moved = move_all(m, o->reorders_buried);
    interrupt_unwatch();
    if (!is_moved) {
        cb_buf_append_str(&m->cli->error, ". " INTERRUPT_STILL_HELD);
        return false;
    }
    if (m->server.total_jobs != q->total_jobs) {
        *q = (struct quiet){m->server.total_jobs, uv_hrtime(), 0};
    }
    return migration_unlock(m);
}

/* Returns early if beanstalkd accepts a job. */
static bool await_quiet(struct migration *m, const struct quiet *q, uint64_t wanted_ns)
{
    if (quiet_ns(q) < wanted_ns) {
        fprintf(stderr, "waiting: beanstalkd is empty; checking for %s that no job arrives\n",
                ctl_text_time((wanted_ns - quiet_ns(q)) / CB_NS_PER_MS + 999).text);
    }
    while (m->server.total_jobs == q->total_jobs && quiet_ns(q) < wanted_ns) {
        uv_sleep(POLL_MS);
        if (!migration_refresh(m)) {
            return false;
        }
    }
    return true;
}

static void print_finish(struct cli *cli, struct migration *m, const struct quiet *q, bool is_done)
{
    uint64_t quiet_ms = quiet_ns(q) / CB_NS_PER_MS;
    if (cli->json) {
        cli_print_json(cli,
                       json_pack("{s:I, s:I, s:O, s:I, s:I, s:b}", "moved", (json_int_t)m->moved,
                                 "pauses", (json_int_t)m->pauses, "new_ids", m->new_ids, "left",
                                 (json_int_t)beanstalk_source_jobs(&m->server), "quiet_s",
                                 (json_int_t)(quiet_ms / 1000), "can_disable", is_done));
        return;
    }
    cb_buf_printf(&cli->out, "moved %" PRIu64 " job%s and %" PRIu64 " pause%s\n", m->moved,
                  ctl_text_plural(m->moved), m->pauses, ctl_text_plural(m->pauses));
    if (m->renumbered > 0) {
        cb_buf_printf(&cli->out,
                      "%" PRIu64 " of them got a new id, as listed above. Update those ids if your "
                      "application stores them.\n",
                      m->renumbered);
    }
    if (is_done) {
        cb_buf_printf(&cli->out,
                      "beanstalkd at %s is empty and has received no job for %s. It can be "
                      "disabled.\nRemove migrate-from from every proxy and restart them. Then run "
                      "on beanstalkd's host:\n  sudo systemctl disable --now beanstalkd.socket "
                      "beanstalkd.service\n",
                      m->address, ctl_text_time(quiet_ms).text);
    }
}

static bool check_done(struct migration *m, bool has_producers)
{
    uint64_t left = beanstalk_source_jobs(&m->server);
    if (has_producers || left > m->server.reserved) {
        return CB_FAIL(&m->cli->error,
                       "do not disable beanstalkd yet: %s still receives jobs. Point its "
                       "producers at the proxies, and run this command again",
                       m->address);
    }
    return left == 0 || CB_FAIL(&m->cli->error,
                                "do not disable beanstalkd yet: workers have reserved %" PRIu64
                                " of its jobs. Run this command again when they have finished",
                                left);
}

static bool check_cancelled(const struct migration *m)
{
    return m->uncancelled == 0 ||
           CB_FAIL(&m->cli->error,
                   "the cluster still has %" PRIu64 " job%s that clients deleted, as listed "
                   "above. Find each with 'coolbeans jobs TUBE', delete it with 'coolbeans "
                   "delete ID', and run this command again",
                   m->uncancelled, ctl_text_plural(m->uncancelled));
}

static enum cli_exit run_finish(struct cli *cli)
{
    const struct finish_options *o = cli->options;
    struct migration *m = migration_open(cli);
    struct quiet q = {.checked_ns = uv_hrtime()};
    if (m == NULL || !migration_lock(m) || !check_cluster_expects_jobs(m) ||
        (!o->add && !precheck_copies(m)) || !precheck_expiry(m)) {
        return CLI_FAILED;
    }
    bool ok = run_pass(m, o, &q) && (beanstalk_source_jobs(&m->server) > 0 || m->uncancelled > 0 ||
                                     await_quiet(m, &q, o->quiet_ns));
    bool has_producers = ok && m->server.total_jobs != q.total_jobs;
    ok = ok && (!has_producers || run_pass(m, o, &q)) && check_cancelled(m) &&
         check_done(m, has_producers);
    if (ok || m->moved > 0 || cli->json) {
        print_finish(cli, m, &q, ok);
    }
    return ok ? CLI_DONE : CLI_FAILED;
}

static const struct cb_option finish_flags[] = {
    {CLI_OPTION(finish_options, quiet_ns, "quiet", DURATION, "TIME"), .def = "5m",
     .help = "succeed only if beanstalkd has received no job for TIME; choose more than the "
             "interval of your slowest producer"},
    {CLI_OPTION(finish_options, reorders_buried, "reorder-buried", FLAG, NULL),
     .help = "move buried jobs in batches, which is much faster but changes the order in which "
             "they are kicked"},
    {CLI_OPTION(finish_options, add, "add", FLAG, NULL),
     .help = "move the jobs even if the cluster has copies of them, which then run twice"},
};

const struct cli_command cmd_migrate_finish = {
    .name = "migrate finish",
    .operands = "HOST:PORT",
    .least = 1,
    .most = 1,
    .summary = "move the remaining jobs out of a running beanstalkd",
    .description =
        "Moves all jobs and pauses from the running beanstalkd at HOST:PORT into the cluster, with "
        "their ids, states, due times and counters. It waits up to --timeout for jobs that workers "
        "have reserved. If it is interrupted, run it again: beanstalkd's tubes stay paused until "
        "then, and no job is lost or duplicated. It prompts if a tube's 'expire' would remove jobs "
        "as soon as they are moved.\n"
        "Exit status: 0 if beanstalkd can be disabled, otherwise 1.",
    .examples = "coolbeans migrate finish 127.0.0.1:11300\n"
                "coolbeans migrate finish old-host:11300 --quiet 24h",
    .effect = CLI_CHANGES,
    .needs = CLI_NODES | CLI_PROXY,
    .timeout = "30s",
    .has_json = true,
    .has_yes = true,
    CLI_OPTIONS(finish_options, finish_flags),
    .run = run_finish,
};
