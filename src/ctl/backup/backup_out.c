/* coolbeans backup, verify and export: the commands that change no cluster. */
#include "ctl/backup/backup.h"

#include <inttypes.h>
#include <unistd.h>

#include "ctl/admin/ctl_targets.h"
#include "ctl/archive/archive_file.h"
#include "ctl/archive/draft.h"
#include "ctl/backup/backup_run.h"
#include "ctl/backup/fetch.h"

/* An election is waited for. */
#define LOOKS 10
#define LOOK_AGAIN_US 300000

static bool read_cluster(struct backup_run *r, struct archive_sink *sink)
{
    struct ctl_targets targets;
    struct ctl_status status;
    if (ctl_targets_find(&targets, r->dir, r->nodes, &r->error) != 0) {
        return false;
    }
    for (int i = 0; i < LOOKS; i++) {
        ctl_status_ask(&status, targets.v, targets.n, CTL_STATUS_TIMEOUT_MS);
        cb_buf_clear(&r->error);
        const struct ctl_member *from = fetch_choose(&status, r->member, &r->error);
        if (from != NULL) {
            return fetch_read(&status, from, r->rate, sink, &r->error);
        }
        (void)usleep(LOOK_AGAIN_US);
    }
    return false;
}

static bool backup(struct backup_run *r)
{
    struct draft file;
    bool is_output = strcmp(r->operand, "-") == 0;
    if (is_output && isatty(STDOUT_FILENO)) {
        return backup_run_misused(r, "a backup is not for a terminal: name a file, or use a pipe");
    }
    if (!is_output && !draft_open(&file, r->operand, &r->error)) {
        return false;
    }
    r->read = read_cluster;
    bool ok = backup_run_pour(r, is_output ? archive_file_sink(stdout, "the output", &r->error)
                                           : archive_file_sink(file.stream, r->operand, &r->error));
    ok = is_output ? ok : draft_close(&file, ok, &r->error);
    if (ok) {
        tally_print(&r->tally, "saved", is_output || file.partial[0] == '\0' ? stderr : stdout);
    }
    return ok;
}

int ctl_backup_main(int argc, char **argv)
{
    static const struct backup_command command = {
        "coolbeans backup",
        "FILE",
        "Saves all jobs of a running cluster as of one moment; - is standard output.",
        {"nodes", "dir", "member", "rate"},
        backup};
    return backup_run(&command, argc, argv);
}

static bool verify(struct backup_run *r)
{
    const struct archive_head *head = &r->tally.head;
    if (!backup_run_open(r, r->operand) || !backup_run_pour(r, NULL)) {
        return false;
    }
    tally_print(&r->tally, "the backup is whole:", stdout);
    printf("of the cluster %016" PRIx64 " at entry %" PRIu64 ", taken ", head->cluster,
           head->index);
    backup_run_print_time(head->taken_ns);
    return true;
}

int ctl_verify_main(int argc, char **argv)
{
    static const struct backup_command command = {
        "coolbeans verify",
        "FILE",
        "Checks every byte of a backup, without a cluster; - is standard input.",
        {NULL},
        verify};
    return backup_run(&command, argc, argv);
}

static bool export_jobs(struct backup_run *r)
{
    if (r->from != NULL && (r->nodes != NULL || r->dir != NULL || r->member != NULL)) {
        return backup_run_misused(r, "give a cluster or --from, not both");
    }
    r->read = read_cluster;
    if ((r->from != NULL && !backup_run_open(r, r->from)) ||
        !backup_run_pour(r, binlog_sink(r->operand, &r->error))) {
        return false;
    }
    /* When it loads, beanstalkd counts the CR LF too, and drops the rest of a file with a larger
     * job. */
    uint64_t size = r->tally.largest + 2;
    tally_print(&r->tally, "exported", stdout);
    printf("give the files to beanstalkd's user, then: beanstalkd -b %s -z %" PRIu64 "\n",
           r->operand, size > CB_JOB_SIZE_DEFAULT ? size : CB_JOB_SIZE_DEFAULT);
    return true;
}

int ctl_export_main(int argc, char **argv)
{
    static const struct backup_command command = {
        "coolbeans export",
        "DIR",
        "Copies all jobs into a directory that beanstalkd starts from with -b.",
        {"nodes", "dir", "member", "rate", "from"},
        export_jobs};
    return backup_run(&command, argc, argv);
}
