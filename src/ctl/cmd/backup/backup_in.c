/* coolbeans restore and import, which differ in their source alone. */

#include <errno.h>
#include <sys/stat.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_errno.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/cmd/backup/load.h"
#include "ctl/cmd/backup/load_caps.h"
#include "ctl/cmd/backup/load_check.h"
#include "ctl/cmd/backup/load_parts.h"
#include "ctl/cmd/backup/load_policies.h"
#include "ctl/cmd/backup/load_schedules.h"
#include "ctl/cmd/backup/steps.h"
#include "ctl/offline/seed.h"

/* The records that the same load into a running cluster would leave. */
struct plan {
    struct load_parts parts;
    struct cb_buf sources;           /* of struct seed_source; those of the parts after the first */
    uint8_t (*tags)[SURVEY_TAG_LEN]; /* by the number of the record */
};

static void add_source(struct plan *p, struct seed_source source)
{
    if (source.id != 0) {
        cb_buf_append(&p->sources, &source, sizeof(source));
    }
}

static bool find_part(struct load_parts *parts, uint64_t n, bool *found, struct ctl_source *out)
{
    *found = n == 0;
    *out = parts->record;
    return true;
}

static bool claim_part(struct load_parts *parts, uint64_t n, uint64_t tag, struct ctl_source *out)
{
    struct plan *p = CB_CONTAINER(parts, struct plan, parts);
    cb_store_le(p->tags[n], tag, SURVEY_TAG_LEN);
    cb_store_le(out->note, tag, SURVEY_TAG_LEN);
    if (n > 0) {
        add_source(p, (struct seed_source){.id = survey_record_id(&parts->survey, NULL, n),
                                           .note = cb_span(p->tags[n], SURVEY_TAG_LEN)});
    }
    return true;
}

static bool pass_part(struct load_parts *parts, const struct load_part *p)
{
    parts->record.position = p->before + p->pauses + p->jobs;
    return true;
}

/* The new cluster records what it has of the source, so that a later load adds only the rest. */
static bool seed(struct plan *p, struct cb_span policies)
{
    struct backup_run *r = p->parts.r;
    const struct survey *survey = &p->parts.survey;
    p->tags = cb_calloc(2 * survey->by_key.len + 1, SURVEY_TAG_LEN); /* two records for a part */
    if (!load_parts_send(&p->parts)) {
        return false;
    }
    uint64_t position = p->parts.record.position;
    add_source(p, (struct seed_source){.id = load_schedules_source(r, survey)});
    add_source(p, (struct seed_source){.id = survey_record_id(survey, NULL, 0),
                                       .note = cb_span(p->tags[0], SURVEY_TAG_LEN),
                                       .position = position,
                                       .has_rest = position < survey->pauses + survey->jobs});
    /* This record lets load_check_copies recognize a later copy of the same queue. */
    uint8_t digest[sizeof(survey->digest)];
    cb_store_le(digest, survey->digest, sizeof(digest));
    const struct survey_subset *oldest = survey_oldest(survey, r->ns, &r->tubes);
    add_source(p, (struct seed_source){.id = oldest != NULL ? oldest->first_digest : 0,
                                       .note = cb_span(digest, sizeof(digest))});
    cb_buf_append(&p->sources, &(struct seed_source){}, sizeof(struct seed_source));
    const struct seed_config config = {.dir = r->data_dir,
                                       .member = r->as,
                                       .id_gap = r->id_gap,
                                       .policies = policies,
                                       .schedules = cb_buf_span(&survey->schedules),
                                       .sources = (const void *)p->sources.base};
    struct archive_sink *sink = seed_sink(&config, r->error);
    if (sink != NULL && !load_caps_are_wanted(r)) {
        sink->caps = NULL;
    }
    return sink != NULL && backup_run_pour(r, sink);
}

