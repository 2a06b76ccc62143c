#include "ctl/backup/backup_run.h"

#include <grp.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/sys/cb_log.h"
#include "ctl/archive/archive_file.h"
#include "ctl/jobs/ctl_queue.h"
#include "ctl/jobs/ctl_text.h"

#define OPTION(name, type, field, argument)                                                        \
    .long_name = (name), .kind = CB_OPTION_##type, .arg = (argument),                              \
    .offset = offsetof(struct backup_run, field)

static const struct cb_option options[] = {
    {OPTION("nodes", STRING, nodes, "HOST:PORT,..."), .help = "gRPC addresses of members"},
    {OPTION("proxy", ADDRESS, proxy, "HOST:PORT"), .short_name = 'a',
     .help = "a proxy of the cluster (default: " CTL_DEFAULT_PROXY ")"},
    {OPTION("dir", STRING, dir, "DIR"), .help = "the cluster that 'coolbeans dev' keeps in DIR"},
    {OPTION("member", STRING, member, "NAME"),
     .help = "read from this member, also without a leader (default: a follower)"},
    {OPTION("rate", SIZE, rate, "SIZE"), .def = "16m", .min = CB_MIB,
     .help = "read at most so much of its state a second; a job counts as 2k or more"},
    {OPTION("from", STRING, from, "FILE"), .help = "read this backup instead of a cluster"},
    {OPTION("data-dir", STRING, data_dir, "DIR"),
     .help = "the directory of the new cluster's first node, which does not run"},
    {OPTION("as", STRING, as, "NAME=HOST:PORT"), .help = "that node's name and gRPC address"},
    {OPTION("tube", LIST, tubes, "TUBE"),
     .help = "only this tube, also beside other jobs; may be repeated"},
    {OPTION("add", FLAG, add, NULL), .help = "add to the jobs that the cluster has"},
    {OPTION("yes", FLAG, yes, NULL), .short_name = 'y', .help = "do not ask"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

#define N_OPTIONS (sizeof(options) / sizeof(options[0]))

static size_t pick_options(const struct backup_command *c, struct cb_option *out)
{
    size_t n = 0;
    for (const struct cb_option *o = options; o < options + N_OPTIONS; o++) {
        bool has = o->kind == CB_OPTION_HELP;
        for (const char *const *name = c->options; *name != NULL; name++) {
            has = has || strcmp(*name, o->long_name) == 0;
        }
        if (has) {
            out[n++] = *o;
        }
    }
    return n;
}

bool backup_run_misused(struct backup_run *r, const char *sentence)
{
    r->is_misused = true;
    return archive_fail(&r->error, "%s; --help says more", sentence);
}

static bool
parse_and_run(const struct backup_command *c, struct backup_run *r, int argc, char **argv)
{
    struct cb_option own[N_OPTIONS];
    const struct cb_options spec = {.program = c->program,
                                    .summary = c->summary,
                                    .operands = c->operand,
                                    .options = own,
                                    .count = pick_options(c, own)};
    int first = argc;
    enum cb_options_result parsed = cb_options_parse(&spec, argc, argv, r, &first, &r->error);
    if (parsed == CB_OPTIONS_HELP) {
        struct cb_buf help = CB_BUF_NULL;
        cb_options_help(&spec, &help);
        printf("%.*s", CTL_TEXT(cb_buf_span(&help)));
        cb_buf_fini(&help);
        return true;
    }
    if (parsed != CB_OPTIONS_OK) {
        r->is_misused = true;
        return false;
    }
    r->operand = argv[first];
    if (c->operand != NULL && (argc - first != 1 || r->operand[0] == '\0')) {
        cb_buf_append_str(&r->error, "it takes one ");
        return backup_run_misused(r, c->operand);
    }
    return r->data_dir != NULL && r->data_dir[0] == '\0'
               ? backup_run_misused(r, "--data-dir is empty")
               : c->run(r);
}

int backup_run(const struct backup_command *c, int argc, char **argv)
{
    struct backup_run r = {0};
    cb_log_set_level(CB_LOG_WARN); /* the node's code would tell of each step */
    bool ok = parse_and_run(c, &r, argc, argv);
    if (!ok) {
        (void)fflush(stdout);
        fprintf(stderr, "%s: %.*s\n", c->program, CTL_TEXT(cb_buf_span(&r.error)));
    }
    if (r.file != NULL) {
        (void)fclose(r.file);
    }
    if (r.binlog != NULL) {
        binlog_close(r.binlog);
    }
    cb_buf_fini(&r.error);
    return ok ? 0 : r.is_misused ? 2 : 1;
}

static bool read_file(struct backup_run *r, struct archive_sink *sink)
{
    rewind(r->file); /* a pipe can't, and is read only once */
    return archive_file_read(r->file, r->file_name, sink, &r->error);
}

bool backup_run_open(struct backup_run *r, const char *path)
{
    bool is_input = strcmp(path, "-") == 0;
    r->read = read_file;
    r->file_name = is_input ? "the input" : path;
    r->file = is_input ? stdin : fopen(path, "re");
    return r->file != NULL || archive_fail_errno(&r->error, "open", path);
}

bool backup_run_pour(struct backup_run *r, struct archive_sink *sink)
{
    struct archive_sink *first = tally_sink(&r->tally, &r->tubes, sink);
    bool ok = r->read(r, first);
    for (size_t i = 0; ok && i < r->tubes.len; i++) {
        ok = r->tally.is_found[i] ||
             archive_fail(&r->error, "%s has no job in the tube %s; nothing was changed",
                          r->operand, r->tubes.items[i]);
    }
    return first->end(first, ok);
}

bool backup_run_become_owner(struct backup_run *r, const char *dir)
{
    struct stat st;
    if (geteuid() != 0 || stat(dir, &st) != 0 || st.st_uid == 0) {
        return true;
    }
    return (setgroups(0, NULL) == 0 && setgid(st.st_gid) == 0 && setuid(st.st_uid) == 0) ||
           archive_fail_errno(&r->error, "become the owner of", dir);
}

uint64_t backup_run_now_ns(void)
{
    return cb_clock_wall_ns(cb_clock_system());
}

void backup_run_print_time(uint64_t wall_ns)
{
    const time_t seconds = (time_t)(wall_ns / CB_NS_PER_S);
    uint64_t now_ns = backup_run_now_ns();
    struct tm parts;
    char text[32];
    (void)strftime(text, sizeof(text), "%F %T", gmtime_r(&seconds, &parts));
    printf("%s UTC, %s ago\n", text,
           ctl_text_time(now_ns > wall_ns ? (now_ns - wall_ns) / CB_NS_PER_MS : 0).text);
}

void backup_run_print_steps(const char *dir, const char *member)
{
    int name_len = (int)strcspn(member, "=");
    const char *address = member + name_len + 1;
    printf("%s holds a new cluster of one member. Next:\n"
           "  1. Start it: coolbeans-node --name %.*s --data-dir %s --cluster %s\n"
           "  2. Restart each proxy with --nodes %s (if it had just that, remove its proxy.state)\n"
           "  3. Start further nodes empty, with --join %s, and run 'coolbeans add' for each\n",
           dir, name_len, member, dir, member, address, address);
}
