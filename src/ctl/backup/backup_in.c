/* coolbeans restore and import, which differ in their source alone. */
#include "ctl/backup/backup.h"

#include <inttypes.h>

#include "ctl/backup/backup_run.h"
#include "ctl/backup/fill.h"
#include "ctl/jobs/ctl_queue.h"
#include "ctl/jobs/ctl_text.h"
#include "ctl/offline/seed.h"

/* Outlasts a failover: giving up leaves a cluster half filled. */
#define PATIENCE_NS (60 * CB_NS_PER_S)

static bool into_directory(struct backup_run *r, const char *verb)
{
    const struct seed_config config = {.dir = r->data_dir, .member = r->as};
    struct archive_sink *sink =
        backup_run_become_owner(r, r->data_dir) ? seed_sink(&config, &r->error) : NULL;
    if (sink == NULL || !backup_run_pour(r, sink)) {
        return false;
    }
    tally_print(&r->tally, verb, stdout);
    backup_run_print_steps(r->data_dir, r->as);
    return true;
}

/* By the cluster's stats and the tally of a first reading. */
static bool plan(struct backup_run *r, struct fill_config *c)
{
    const struct ctl_proxy *p = c->proxy;
    uint64_t size_max = ctl_proxy_stat_number(p, "max-job-size");
    uint64_t jobs = ctl_proxy_stat_number(p, "current-jobs-ready") +
                    ctl_proxy_stat_number(p, "current-jobs-delayed") +
                    ctl_proxy_stat_number(p, "current-jobs-reserved") +
                    ctl_proxy_stat_number(p, "current-jobs-buried");
    bool is_addition = r->add || r->tubes.len > 0;
    if (jobs > 0 && !is_addition) {
        return archive_fail(
            &r->error,
            "the cluster has %" PRIu64
            " job%s already, perhaps the same; to put these beside them give --add or --tube",
            jobs, ctl_text_plural(jobs));
    }
    if (r->tally.largest > size_max) {
        return archive_fail(&r->error,
                            "the proxy takes jobs of %" PRIu64
                            " bytes at most; start it with -z %" PRIu64,
                            size_max, r->tally.largest);
    }
    c->keeps_pauses = !is_addition;
    c->keeps_ids = !is_addition && ctl_proxy_stat_number(p, "total-jobs") == 0 &&
                   r->tally.last_id - r->tally.jobs <= FILL_GAPS_MAX;
    return true;
}

/* Puts can't be taken back, so the source is read to its end before the first one. */
static bool into_cluster(struct backup_run *r, const char *verb)
{
    const struct ctl_where where = {.proxy = r->proxy, .dir = r->dir, .patience_ns = PATIENCE_NS};
    struct ctl_queue queue = {0};
    struct fill_config config = {.proxy = &queue.proxy};
    bool ok = backup_run_pour(r, NULL) && ctl_queue_open(&queue, &where) &&
              ctl_proxy_ask(&queue.proxy, "stats") && ctl_proxy_expect(&queue.proxy, "OK") &&
              plan(r, &config) && backup_run_pour(r, fill_sink(&config));
    cb_buf_append(&r->error, cb_buf_span(&queue.error).ptr, cb_buf_len(&queue.error));
    ctl_queue_close(&queue);
    if (ok) {
        tally_print(&r->tally, verb, stdout);
        puts(config.keeps_ids ? "they have kept their ids" : "they have new ids");
    }
    return ok;
}

static bool check_options(struct backup_run *r)
{
    if ((r->data_dir != NULL) + (r->proxy != NULL) + (r->dir != NULL) > 1) {
        return backup_run_misused(r, "give only one of --data-dir, --proxy and --dir");
    }
    return (r->data_dir == NULL) == (r->as == NULL) ||
           backup_run_misused(r, "--data-dir and --as go together");
}

/* So that a pipe can be read twice. */
static bool spool(struct backup_run *r)
{
    char block[BUFSIZ];
    FILE *copy = tmpfile();
    bool ok = copy != NULL;
    for (size_t n; ok && (n = fread(block, 1, sizeof(block), r->file)) > 0;) {
        ok = fwrite(block, n, 1, copy) == 1;
    }
    ok = (ok && fflush(copy) == 0) ||
         archive_fail_errno(&r->error, "keep a copy of the input in", P_tmpdir);
    (void)fclose(r->file);
    r->file = copy;
    return ok;
}

static bool restore(struct backup_run *r)
{
    if (!check_options(r) || !backup_run_open(r, r->operand)) {
        return false;
    }
    if (r->data_dir != NULL) {
        return into_directory(r, "restored");
    }
    return (fseek(r->file, 0, SEEK_SET) == 0 || spool(r)) && into_cluster(r, "restored");
}

int ctl_restore_main(int argc, char **argv)
{
    static const struct backup_command command = {
        "coolbeans restore",
        "FILE",
        "Puts a backup's jobs into a running cluster, or with --data-dir makes a new one of them.",
        {"proxy", "dir", "data-dir", "as", "tube", "add"},
        restore};
    return backup_run(&command, argc, argv);
}

static bool read_binlog(struct backup_run *r, struct archive_sink *sink)
{
    return binlog_read(r->binlog, backup_run_now_ns(), sink);
}

static bool import_jobs(struct backup_run *r)
{
    struct cb_buf damage = CB_BUF_NULL;
    r->read = read_binlog;
    r->binlog = check_options(r) ? binlog_open(r->operand, &damage, &r->error) : NULL;
    fprintf(stderr, "%.*s", CTL_TEXT(cb_buf_span(&damage)));
    cb_buf_fini(&damage);
    return r->binlog != NULL &&
           (r->data_dir != NULL ? into_directory : into_cluster)(r, "imported");
}

int ctl_import_main(int argc, char **argv)
{
    static const struct backup_command command = {"coolbeans import",
                                                  "DIR",
                                                  "Puts the jobs of beanstalkd's -b DIR into a "
                                                  "running cluster, or with --data-dir a new one.",
                                                  {"proxy", "dir", "data-dir", "as", "tube", "add"},
                                                  import_jobs};
    return backup_run(&command, argc, argv);
}
