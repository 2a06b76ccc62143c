/* The daemons' data directories: what the node's holds, moving it aside, and access to it. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "common/sys/cb_recovery.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/client/ctl_status.h"
#include "ctl/cmd/setup/install.h"
#include "ctl/cmd/setup/install_units.h"
#include "ctl/offline/census.h"
#include "ctl/offline/place.h"

#define STATUS_TIMEOUT_NS (5 * CB_NS_PER_S)
#define DROP_IN "/etc/systemd/system/coolbeans-%s.service.d/data-dir.conf"

bool install_data_exists(const char *dir)
{
    return cb_file_exists(files_path("%s/state", dir).text) ||
           cb_file_exists(files_path("%s/raft", dir).text) || place_is_interrupted(dir);
}

/* ---- inspecting ---- */

static bool ask_node(const struct install *in, struct install_data *out)
{
    const struct install_daemon *d = in->node;
    const struct ctl_identity id = {d->has_tls ? CTL_IDENTITY_HOST : CTL_IDENTITY_NONE,
                                    bundle_host_path(in->config_dir.text, TLS_ROLE_OPERATOR)};
    char address[CB_ADDRESS_MAX];
    struct wire_status s = {0};
    struct cb_buf ignored = CB_BUF_NULL;
    ctl_installed_address(install_current(d, "listen").value, 0, address);
    out->is_running = address[0] != '\0' && (d->was_active || !d->has_unit) &&
                      ctl_installed_use(&id, &ignored) &&
                      ctl_status_fetch(address, STATUS_TIMEOUT_NS, &s) &&
                      cb_span_eq(s.name, cb_span_str(install_current(d, "name").value));
    if (out->is_running) {
        out->is_known |= wire_status_find(&s, "jobs", &out->jobs);
        out->has_leader = s.leader != 0;
        out->members = census_has_log(d->state_path.text) ? s.n_members : 0;
    }
    wire_status_fini(&s);
    cb_buf_fini(&ignored);
    return out->is_running;
}

/* Only a complete directory can be counted. The reader reports one that stays incomplete. */
static void undo_interrupted_move(const char *dir)
{
    struct place place;
    struct cb_buf error = CB_BUF_NULL;
    if (place_is_interrupted(dir) && place_open(&place, dir, &error)) {
        place_close(&place);
    }
    cb_buf_fini(&error);
}

/* Runs as the directory's owner, because opening the database may create files. */
static void read_directory(const char *dir, struct install_data *out)
{
    struct stat owner;
    struct census census;
    struct cb_buf error = CB_BUF_NULL;
    if (chdir(dir) != 0 || stat(".", &owner) != 0 ||
        (geteuid() == 0 && (setgid(owner.st_gid) != 0 || setuid(owner.st_uid) != 0))) {
        cb_buf_append_str(&error, strerror(errno));
    } else if (census_take(access(dir, X_OK) == 0 ? dir : ".", &census, &error)) {
        *out =
            (struct install_data){.is_known = true, .jobs = census.jobs, .members = census.members};
    }
    if (!out->is_known) {
        fprintf(stderr, "cannot count the jobs in %s: %.*s\n", dir, (int)cb_buf_len(&error),
                (const char *)cb_buf_span(&error).ptr);
    }
    cb_buf_fini(&error);
}

static bool flags_have(const struct install_daemon *d, const char *text)
{
    struct cb_span flags = cb_buf_span(&d->env);
    return flags.len > 0 && memmem(flags.ptr, flags.len, text, strlen(text)) != NULL;
}

/* Works in a child process, because a corrupt directory makes its reader exit. */
struct install_data install_data_inspect(const struct install *in)
{
    const struct install_daemon *d = in->node;
    struct install_data found = {0};
    /* If flags name another directory, this one is outdated. */
    bool is_elsewhere = flags_have(d, "--data-dir") && !flags_have(d, d->state_path.text);
    int ends[2];
    if (!install_data_exists(d->state_path.text)) {
        found.is_known = !flags_have(d, "--data-dir");
        return found;
    }
    (void)fflush(stdout);
    pid_t child = pipe(ends) == 0 ? fork() : -1;
    if (child < 0) {
        cb_die("cannot start a process: %s", strerror(errno));
    }
    if (child == 0) {
        cb_recovery_replace("Installing deletes nothing: --fresh moves the directory aside. If it "
                            "is the last copy of the jobs, run 'coolbeans recover --salvage'");
        if (!ask_node(in, &found) && !d->was_active && !is_elsewhere) {
            undo_interrupted_move(d->state_path.text);
            read_directory(d->state_path.text, &found);
        }
        _exit(write(ends[1], &found, sizeof found) == (ssize_t)sizeof found ? 0 : 1);
    }
    (void)close(ends[1]);
    if (read(ends[0], &found, sizeof found) != (ssize_t)sizeof found) {
        found = (struct install_data){0};
    }
    (void)close(ends[0]);
    (void)waitpid(child, NULL, 0);
    found.is_running |= d->was_active;
    return found;
}

