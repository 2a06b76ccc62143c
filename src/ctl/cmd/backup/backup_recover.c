/* coolbeans recover: a restore whose source is the node's own directory. The result has a new
 * identity, so the members of before are strangers to it, and can't bring their log back. */

#include <inttypes.h>

#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_status.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/offline/seed.h"
#include "ctl/offline/survivor.h"

/* False: it does not answer as that member. */
static bool ask_member(const struct survivor *s,
                       const struct roster_member *m,
                       uint64_t timeout_ns,
                       struct ctl_member *out)
{
    const char *address = m->grpc;
    struct ctl_status status;
    ctl_status_ask(&status, &address, 1, (unsigned)(timeout_ns / CB_NS_PER_MS));
    for (unsigned i = 0; i < status.n; i++) {
        *out = status.members[i];
        /* The first release does not name its cluster. */
        if (out->alive && out->id == m->id &&
            (out->cluster == 0 || out->cluster == s->dir.cluster)) {
            return true;
        }
    }
    *out = status.members[0];
    return false;
}

/* Refuses when there is a way that loses less. */
static bool look_around(struct backup_run *r, const struct survivor *s)
{
    const char *ahead = NULL;
    size_t left = 0;
    bool serves = false;
    fprintf(stderr, "Using cluster %016" PRIx64 " in %s\n", s->dir.cluster, r->data_dir);
    printf("members of the cluster %016" PRIx64 ":\n", s->dir.cluster);
    for (const struct roster_member *m = s->roster.members; m < s->roster.members + s->roster.n;
         m++) {
        struct ctl_member other;
        printf("  %s at %s: ", m->name, m->grpc);
        if (m->id == s->id) {
            puts("this directory");
            left += !s->is_log_corrupt; /* such a node cannot start */
        } else if (ask_member(s, m, r->cli->timeout_ns, &other)) {
            printf("runs, at entry %" PRIu64 "\n", other.commit);
            left += other.voter;
            serves = serves || other.serving;
            ahead = other.commit > s->last_index ? m->name : ahead;
        } else {
            puts(other.tls_error[0] != '\0' ? other.tls_error : "does not answer");
        }
    }
    if (serves || left > s->roster.n / 2) {
        return archive_fail(r->error, "a majority is left, so recovery is not needed; start this "
                                      "node, and use 'coolbeans replace' for lost members");
    }
    return ahead == NULL ||
           archive_fail(r->error, "%s has a longer log; stop it, and recover there", ahead);
}

static void tell_loss(const struct survivor *s)
{
    struct jsm_view v;
    jsm_read_stats(s->machine, &v);
    printf("kept: %" PRIu64 " jobs; the %" PRIu64 " reserved ones become ready\n",
           v.ready + v.delayed + v.reserved + v.buried, v.reserved);
    printf("last entry: %" PRIu64 " of term %" PRIu64 ", made ", s->last_index, s->last_term);
    if (s->wall_ns != 0) {
        backup_run_print_time(s->wall_ns, stdout);
    } else {
        puts("at an unknown time");
    }
    puts("lost: whatever the others did after that. Jobs put since are gone, jobs deleted since "
         "are back.\n"
         "If the others are only cut off from here, they continue as a second cluster.");
}

static bool found_anew(struct backup_run *r, const struct survivor *s)
{
    char attic[PATH_MAX];
    char self[CB_NODE_NAME_MAX + 1 + CB_ADDRESS_MAX];
    const struct roster_member *m = roster_find(&s->roster, s->id);
    if (r->as == NULL && m->grpc[0] == '\0') {
        return archive_fail(
            r->error, "this node's address was lost with the log; give --as %s=HOST:PORT", m->name);
    }
    archive_path(attic, "%s/before-recover-%016" PRIx64, r->data_dir, s->dir.cluster);
    (void)snprintf(self, sizeof(self), "%s=%s", m->name, m->grpc);
    const struct seed_config config = {
        .dir = r->data_dir, .member = r->as != NULL ? r->as : self, .attic = attic};
    struct archive_sink *sink = seed_sink(&config, r->error);
    if (sink == NULL) {
        return false;
    }
    sink = tally_sink(&r->tally, &r->tubes, sink);
    if (!sink->end(sink, survivor_read(s, backup_run_now_ns(), sink, r->error))) {
        return false;
    }
    tally_print(&r->tally, "recovered", stdout);
    backup_run_print_steps(r, config.member);
    printf("  4. When all is well, remove the old data: %s\n", attic);
    return true;
}

static bool recover(struct backup_run *r)
{
    struct survivor s;
    if (r->data_dir == NULL) {
        return backup_run_misused(r,
                                  "stop a surviving node, and name its directory with --data-dir");
    }
    const struct ctl_identity identity = ctl_installed_identity();
    if (!ctl_installed_use(&identity, r->error) || !backup_run_become_owner(r, r->data_dir)) {
        return false;
    }
    bool ok = survivor_open(&s, r->data_dir, r->error) && look_around(r, &s);
    if (ok) {
        tell_loss(&s);
        ok = cli_confirm(r->cli, CLI_ASK_STRICTLY, "Abandon the other members permanently?") &&
             found_anew(r, &s);
    }
    survivor_close(&s);
    return ok;
}

static enum cli_exit run_recover(struct cli *cli)
{
    return backup_run(cli, recover);
}

static const struct cb_option recover_flags[] = {
    {CLI_OPTION(backup_run, data_dir, "data-dir", STRING, "DIR"),
     .help = "the data directory of the surviving node"},
    {CLI_OPTION(backup_run, as, "as", STRING, "NAME=HOST:PORT"),
     .help = "that node's name and gRPC address"},
};

const struct cli_command cmd_recover = {
    .name = "recover",
    .summary = "rebuild from one node after quorum is lost permanently",
    .description =
        "Creates a new one-member cluster from a stopped node's data. Use it only if a majority of "
        "the members is lost permanently. Changes that this node missed are lost.",
    .examples = "coolbeans recover --data-dir /var/lib/coolbeans/node",
    .effect = CLI_CHANGES,
    .timeout = "1s",
    .has_yes = true,
    CLI_OPTIONS(backup_run, recover_flags),
    .run = run_recover,
};
