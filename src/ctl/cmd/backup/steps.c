#include "ctl/cmd/backup/steps.h"

#include <pwd.h>
#include <sys/stat.h>

#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "ctl/local/ctl_served.h"
#include "ctl/pki/files.h"
#include "ctl/pki/settings.h"

#define NODE_CONF CB_CONFIG_DIR "/node.conf"
/* As the systemd units have them. */
#define NODE_USER "coolbeans"
#define NODE_DIR "/var/lib/coolbeans/node"
#define PROXY_STATE "/var/lib/coolbeans-proxy/proxy.state"

#define COMMAND "       "
#define UNQUOTED "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:@,="

struct plan {
    const struct steps *steps;
    FILE *out;
    int name_len;
    const char *address;
    struct cb_span conf;
    bool is_service; /* coolbeans-node.service uses the directory */
    bool is_served;  /* `coolbeans serve` does */
    bool has_bundles;
    char owner[64]; /* of the directory */
    unsigned number;
};

static void begin_step(struct plan *p)
{
    fprintf(p->out, "  %u. ", ++p->number);
}

/* Returns `text` as one word for the shell. */
static struct path quote(const char *text)
{
    if (text[strspn(text, UNQUOTED)] == '\0') {
        return files_path("%s", text);
    }
    struct cb_buf word = CB_BUF_NULL;
    for (const char *c = text; *c != '\0'; c++) {
        cb_buf_append(&word, *c == '\'' ? "'\\''" : c, *c == '\'' ? 4 : 1);
    }
    struct path quoted = files_path("'%.*s'", (int)cb_buf_len(&word), (const char *)word.base);
    cb_buf_fini(&word);
    return quoted;
}

static bool is_at(const struct stat *dir, const char *path)
{
    struct stat other;
    return stat(path, &other) == 0 && dir->st_dev == other.st_dev && dir->st_ino == other.st_ino;
}

static void inspect(struct plan *p)
{
    struct stat ours = {0};
    struct path above = files_path("%s/../..", p->steps->dir);
    struct setting dir = settings_get(p->conf, "data-dir");
    bool is_installed = p->conf.len > 0 || files_exist(CB_CONFIG_DIR "/node.env");
    p->is_service = stat(p->steps->dir, &ours) == 0 && is_installed &&
                    is_at(&ours, dir.value[0] != '\0' ? dir.value : NODE_DIR);
    p->is_served = ctl_served_exists(above.text) &&
                   is_at(&ours, files_path("%s/" CTL_SERVED_NODE_DIR, above.text).text);
    p->has_bundles = p->is_service && settings_get(p->conf, "tls-cert").value[0] != '\0';
    const struct passwd *user = getpwuid(ours.st_uid);
    if (user != NULL) {
        (void)snprintf(p->owner, sizeof(p->owner), "%s", user->pw_name);
    } else {
        (void)snprintf(p->owner, sizeof(p->owner), "%u", (unsigned)ours.st_uid);
    }
}

static void print_start(struct plan *p)
{
    const struct steps *s = p->steps;
    struct setting name = settings_get(p->conf, "name");
    if (!p->is_service) {
        begin_step(p);
        fprintf(p->out,
                "Start the node as user %s, with its usual --listen and TLS options:\n" COMMAND
                "coolbeans-node --name %.*s --data-dir %s --cluster %s\n",
                p->owner, p->name_len, s->member, quote(s->dir).text, quote(s->member).text);
        return;
    }
    if (!cb_span_eq(cb_span_str(name.value), cb_span(s->member, (size_t)p->name_len))) {
        begin_step(p);
        fprintf(p->out, "Set 'name = %.*s' and 'cluster = %s' in " NODE_CONF ".\n", p->name_len,
                s->member, s->member);
    }
    begin_step(p);
    fputs("Start the node:\n", p->out);
    if (strcmp(p->owner, NODE_USER) != 0) {
        fprintf(p->out, COMMAND "sudo chown -R " NODE_USER ": %s\n", quote(s->dir).text);
    }
    fputs(COMMAND "sudo systemctl start coolbeans-node\n", p->out);
}