/* ---- setting aside ---- */

static void print_move(const char *dir, const char *name, const char *aside)
{
    struct path to = files_path("%s/%s", aside, name);
    if (cb_file_look_up(to.text, AT_SYMLINK_NOFOLLOW) != CB_FILE_ABSENT) {
        printf("moved %s/%s to %s\n", dir, name, to.text);
    }
}

/* The result is a data directory again. */
static bool move_contents(const char *dir, struct cb_buf *error)
{
    struct place place;
    struct path aside = files_unused_name(files_path("%s/aside", dir).text);
    if (!place_open(&place, dir, error)) {
        return false;
    }
    bool ok = place_set_aside(&place, aside.text);
    place_close(&place);
    if (ok) {
        print_move(dir, "state", aside.text);
        print_move(dir, "raft", aside.text);
    }
    return ok;
}

bool install_data_set_aside(const struct install_daemon *d, struct cb_buf *error)
{
    const char *dir = d->state_path.text;
    if (d->role == TLS_ROLE_PROXY) {
        return files_set_aside(files_path("%s/proxy.state", dir).text, error);
    }
    if (!install_data_exists(dir)) {
        return true;
    }
    /* A link or a directory of the operator's choice must stay in place; a mount point does. */
    struct stat s;
    if (install_current(d, "data-dir").value[0] == '\0' && lstat(dir, &s) == 0 &&
        !S_ISLNK(s.st_mode)) {
        bool ok = files_set_aside(dir, error);
        if (ok || !cb_file_exists(dir)) { /* the rename can succeed, and its sync fail */
            return ok;
        }
        cb_buf_clear(error);
    }
    return move_contents(dir, error);
}

/* ---- a data-dir of the operator's choice ---- */

static bool create_directory(const char *dir, struct cb_buf *error)
{
    const struct passwd *user = getpwnam(INSTALL_USER);
    if (!files_make_parents(dir, error)) {
        return false;
    }
    if (user == NULL || (errno = cb_file_make_dir(dir, 0700)) != 0 ||
        chown(dir, user->pw_uid, user->pw_gid) != 0) {
        return CB_FAIL(error, "cannot create %s for the user " INSTALL_USER ": %s", dir,
                       strerror(errno));
    }
    return true;
}

static bool write_drop_in(struct install *in, enum tls_role role, const char *dir)
{
    struct path path = files_path(DROP_IN, tls_role_name(role));
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_append_str(&text, "# Written by 'coolbeans install' for data-dir in node.conf.\n");
    if (role == TLS_ROLE_NODE) {
        cb_buf_printf(&text, "[Unit]\nRequiresMountsFor=\"%s\"\n[Service]\nReadWritePaths=\"%s\"\n",
                      dir, dir);
        if (strncmp(dir, "/home/", strlen("/home/")) == 0) {
            cb_buf_append_str(&text, "ProtectHome=read-only\n");
        }
    } else {
        cb_buf_printf(&text, "[Service]\nInaccessiblePaths=\"-%s\"\n", dir);
    }
    bool ok = true;
    if (!files_has_text(path.text, cb_buf_span(&text))) {
        ok = files_write(path.text, cb_buf_span(&text), 0644, FILES_OWN_GROUP, in->error) &&
             printf("wrote %s\n", path.text) > 0;
        in->has_changed = true;
    }
    cb_buf_fini(&text);
    return ok;
}

bool install_data_allow(struct install *in)
{
    const struct install_daemon *d = in->node;
    const char *dir = d->state_path.text;
    if (!d->has_unit || strcmp(dir, INSTALL_NODE_STATE) == 0) {
        return true;
    }
    return create_directory(dir, in->error) && write_drop_in(in, TLS_ROLE_NODE, dir) &&
           write_drop_in(in, TLS_ROLE_PROXY, dir) && install_units_reload_files(in->error);
}
