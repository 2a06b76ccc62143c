/* Sets up a host for an unpacked tarball: the user, and units that run the daemons from there. */
#include <errno.h>
#include <ftw.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/cb_file.h"
#include "ctl/cmd/setup/install.h"
#include "ctl/cmd/setup/install_units.h"

/* scripts/tarball creates this directory, with units for this prefix. */
#define TEMPLATES "%s/share/coolbeans/systemd"
#define TEMPLATE_PREFIX "/opt/coolbeans"

#define UNIT_PATH "/etc/systemd/system/coolbeans-%s.service"
#define UNIT_MARK "# Written by 'coolbeans install'. To change it, use 'systemctl edit'.\n"
#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._+-"

/* Removes the last component. Returns false if `path` had none. */
static bool go_up(struct path *path)
{
    char *slash = strrchr(path->text, '/');
    if (slash != NULL) {
        *slash = '\0';
    }
    return slash != NULL;
}

/* Returns why the services must not run from `dir`, or NULL. */
static const char *find_obstacle(const char *dir)
{
    static const char *const hidden[] = {"/home/", "/root/", "/run/", "/tmp/", "/var/tmp/"};
    struct path at = files_path("%s/bin", dir);
    for (size_t i = 0; i < sizeof hidden / sizeof hidden[0]; i++) {
        if (strncmp(at.text, hidden[i], strlen(hidden[i])) == 0) {
            return "their units hide home and temporary directories";
        }
    }
    if (dir[strspn(dir, PLAIN_CHARACTERS)] != '\0') {
        return "the path has a space or another special character";
    }
    do {
        struct stat s;
        if (stat(at.text, &s) != 0 || (s.st_mode & S_IXOTH) == 0) {
            return "the user " INSTALL_USER " cannot enter it or one of its parents";
        }
    } while (go_up(&at) && at.text[0] != '\0');
    return NULL;
}

static bool is_foreign_unit(enum tls_role role)
{
    struct path path = files_path(UNIT_PATH, tls_role_name(role));
    struct cb_buf text = CB_BUF_NULL;
    if (!install_read_installed(path.text, &text)) {
        cb_buf_fini(&text);
        return install_units_have(role);
    }
    bool is_ours = cb_buf_len(&text) >= strlen(UNIT_MARK) &&
                   memcmp(cb_buf_span(&text).ptr, UNIT_MARK, strlen(UNIT_MARK)) == 0;
    cb_buf_fini(&text);
    return !is_ours;
}

bool install_tarball_find(struct install *in)
{
    struct path dir = {""};
    if (in->options->root != NULL ||
        readlink("/proc/self/exe", dir.text, sizeof dir.text - 1) < 0 || !go_up(&dir) ||
        !go_up(&dir) || !cb_file_exists(files_path(TEMPLATES, dir.text).text)) {
        return true;
    }
    const char *obstacle = find_obstacle(dir.text);
    if (obstacle != NULL) {
        return CB_FAIL(in->error,
                       "nothing was changed: the services cannot run from %s, because %s. Unpack "
                       "the tarball in " TEMPLATE_PREFIX " and run this command from there",
                       dir.text, obstacle);
    }
    for (enum tls_role role = TLS_ROLE_PROXY; role <= TLS_ROLE_NODE; role++) {
        if (role != TLS_ROLE_OPERATOR && in->bundle.parts[role].pem.len > 0 &&
            is_foreign_unit(role)) {
            return CB_FAIL(in->error,
                           "nothing was changed: coolbeans-%s.service is masked or belongs to "
                           "another installation; see 'systemctl cat coolbeans-%s'. Remove that "
                           "installation, or use its own 'coolbeans install'",
                           tls_role_name(role), tls_role_name(role));
        }
    }
    in->tarball = dir;
    return true;
}

static bool create_user(struct install *in)
{
    if (getpwnam(INSTALL_USER) != NULL && getgrnam(INSTALL_USER) != NULL) {
        return true;
    }
    in->has_changed = true;
    if (!install_units_create_user(
            files_path(TEMPLATES "/coolbeans.conf", in->tarball.text).text)) {
        cb_buf_append_str(in->error,
                          "cannot create the user " INSTALL_USER ": systemd-sysusers is missing or "
                          "failed. Run 'sudo useradd --system --user-group " INSTALL_USER
                          "', then this command again");
        return false;
    }
    return true;
}

static void compose_unit(const struct install *in, struct cb_span template, struct cb_buf *out)
{
    const size_t prefix_len = strlen(TEMPLATE_PREFIX);
    cb_buf_append_str(out, UNIT_MARK);
    for (const uint8_t *at;
         template.len > 0 &&
         (at = memmem(template.ptr, template.len, TEMPLATE_PREFIX, prefix_len)) != NULL;) {
        size_t before = (size_t)(at - template.ptr);
        cb_buf_append(out, template.ptr, before);
        cb_buf_append_str(out, in->tarball.text);
        template = cb_span(at + prefix_len, template.len - before - prefix_len);
    }
    cb_buf_append(out, template.ptr, template.len);
}

static bool write_unit(struct install *in, const struct install_daemon *d)
{
    const char *name = tls_role_name(d->role);
    struct path from = files_path(TEMPLATES "/coolbeans-%s.service", in->tarball.text, name);
    struct path to = files_path(UNIT_PATH, name);
    struct cb_buf template = CB_BUF_NULL;
    struct cb_buf text = CB_BUF_NULL;
    bool ok = files_read(from.text, &template, in->error);
    if (ok) {
        compose_unit(in, cb_buf_span(&template), &text);
    }
    if (ok && !files_has_text(to.text, cb_buf_span(&text))) {
        in->has_changed = true;
        ok = files_write(to.text, cb_buf_span(&text), 0644, FILES_OWN_GROUP, in->error);
        if (ok) {
            printf("wrote %s%s\n", to.text,
                   d->was_active ? "; the running service uses it after a restart" : "");
        }
    }
    cb_buf_fini(&template);
    cb_buf_fini(&text);
    return ok;
}

static int sync_entry(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
    (void)st;
    (void)walk;
    return kind == FTW_F || kind == FTW_D ? cb_file_sync(path) : 0;
}

/* tar does not sync, so a power cut could leave the services with empty programs. */
static bool sync_programs(const struct install *in)
{
    static const char *const folders[] = {"bin", "lib/coolbeans"};
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        struct path dir = files_path("%s/%s", in->tarball.text, folders[i]);
        int err = nftw(dir.text, sync_entry, 4, FTW_PHYS);
        err = err < 0 && errno != ENOENT ? errno : err;
        if (err > 0) {
            return CB_FAIL(in->error, "cannot sync %s: %s", dir.text, strerror(err));
        }
    }
    return true;
}

bool install_tarball_apply(struct install *in)
{
    bool ok = sync_programs(in) && create_user(in);
    for (size_t i = 0; ok && i < in->count; i++) {
        ok = write_unit(in, &in->daemons[i]);
    }
    /* Also if no unit has changed, because an earlier run may have been interrupted here. */
    return ok && (!install_units_is_systemd_running() || install_units_reload_files(in->error));
}