static bool into_directory(struct backup_run *r, const char *verb)
{
    struct plan plan = {
        .parts = {.r = r, .find = find_part, .claim = claim_part, .send = pass_part}};
    struct survey *survey = &plan.parts.survey;
    struct cb_policies policies = {0};
    fprintf(stderr, "Using a new cluster in %s\n", r->data_dir);
    bool ok = backup_run_pour_chain(r, survey_sink(survey, backup_run_select(r, NULL)));
    load_schedules_select(r, survey);
    ok = ok && load_check_source(r) &&
         load_policies_choose(r, cb_buf_span(&survey->policies), &policies) &&
         backup_run_become_owner(r, r->data_dir) && seed(&plan, cb_buf_span(&policies.bytes));
    cb_policies_fini(&policies);
    if (ok) {
        r->schedules =
            load_schedules_print(cb_buf_span(&survey->schedules), verb, cli_notes(r->cli));
        tally_print_policies(r->policies, verb, cli_notes(r->cli));
        tally_print(&r->tally, verb, cli_notes(r->cli));
        tally_note_paused_patterns(&r->tally);
        steps_print(&(struct steps){.dir = r->data_dir, .member = r->as}, cli_notes(r->cli));
    }
    survey_fini(survey);
    cb_buf_fini(&plan.sources);
    cb_free(plan.tags);
    return ok;
}

static bool load(struct backup_run *r, const char *verb)
{
    return r->data_dir != NULL ? into_directory(r, verb) : load_into_cluster(r, verb);
}

static bool check_options(struct backup_run *r)
{
    if (r->data_dir != NULL && cli_names_cluster(r->cli)) {
        return backup_run_misused(r, "give a running cluster or --data-dir, not both");
    }
    if (r->data_dir != NULL && (r->again != NULL || r->id_map != NULL)) {
        return backup_run_misused(r, "--again and --id-map are for a running cluster; with "
                                     "--data-dir, all jobs are loaded and keep their ids");
    }
    struct stat map;
    struct stat source;
    bool have_both =
        r->id_map != NULL && stat(r->id_map, &map) == 0 && stat(r->operand, &source) == 0;
    if (r->id_map != NULL && !have_both && !cb_errno_is_unreachable(errno)) {
        return CB_FAIL(r->error, "cannot compare %s with %s: %s", r->id_map, r->operand,
                       strerror(errno));
    }
    if (have_both && map.st_dev == source.st_dev && map.st_ino == source.st_ino) {
        return backup_run_misused(r, "--id-map would overwrite the source; name another file");
    }
    return (r->data_dir == NULL) == (r->as == NULL) ||
           backup_run_misused(r, "--data-dir and --as must be used together");
}

/* Copies a pipe to a file, because a load reads its source more than once. */
static bool spool(struct backup_run *r)
{
    char block[BUFSIZ];
    FILE *copy = archive_temporary_file(r->error);
    bool ok = copy != NULL;
    for (size_t n; ok && (n = fread(block, 1, sizeof(block), r->file)) > 0;) {
        ok = fwrite(block, n, 1, copy) == 1 || archive_fail_temporary(r->error);
    }
    ok = ok && (fflush(copy) == 0 || archive_fail_temporary(r->error));
    if (r->file != stdin) { /* libuv aborts if a socket gets descriptor 0 */
        (void)fclose(r->file);
    }
    r->file = copy;
    return ok;
}

static bool restore(struct backup_run *r)
{
    return check_options(r) && backup_run_open(r, r->operand) &&
           (fseek(r->file, 0, SEEK_SET) == 0 || spool(r)) && load(r, "restored");
}

static enum cli_exit run_restore(struct cli *cli)
{
    return backup_run(cli, restore);
}

