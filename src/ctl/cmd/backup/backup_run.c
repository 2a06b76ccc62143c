#include "ctl/cmd/backup/backup_run.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/sys/cb_errno.h"
#include "common/sys/cb_log.h"
#include "ctl/archive/archive_file.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/local/ctl_served.h"
#include "ctl/offline/census.h"

bool backup_run_misused(struct backup_run *r, const char *sentence)
{
    cli_usage(r->cli, sentence);
    return false;
}

static void print_json(const struct backup_run *r)
{
    const struct tally *t = &r->tally;
    char cluster[17];
    (void)snprintf(cluster, sizeof(cluster), "%016" PRIx64, t->head.cluster);
    json_t *result = json_pack(
        "{s:I, s:I, s:s?, s:I, s:b}", "jobs", (json_int_t)t->jobs, "body_bytes",
        (json_int_t)t->bytes, "source_cluster", t->head.cluster != 0 ? cluster : NULL, "taken_s",
        (json_int_t)(t->head.taken_ns / CB_NS_PER_S), "ids_kept", r->renumbered == 0);
    for (uint32_t state = CB_STATE_READY; state <= CB_STATE_BURIED; state++) {
        json_object_set_new(result, ctl_text_state(state),
                            json_integer((json_int_t)t->in_state[state]));
    }
    json_object_set_new(result, "policies", json_integer((json_int_t)r->policies));
    json_object_set_new(result, "schedules", json_integer((json_int_t)r->schedules));
    if (r->ns.len > 0) {
        json_object_set_new(result, "dead_letters_outside",
                            json_integer((json_int_t)r->scope.strays));
    }
    if (r->cli->command->effect == CLI_CHANGES) {
        json_object_set_new(result, "already_loaded", json_integer((json_int_t)r->already_loaded));
        json_object_set_new(result, "still_present", json_integer((json_int_t)r->still_present));
        json_object_set_new(result, "renumbered", json_integer((json_int_t)r->renumbered));
        json_object_set_new(result, "partial",
                            json_boolean(r->binlog != NULL && binlog_is_partial(r->binlog)));
    }
    cli_print_json(r->cli, result);
}

/* Accepts the -b of `coolbeans serve` in place of its node's directory. */
static const char *node_dir_of(const char *dir, char buffer[static PATH_MAX])
{
    if (!ctl_served_exists(dir) || census_has_log(dir)) {
        return dir;
    }
    archive_path(buffer, "%s/" CTL_SERVED_NODE_DIR, dir);
    return buffer;
}

static bool join_tubes(struct backup_run *r)
{
    for (size_t i = 0; r->ns.len > 0 && i < r->tubes.len; i++) {
        struct cb_span name;
        if (!scope_join(r->ns, cb_span_str(r->tubes.items[i]), r->joined_tubes[i], &name,
                        r->error)) {
            return false;
        }
        r->tubes.items[i] = (const char *)name.ptr;
    }
    return true;
}

/* Loading them would change a tube outside the namespace, and an export has no name for it. */
static void warn_of_strays(const struct backup_run *r)
{
    if (r->scope.strays > 0) {
        fprintf(stderr,
                "warning: this leaves out %" PRIu64
                " dead letter%s that the namespace sent to tubes outside it, such as %s. To get "
                "those tubes, run the command %swithout --namespace\n",
                r->scope.strays, ctl_text_plural(r->scope.strays), r->scope.stray_tube,
                r->cli->command->effect == CLI_CHANGES ? "with --tube and " : "");
    }
}

enum cli_exit backup_run(struct cli *cli, bool (*run)(struct backup_run *r))
{
    struct backup_run *r = cli->options;
    r->cli = cli;
    r->error = &cli->error;
    r->operand = cli->operands[0];
    r->ns = cb_span_str(cli->ns != NULL ? cli->ns : "");
    if ((r->operand != NULL && r->operand[0] == '\0') ||
        (r->data_dir != NULL && r->data_dir[0] == '\0')) {
        return cli_usage(cli, "a path is empty");
    }
    if (r->data_dir != NULL) {
        cb_log_set_level(CB_LOG_WARN); /* the node's code logs what it finds wrong there */
        r->data_dir = node_dir_of(r->data_dir, r->served_dir);
    }
    bool ok = join_tubes(r) && run(r);
    if (ok) {
        warn_of_strays(r);
    }
    if (ok && cli->json) {
        print_json(r);
    }
    if (r->file != NULL && r->file != stdin) {
        (void)fclose(r->file);
    }
    if (r->binlog != NULL) {
        binlog_close(r->binlog);
    }
    cb_buf_fini(&r->caps);
    return ok ? CLI_DONE : CLI_FAILED;
}

static bool read_file(struct backup_run *r, struct archive_sink *sink)
{
    (void)fseek(r->file, 0, SEEK_SET); /* a pipe can't, and is read only once */
    return archive_file_read(r->file, r->file_name, sink, r->error);
}

bool backup_run_open(struct backup_run *r, const char *path)
{
    bool is_input = strcmp(path, "-") == 0;
    r->read = read_file;
    r->file_name = is_input ? "the input" : path;
    r->file = is_input ? stdin : fopen(path, "re");
    return r->file != NULL || archive_fail_errno(r->error, "open", path);
}

struct archive_sink *backup_run_select(struct backup_run *r, struct archive_sink *next)
{
    next = tally_sink(&r->tally, &r->tubes, next);
    cb_buf_clear(&r->caps);
    r->tally.caps = &r->caps;
    return scope_sink(&r->scope, r->ns, SCOPE_SELECT, next);
}

bool backup_run_pour(struct backup_run *r, struct archive_sink *sink)
{
    return backup_run_pour_chain(r, backup_run_select(r, sink));
}

bool backup_run_pour_chain(struct backup_run *r, struct archive_sink *first)
{
    bool ok = r->read(r, first);
    for (size_t i = 0; ok && i < r->tubes.len; i++) {
        ok = r->tally.is_found[i] ||
             CB_FAIL(r->error, "%s has no job in the tube %s; nothing was changed", r->operand,
                     r->tubes.items[i]);
    }
    return first->end(first, ok);
}

bool backup_run_become_owner(struct backup_run *r, const char *dir)
{
    struct stat st;
    if (geteuid() != 0) {
        return true;
    }
    if (stat(dir, &st) != 0) {
        return cb_errno_is_absence(errno) || archive_fail_errno(r->error, "look up", dir);
    }
    if (st.st_uid == 0) {
        return true;
    }
    return (setgroups(0, NULL) == 0 && setgid(st.st_gid) == 0 && setuid(st.st_uid) == 0) ||
           archive_fail_errno(r->error, "become the owner of", dir);
}

uint64_t backup_run_now_ns(void)
{
    return cb_clock_wall_ns(cb_clock_system());
}

void backup_run_print_time(uint64_t wall_ns, FILE *out)
{
    const time_t seconds = (time_t)(wall_ns / CB_NS_PER_S);
    uint64_t now_ns = backup_run_now_ns();
    struct tm parts;
    char text[32];
    (void)strftime(text, sizeof(text), "%F %T", gmtime_r(&seconds, &parts));
    fprintf(out, "%s UTC, %s ago\n", text,
            ctl_text_time(now_ns > wall_ns ? (now_ns - wall_ns) / CB_NS_PER_MS : 0).text);
}
