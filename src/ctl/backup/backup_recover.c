/* coolbeans recover: a restore whose source is the node's own directory. The result has a new
 * identity, so the members of before are strangers to it, and can't bring their log back. */
#include "ctl/backup/backup.h"

#include <inttypes.h>
#include <unistd.h>

#include "ctl/admin/ctl_status.h"
#include "ctl/admin/ctl_targets.h"
#include "ctl/backup/backup_run.h"
#include "ctl/offline/seed.h"
#include "ctl/offline/survivor.h"

/* False: it does not answer as that member. */
static bool
ask_member(const struct survivor *s, const struct roster_member *m, struct ctl_member *out)
{
    const char *address = m->grpc;
    struct ctl_status status;
    ctl_status_ask(&status, &address, 1, CTL_STATUS_TIMEOUT_MS);
    for (unsigned i = 0; i < status.n; i++) {
        *out = status.members[i];
        /* The first release does not name its cluster. */
        if (out->alive && out->id == m->id &&
            (out->cluster == 0 || out->cluster == s->dir.cluster)) {
            return true;
        }
    }
    return false;
}

/* Refuses when there is a way that loses less. */
static bool look_around(struct backup_run *r, const struct survivor *s)
{
    const char *ahead = NULL;
    size_t left = 0;
    bool serves = false;
    printf("members of the cluster %016" PRIx64 ":\n", s->dir.cluster);
    for (const struct roster_member *m = s->roster.members; m < s->roster.members + s->roster.n;
         m++) {
        struct ctl_member other;
        printf("  %s at %s: ", m->name, m->grpc);
        if (m->id == s->id) {
            puts("this directory");
            left++;
        } else if (ask_member(s, m, &other)) {
            printf("runs, at entry %" PRIu64 "\n", other.commit);
            left += other.voter;
            serves = serves || other.serving;
            ahead = other.commit > s->last_index ? m->name : ahead;
        } else {
            puts("does not answer");
        }
    }
    if (serves || left > s->roster.n / 2) {
        return archive_fail(&r->error, "a majority is left, so nothing needs to be given up: start "
                                       "this node, and use 'coolbeans replace' for lost ones");
    }
    return ahead == NULL ||
           archive_fail(&r->error, "%s has more of the log; stop it, and recover there", ahead);
}

static void tell_loss(const struct survivor *s)
{
    struct jsm_view v;
    jsm_read_stats(s->machine, &v);
    printf("kept: %" PRIu64 " jobs; the %" PRIu64 " reserved ones become ready\n",
           v.ready + v.delayed + v.reserved + v.buried, v.reserved);
    printf("last entry: %" PRIu64 " of term %" PRIu64 ", made ", s->last_index, s->last_term);
    if (s->wall_ns != 0) {
        backup_run_print_time(s->wall_ns);
    } else {
        puts("at a time that this node had not noted yet");
    }
    puts("lost: whatever the others did after that. Jobs put since are gone, jobs deleted since "
         "are back.\n"
         "If the others are only cut off from here, they go on as a second cluster.");
}

static bool confirm(struct backup_run *r)
{
    char answer[8];
    if (r->yes) {
        return true;
    }
    if (!isatty(STDIN_FILENO)) {
        return archive_fail(&r->error,
                            "nothing was changed; to go on without a terminal give --yes");
    }
    fputs("Give up the other members for good? Type yes: ", stdout);
    (void)fflush(stdout);
    return (fgets(answer, sizeof(answer), stdin) != NULL && strcmp(answer, "yes\n") == 0) ||
           archive_fail(&r->error, "nothing was changed");
}

static bool found_anew(struct backup_run *r, const struct survivor *s)
{
    char attic[PATH_MAX];
    char self[CB_NODE_NAME_MAX + 1 + CB_ADDRESS_MAX];
    const struct roster_member *m = roster_find(&s->roster, s->id);
    archive_path(attic, "%s/before-recover-%016" PRIx64, r->data_dir, s->dir.cluster);
    (void)snprintf(self, sizeof(self), "%s=%s", m->name, m->grpc);
    const struct seed_config config = {r->data_dir, r->as != NULL ? r->as : self, attic};
    struct archive_sink *sink = seed_sink(&config, &r->error);
    if (sink == NULL) {
        return false;
    }
    sink = tally_sink(&r->tally, &r->tubes, sink);
    if (!sink->end(sink, survivor_read(s, backup_run_now_ns(), sink, &r->error))) {
        return false;
    }
    tally_print(&r->tally, "recovered", stdout);
    backup_run_print_steps(r->data_dir, config.member);
    printf("  4. When all is well, remove the old data: %s\n", attic);
    return true;
}

static bool recover(struct backup_run *r)
{
    struct survivor s;
    if (r->data_dir == NULL) {
        return backup_run_misused(
            r, "stop a node that is left, and name its directory with --data-dir");
    }
    if (!ctl_targets_use_identity(&r->error) || !backup_run_become_owner(r, r->data_dir)) {
        return false;
    }
    bool ok = survivor_open(&s, r->data_dir, &r->error) && look_around(r, &s);
    if (ok) {
        tell_loss(&s);
        ok = confirm(r) && found_anew(r, &s);
    }
    survivor_close(&s);
    return ok;
}

int ctl_recover_main(int argc, char **argv)
{
    static const struct backup_command command = {
        "coolbeans recover",
        NULL,
        "Makes a new cluster of a stopped node's jobs, when most members are lost for good.",
        {"data-dir", "as", "yes"},
        recover};
    return backup_run(&command, argc, argv);
}