/* restore has all of these except the last, and import all except the first two. */
static const struct cb_option load_flags[] = {
    {CLI_OPTION(backup_run, no_policies, "no-policies", FLAG, NULL),
     .help = "do not restore the backup's tube policies and namespaces' caps"},
    {CLI_OPTION(backup_run, no_schedules, "no-schedules", FLAG, NULL),
     .help = "do not restore the backup's schedules"},
    {CLI_OPTION(backup_run, data_dir, "data-dir", STRING, "DIR"),
     .help = "create the data directory of a new cluster's first node"},
    {CLI_OPTION(backup_run, as, "as", STRING, "NAME=HOST:PORT"),
     .help = "that node's name and gRPC address"},
    {CLI_OPTION(backup_run, tubes, "tube", LIST, "TUBE"),
     .help = "load only this tube and its dead letters; implies --add; can be repeated"},
    {CLI_OPTION(backup_run, add, "add", FLAG, NULL),
     .help = "load the jobs even if the cluster or the namespace has others"},
    {CLI_OPTION(backup_run, again, "again", STRING, "LABEL"),
     .help = "load jobs that were loaded before, once more for each new LABEL"},
    {CLI_OPTION(backup_run, id_map, "id-map", STRING, "FILE"),
     .help = "write a line \"OLD NEW\" for each job that cannot keep its id"},
    {CLI_OPTION(backup_run, id_gap, "id-gap", NUMBER, "N"), .def = "10000000", .max = CB_ID_MAX,
     .help = "skip at least N ids, which the source may have issued after this copy was made"},
    {CLI_OPTION(backup_run, allow_partial, "allow-partial", FLAG, NULL),
     .help = "import the readable jobs even if files are corrupt or missing"},
};

const struct cli_command cmd_restore = {
    .name = "restore",
    .operands = "FILE",
    .least = 1,
    .most = 1,
    .summary = "load the jobs of a backup",
    .description = "Loads a backup's jobs, tube policies and schedules into a running cluster. "
                   "Running it again resumes an "
                   "interrupted load, and loads no job twice. With --data-dir, creates a new "
                   "cluster from the jobs instead. With --namespace, loads only that namespace of "
                   "the backup. FILE can be - for standard input.",
    .examples = "coolbeans restore jobs.backup --tube emails\n"
                "coolbeans restore jobs.backup --namespace shop\n"
                "coolbeans restore jobs.backup --data-dir data --as n1=host-a:11301",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPES_ITSELF,
    .needs = CLI_NODES,
    .timeout = "60s", /* outlasts a failover */
    .has_json = true,
    .has_yes = true,
    .options = load_flags,
    .n_options = sizeof(load_flags) / sizeof(load_flags[0]) - 1,
    .options_size = sizeof(struct backup_run),
    .run = run_restore,
};

/* The tubes' new names are part of the source's digest, so each namespace has its own record. */
static bool read_binlog(struct backup_run *r, struct archive_sink *sink)
{
    struct scope scope;
    sink = scope_sink(&scope, r->ns, SCOPE_PREFIX, sink);
    scope.error = r->tubes.len == 0 ? r->error : NULL; /* the names of --tube are known to fit */
    return binlog_read(r->binlog, backup_run_now_ns(), sink);
}

static bool import_jobs(struct backup_run *r)
{
    struct cb_buf damage = CB_BUF_NULL;
    r->read = read_binlog;
    r->binlog = check_options(r) ? binlog_open(r->operand, &damage, r->error) : NULL;
    fprintf(stderr, "%.*s", CTL_TEXT(cb_buf_span(&damage)));
    cb_buf_fini(&damage);
    if (r->binlog == NULL) {
        return false;
    }
    if (binlog_is_partial(r->binlog) && !r->allow_partial) {
        return CB_FAIL(r->error,
                       "the binlog in %s has corrupt or missing files, so jobs would be lost "
                       "and deleted jobs could return. Nothing was imported. Use a complete "
                       "copy, or add --allow-partial to import the readable jobs",
                       r->operand);
    }
    return load(r, "imported");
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
    .description = "Loads the jobs of beanstalkd's binlog directory (-b) into a running cluster. "
                   "Running it again resumes an interrupted load, and loads no job twice. "
                   "With --data-dir, creates a new cluster from the jobs instead. With "
                   "--namespace, loads all tubes into that namespace.",
    .examples = "coolbeans import /var/lib/beanstalkd\n"
                "coolbeans import /var/lib/beanstalkd --namespace shop",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPES_ITSELF,
    .needs = CLI_NODES,
    .timeout = "60s",
    .has_json = true,
    .has_yes = true,
    .options = load_flags + 2,
    .n_options = sizeof(load_flags) / sizeof(load_flags[0]) - 2,
    .options_size = sizeof(struct backup_run),
    .run = run_import,
};
