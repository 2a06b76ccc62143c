/* Imports the binlog in the data directory of `coolbeans serve`, exactly once.
 *
 * `coolbeans import --data-dir` creates the node's data atomically. The file `importing` is written
 * before that and renamed to `imported` afterwards. A start after an interruption therefore knows
 * whether the node's data came from this binlog, and a node whose data was moved aside does not get
 * the old jobs again. The file has one line: the name of the newest binlog file, and a hash of its
 * beginning. beanstalkd creates a new file whenever it starts. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "ctl/archive/binlog_record.h"
#include "ctl/cmd/serve/serve.h"
#include "ctl/offline/place.h"

#define HASHED_BYTES (64 * CB_KIB)

struct import {
    struct ctl_args args;
    int output;
};

/* Leaves `line` empty if the directory has no binlog. */
static bool identify_binlog(const struct serve *s, struct cb_buf *line)
{
    struct dirent **names;
    struct cb_buf head = CB_BUF_NULL;
    bool ok = true;
    int n = scandir(s->served.dir, &names, binlog_record_is_file, versionsort);
    if (n < 0) {
        return serve_dir_fail(s, "read", s->served.dir);
    }
    if (n > 0) {
        struct path newest = files_path("%s/%s", s->served.dir, names[n - 1]->d_name);
        errno = cb_file_read(newest.text, HASHED_BYTES, &head);
        ok = errno == 0 || serve_dir_fail(s, "read", newest.text);
        cb_buf_printf(line, "%s %016" PRIx64 "\n", names[n - 1]->d_name,
                      cb_hash(cb_buf_span(&head).ptr, cb_buf_len(&head)));
    }
    while (n > 0) {
        free(names[--n]);
    }
    free(names);
    cb_buf_fini(&head);
    return ok;
}

/* Also rolls back an import that was interrupted while it moved its data into place. */
static bool check_for_data(const struct serve *s, bool *has_data)
{
    struct place place;
    *has_data = false;
    if (!cb_file_exists(s->node_dir.text)) {
        return true;
    }
    if (!place_open(&place, s->node_dir.text, s->error)) {
        return false;
    }
    bool ok = place_has_data(&place, has_data);
    place_close(&place);
    return ok;
}

static int exec_import(void *data)
{
    const struct import *import = data;
    if (dup2(import->output, STDOUT_FILENO) >= 0) {
        execv(import->args.v[0], import->args.v);
    }
    perror(import->args.v[0]);
    return EXIT_FAILURE;
}

/* The first line has the numbers. The rest explains how to start a node by hand. */
static void log_result(int output)
{
    char text[256];
    ssize_t n = pread(output, text, sizeof(text) - 1, 0);
    text[n > 0 ? n : 0] = '\0';
    cb_log(CB_LOG_INFO, "serve.imported", "result=\"%.*s\"", (int)strcspn(text, "\n"), text);
}

static bool run_import(struct serve *s)
{
    struct import import;
    if (!ctl_args_init(&import.args, "coolbeans", s->error)) {
        return false;
    }
    /* No gap: beanstalkd has stopped, so it has issued no ids beyond its binlog. */
    ctl_args_add_split(&import.args, "import --id-gap 0");
    ctl_args_add(&import.args, s->served.dir);
    ctl_args_add_pair(&import.args, "--data-dir", s->node_dir.text);
    ctl_args_add_pair(&import.args, "--as", s->self.text);
    if (s->options->allow_partial) {
        ctl_args_add(&import.args, "--allow-partial");
    }
    cb_log(CB_LOG_INFO, "serve.importing", "dir=\"%s\"", s->served.dir);
    import.output = memfd_create("import", MFD_CLOEXEC);
    int status = supervisor_run_task(&s->supervisor, exec_import, &import);
    if (status == 0) {
        log_result(import.output);
    } else if (!s->supervisor.is_stopping) {
        cb_buf_printf(s->error,
                      "the import of the binlog in %s failed with status %d; see the lines above. "
                      "The binlog is unchanged, and the next start tries again",
                      s->served.dir, status);
    }
    (void)close(import.output);
    ctl_args_fini(&import.args);
    return status == 0;
}

static bool refuse_other_binlog(const struct serve *s)
{
    const char *dir = s->served.dir;
    return CB_FAIL(
        s->error,
        "%s has both coolbeans data and a binlog that was not imported, probably because "
        "beanstalkd ran there since. Each may have jobs that the other lacks, so keep "
        "both. To continue with beanstalkd's, move %s aside. To continue with those of "
        "coolbeans, move %s/binlog.* to another directory",
        dir, s->home.text, dir);
}

/* Returns true if the marker at `path` names this binlog. */
static bool check_marker(const struct serve *s, const char *path, struct cb_span line)
{
    struct cb_buf text = CB_BUF_NULL;
    bool ok = files_read_if_present(path, &text, s->error) &&
              (cb_span_eq(cb_buf_span(&text), line) || refuse_other_binlog(s));
    cb_buf_fini(&text);
    return ok;
}

/* An import creates a cluster, and other members may have one already. */
static bool refuse_in_cluster(const struct serve *s)
{
    return CB_FAIL(s->error,
                   "%s has a binlog, which only a single instance imports. If no member has jobs "
                   "yet, start this one once with --name %s and without --cluster, then add the "
                   "others. Otherwise move %s/binlog.* to another directory, start and add this "
                   "member, and load its jobs with 'coolbeans import --add THAT_DIRECTORY'",
                   s->served.dir, s->name, s->served.dir);
}

static bool import_once(struct serve *s, struct cb_span line, bool *has_imported)
{
    struct path begun = files_path("%s/importing", s->home.text);
    struct path done = files_path("%s/imported", s->home.text);
    bool has_data;
    if (cb_file_exists(done.text)) {
        return check_marker(s, done.text, line);
    }
    if (!check_for_data(s, &has_data) || (has_data && !check_marker(s, begun.text, line))) {
        return false;
    }
    if (!has_data && s->n_members > 1) {
        return refuse_in_cluster(s);
    }
    if (!has_data) {
        *has_imported =
            files_write(begun.text, line, 0600, FILES_OWN_GROUP, s->error) && run_import(s);
        if (!*has_imported) {
            return false;
        }
    }
    return (rename(begun.text, done.text) == 0 || serve_dir_fail(s, "rename", begun.text)) &&
           archive_sync_dir(s->home.text, s->error);
}

/* If the binlog was removed after an interrupted import, the node starts without its jobs. The
 * marker must not vouch for that data when the binlog comes back. */
static bool forget_interrupted_import(const struct serve *s)
{
    struct path begun = files_path("%s/importing", s->home.text);
    return unlink(begun.text) == 0 || errno == ENOENT || serve_dir_fail(s, "remove", begun.text);
}

bool serve_import(struct serve *s, bool *has_imported)
{
    struct cb_buf line = CB_BUF_NULL;
    *has_imported = false;
    bool ok = identify_binlog(s, &line) &&
              (cb_buf_len(&line) > 0 ? import_once(s, cb_buf_span(&line), has_imported)
                                     : forget_interrupted_import(s));
    cb_buf_fini(&line);
    return ok;
}
