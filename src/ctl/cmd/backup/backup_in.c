/* coolbeans restore and import, which differ in their source alone. */

#include <inttypes.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_resolve.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/cmd/backup/fill.h"
#include "ctl/offline/seed.h"

static bool into_directory(struct backup_run *r, const char *verb)
{
    const struct seed_config config = {.dir = r->data_dir, .member = r->as};
    fprintf(stderr, "Using a new cluster in %s\n", r->data_dir);
    struct archive_sink *sink =
        backup_run_become_owner(r, r->data_dir) ? seed_sink(&config, r->error) : NULL;
    if (sink == NULL || !backup_run_pour(r, sink)) {
        return false;
    }
    tally_print(&r->tally, verb, cli_notes(r->cli));
    backup_run_print_steps(r, r->as);
    return true;
}

/* By the cluster's stats and the tally of a first reading. */
static bool plan(struct backup_run *r, struct fill_config *c)
{
    const struct beanstalk *p = c->proxy;
    uint64_t size_max = beanstalk_stat_number(p, "max-job-size");
    uint64_t jobs = beanstalk_stat_number(p, "current-jobs-ready") +
                    beanstalk_stat_number(p, "current-jobs-delayed") +
                    beanstalk_stat_number(p, "current-jobs-reserved") +
                    beanstalk_stat_number(p, "current-jobs-buried");
    bool is_addition = r->add || r->tubes.len > 0;
    if (jobs > 0 && !is_addition) {
        return archive_fail(
            r->error,
            "the cluster has %" PRIu64
            " job%s already, possibly the same ones; to load these too, use --add or --tube",
            jobs, ctl_text_plural(jobs));
    }
    if (r->tally.largest > size_max) {
        return archive_fail(r->error,
                            "the proxy takes jobs of %" PRIu64
                            " bytes at most; start it with -z %" PRIu64,
                            size_max, r->tally.largest);
    }
    c->keeps_pauses = !is_addition;
    c->keeps_ids = !is_addition && beanstalk_stat_number(p, "total-jobs") == 0 &&
                   r->tally.last_id - r->tally.jobs <= FILL_GAPS_MAX;
    return true;
}

/* Puts can't be taken back, so the source is read to its end before the first one. */
static bool into_cluster(struct backup_run *r, const char *verb)
{
    if (!backup_run_pour(r, NULL)) {
        return false;
    }
    struct beanstalk proxy = {.fd = -1, .error = r->error};
    struct fill_config config = {.proxy = &proxy, .targets = ctl_resolve(r->cli)};
    bool ok = config.targets != NULL && ctl_proxy_connect(&proxy, config.targets) &&
              beanstalk_ask(&proxy, "stats") && beanstalk_expect(&proxy, "OK") &&
              plan(r, &config) && backup_run_pour(r, fill_sink(&config));
    beanstalk_close(&proxy);
    if (ok) {
        tally_print(&r->tally, verb, cli_notes(r->cli));
        fputs(config.keeps_ids ? "they have kept their ids\n" : "they have new ids\n",
              cli_notes(r->cli));
        r->has_new_ids = !config.keeps_ids;
    }
    return ok;
}

static bool check_options(struct backup_run *r)
{
    if (r->data_dir != NULL && cli_names_cluster(r->cli)) {
        return backup_run_misused(r, "give a running cluster or --data-dir, not both");
    }
    return (r->data_dir == NULL) == (r->as == NULL) ||
           backup_run_misused(r, "--data-dir and --as must be used together");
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
         archive_fail_errno(r->error, "keep a copy of the input in", P_tmpdir);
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

static enum cli_exit run_restore(struct cli *cli)
{
    return backup_run(cli, restore);
}

static const struct cb_option load_flags[] = {
    {CLI_OPTION(backup_run, data_dir, "data-dir", STRING, "DIR"),
     .help = "create the data directory of a new cluster's first node"},
    {CLI_OPTION(backup_run, as, "as", STRING, "NAME=HOST:PORT"),
     .help = "that node's name and gRPC address"},
    {CLI_OPTION(backup_run, tubes, "tube", LIST, "TUBE"),
     .help = "load only this tube; implies --add; can be repeated"},
    {CLI_OPTION(backup_run, add, "add", FLAG, NULL),
     .help = "load the jobs even if the cluster has others"},
};

const struct cli_command cmd_restore = {
    .name = "restore",
    .operands = "FILE",
    .least = 1,
    .most = 1,
    .summary = "load the jobs of a backup",
    .description = "Puts a backup's jobs into a running cluster. With --data-dir, creates a new "
                   "cluster from them instead. FILE can be - for standard input.",
    .examples = "coolbeans restore jobs.backup --tube emails\n"
                "coolbeans restore jobs.backup --data-dir data --as n1=host-a:11301",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY,
    .timeout = "60s", /* outlasts a failover, which would leave the load incomplete */
    .has_json = true,
    CLI_OPTIONS(backup_run, load_flags),
    .run = run_restore,
};

static bool read_binlog(struct backup_run *r, struct archive_sink *sink)
{
    return binlog_read(r->binlog, backup_run_now_ns(), sink);
}

static bool import_jobs(struct backup_run *r)
{
    struct cb_buf damage = CB_BUF_NULL;
    r->read = read_binlog;
    r->binlog = check_options(r) ? binlog_open(r->operand, &damage, r->error) : NULL;
    fprintf(stderr, "%.*s", CTL_TEXT(cb_buf_span(&damage)));
    cb_buf_fini(&damage);
    return r->binlog != NULL &&
           (r->data_dir != NULL ? into_directory : into_cluster)(r, "imported");
}

static enum cli_exit run_import(struct cli *cli)
{
    return backup_run(cli, import_jobs);
}

const struct cli_command cmd_import = {
    .name = "import",
    .operands = "DIR",
    .least = 1,
    .most = 1,
    .summary = "load the jobs of a stopped beanstalkd",
    .description = "Puts the jobs of beanstalkd's binlog directory (-b) into a running cluster. "
                   "With --data-dir, creates a new cluster from them instead.",
    .examples = "coolbeans import /var/lib/beanstalkd",
    .effect = CLI_CHANGES,
    .needs = CLI_PROXY,
    .timeout = "60s",
    .has_json = true,
    CLI_OPTIONS(backup_run, load_flags),
    .run = run_import,
};