static void print_proxies(struct plan *p)
{
    begin_step(p);
    fprintf(p->out, "Make each proxy forget the old cluster. Its nodes must include %s.\n",
            p->address);
    fputs(p->is_service ? "     On each host with a proxy:\n" COMMAND
                          "sudo systemctl stop coolbeans-proxy\n" COMMAND "sudo rm -f " PROXY_STATE
                          "\n" COMMAND "sudo systemctl start coolbeans-proxy\n"
                        : "     Stop the proxy, remove proxy.state from its --state-dir, and start "
                          "it again.\n",
          p->out);
}

/* `member` is NAME=HOST:PORT. */
static void print_member(struct plan *p, const char *member)
{
    int len = (int)strcspn(member, "=");
    begin_step(p);
    fprintf(p->out, "Add %.*s. On its host, or on a new host with that address", len, member);
    if (p->has_bundles) {
        fprintf(p->out,
                ", with the packages installed:\n" COMMAND
                "sudo systemctl stop coolbeans-node\n" COMMAND
                "sudo coolbeans install --fresh %.*s.bundle\n" COMMAND "sudo coolbeans add %s\n",
                len, member, quote(member).text);
    } else {
        fprintf(
            p->out,
            ", stop the node and move its data directory aside.\n"
            "     Start it with --join %s --listen %s in place of --cluster, then run:\n" COMMAND
            "coolbeans add %s --nodes %s\n",
            p->address, member + len + (member[len] != '\0'), quote(member).text,
            quote(p->address).text);
    }
}

static void print_members(struct plan *p)
{
    const struct steps *s = p->steps;
    struct setting list = settings_get(p->is_service ? p->conf : CB_SPAN_NULL, "cluster");
    if (s->former != NULL) {
        (void)snprintf(list.value, sizeof(list.value), "%s", s->former);
    }
    unsigned before = p->number;
    char *rest;
    for (char *m = strtok_r(list.value, ", ", &rest); m != NULL; m = strtok_r(NULL, ", ", &rest)) {
        if (strncmp(m, s->member, (size_t)p->name_len + 1) != 0) {
            print_member(p, m);
        }
    }
    if (p->number == before) {
        begin_step(p);
        fprintf(p->out,
                "To add a member, %s on its host, then run 'coolbeans add NAME=HOST:PORT'.\n",
                p->has_bundles ? "run 'sudo coolbeans install --fresh NAME.bundle'"
                               : "start an empty node with --join");
    }
}

/* The proxy of `serve` remembers no cluster, and its empty node waits to be added. */
static void print_serve(struct plan *p)
{
    begin_step(p);
    fputs("Start 'coolbeans serve' with its usual command line.\n", p->out);
    begin_step(p);
    fputs("For each other member, if any: stop it, move its DIR/" CTL_SERVED_NODE_DIR
          " aside, start it,\n     and run 'coolbeans member add NAME=HOST:PORT'.\n",
          p->out);
}

void steps_print(const struct steps *s, FILE *out)
{
    struct cb_buf conf = CB_BUF_NULL;
    struct plan p = {.steps = s, .out = out, .name_len = (int)strcspn(s->member, "=")};
    p.address = s->member + p.name_len + 1;
    if (cb_file_read(NODE_CONF, CB_CONFIG_SIZE_MAX, &conf) == 0) {
        p.conf = cb_buf_span(&conf);
    }
    inspect(&p);
    fprintf(out, "%s holds a new cluster of one member. Next:\n", s->dir);
    if (p.is_served) {
        print_serve(&p);
    } else {
        print_start(&p);
        print_proxies(&p);
        print_members(&p);
    }
    if (s->attic != NULL) {
        begin_step(&p);
        fprintf(out, "When the cluster is healthy and backed up, remove the old data in %s.\n",
                s->attic);
    }
    cb_buf_fini(&conf);
}
