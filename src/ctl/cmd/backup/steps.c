#include "ctl/cmd/backup/steps.h"

#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/sys/cb_advice.h"
#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "ctl/local/ctl_served.h"
#include "ctl/pki/files.h"
#include "ctl/pki/settings.h"

#define NODE_CONF CB_CONFIG_DIR "/node.conf"
/* As the systemd units have them. */
#define NODE_USER "coolbeans"
#define NODE_DIR "/var/lib/coolbeans/node"

struct plan {
    const struct steps *steps;
    struct cb_buf out;
    struct cb_advice self;
    struct path name;
    struct cb_span conf;
    char owner[64]; /* of the directory */
    unsigned number;
};

static void begin_step(struct plan *p, const struct cb_advice *a, const char *text)
{
    cb_buf_printf(&p->out, "  %u. ", ++p->number);
    cb_advice_append(&p->out, a, text);
}

/* The command has succeeded by now, so an error may only make its advice less exact. */
static bool is_present(const char *path)
{
    return cb_file_look_up(path, 0) == CB_FILE_PRESENT;
}

static bool is_at(const struct stat *dir, const char *path)
{
    struct stat other;
    return stat(path, &other) == 0 && dir->st_dev == other.st_dev && dir->st_ino == other.st_ino;
}

/* No daemon runs that could report its installation, so the directory has to show it. The tarball
 * and the packages have the same services. */
static void inspect(struct plan *p)
{
    struct stat ours = {0};
    struct path above = files_path("%s/../..", p->steps->dir);
    struct setting dir = settings_get(p->conf, "data-dir");
    bool is_installed = p->conf.len > 0 || is_present(CB_CONFIG_DIR "/node.env");
    bool is_service = stat(p->steps->dir, &ours) == 0 && is_installed &&
                      is_at(&ours, dir.value[0] != '\0' ? dir.value : NODE_DIR);
    bool is_served = is_present(files_path("%s/" CTL_SERVED_LOCK, above.text).text) &&
                     is_at(&ours, files_path("%s/" CTL_SERVED_NODE_DIR, above.text).text);
    p->self.kind = is_served    ? CB_INSTALLATION_SERVE
                   : is_service ? CB_INSTALLATION_PACKAGES
                                : cb_installation_own();
    const struct passwd *user = getpwuid(ours.st_uid);
    if (user != NULL) {
        (void)snprintf(p->owner, sizeof(p->owner), "%s", user->pw_name);
    } else {
        (void)snprintf(p->owner, sizeof(p->owner), "%u", (unsigned)ours.st_uid);
    }
}

static void print_start(struct plan *p)
{
    const struct cb_advice *self = &p->self;
    bool is_service = self->kind == CB_INSTALLATION_PACKAGES;
    if (is_service && strcmp(settings_get(p->conf, "name").value, self->name) != 0) {
        begin_step(p, self,
                   "Set 'name = {name}' and 'cluster = {name}={address}' in " NODE_CONF ".\n");
    }
    begin_step(p, self, "Start the node:\n");
    if (is_service && strcmp(p->owner, NODE_USER) != 0) {
        cb_advice_append(&p->out, self, "       sudo chown -R " NODE_USER ": {dir}\n");
    }
    cb_advice_append_lines(&p->out, self, "{start node}");
    if (self->kind == CB_INSTALLATION_MANUAL) {
        cb_buf_printf(&p->out, "     It must run as user %s, with ", p->owner);
        cb_advice_append(&p->out, self,
                         "--name {name} --data-dir {dir}.\n     A new node also needs --cluster "
                         "{name}={address}, and beyond loopback --tls-cert or --insecure.\n");
    }
}

/* The proxy of `serve` takes the cluster of its node. */
static void print_proxies(struct plan *p)
{
    struct cb_advice proxy = {.kind = p->self.kind, .address = p->self.address};
    bool is_served = proxy.kind == CB_INSTALLATION_SERVE;
    proxy.kind = is_served ? CB_INSTALLATION_MANUAL : proxy.kind;
    begin_step(p, &proxy,
               is_served ? "If there are proxies outside 'coolbeans serve', make each"
                         : "Make each proxy");
    cb_advice_append(&p->out, &proxy,
                     " forget the old cluster. Its nodes must include {address}. On its host:\n");
    cb_advice_append_lines(&p->out, &proxy, "{reset proxy}");
}

/* The other members are assumed to be installed like this one. */
static void print_member(struct plan *p, const char *name, const char *address)
{
    struct cb_advice other = p->self;
    other.name = name;
    other.address = address;
    other.nodes = p->self.address;
    begin_step(p, &other,
               name != NULL ? "Add {name}. On its host, or on a new one that is set up like it:\n"
                            : "Add any further members. On the host of each:\n");
    cb_advice_append_lines(&p->out, &other, "{stop node}");
    cb_advice_append_lines(&p->out, &other, "{set aside}");
    cb_advice_append_lines(&p->out, &other, "{start node}");
    cb_advice_append_lines(&p->out, &other, "{add}");
}

static void print_members(struct plan *p)
{
    bool is_service = p->self.kind == CB_INSTALLATION_PACKAGES;
    struct setting list = settings_get(is_service ? p->conf : CB_SPAN_NULL, "cluster");
    if (p->steps->former != NULL) {
        (void)snprintf(list.value, sizeof(list.value), "%s", p->steps->former);
    }
    unsigned before = p->number;
    char *rest;
    for (char *m = strtok_r(list.value, ", ", &rest); m != NULL; m = strtok_r(NULL, ", ", &rest)) {
        const char *name = strsep(&m, "=");
        if (strcmp(name, p->self.name) != 0) {
            print_member(p, name, m);
        }
    }
    if (p->number == before) {
        print_member(p, NULL, NULL);
    }
}

void steps_print(const struct steps *s, FILE *out)
{
    struct cb_buf conf = CB_BUF_NULL;
    char absolute[PATH_MAX];
    int name_len = (int)strcspn(s->member, "=");
    struct plan p = {.steps = s, .name = files_path("%.*s", name_len, s->member)};
    p.self = (struct cb_advice){
        .name = p.name.text,
        .address = s->member + name_len + 1,
        .data_dir = s->dir[0] != '/' && realpath(s->dir, absolute) != NULL ? absolute : s->dir};
    if (cb_file_read(NODE_CONF, CB_CONFIG_SIZE_MAX, &conf) == 0) {
        p.conf = cb_buf_span(&conf);
    }
    inspect(&p);
    print_start(&p);
    print_proxies(&p);
    print_members(&p);
    begin_step(&p, &p.self,
               "Move earlier backups to another directory, because 'coolbeans backup' does not "
               "replace those\n     of another cluster. Then take a new one.\n");
    if (s->attic != NULL) {
        cb_buf_printf(&p.out, "The old data stays in %s.\n", s->attic);
    }
    fprintf(out, "%s holds a new cluster of one member. Next:\n%.*s", s->dir,
            (int)cb_buf_len(&p.out), (const char *)cb_buf_span(&p.out).ptr);
    cb_buf_fini(&p.out);
    cb_buf_fini(&conf);
}
