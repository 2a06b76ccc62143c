/* Who this proxy is in the cluster, and which nodes it looks for at its start.
 *
 * A proxy that comes back under its name takes its session over at once; two that live may not have
 * the same. So the name is a random one that lies in the state directory. Without one it is made of
 * what this host has alone until it is started again. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "proxy/proxy_internal.h"

/* ---- the state directory ---- */

/* systemd's variable may have several, with colons between. */
static char *find_directory(const struct proxy_options *o)
{
    const char *text = o->state_dir != NULL ? o->state_dir : getenv("STATE_DIRECTORY");
    char *directory = text != NULL && text[0] != '\0' ? cb_strdup(text) : NULL;
    if (directory != NULL && o->state_dir == NULL) {
        directory[strcspn(directory, ":")] = '\0';
    }
    return directory;
}

static void log_error(const struct cb_buf *error)
{
    cb_log(CB_LOG_WARN, "proxy.state", "err=\"%.*s\"", (int)cb_buf_len(error),
           (const char *)cb_buf_span(error).ptr);
}

/* False: nothing is remembered. */
static bool save(struct proxy *p)
{
    struct cb_buf error = CB_BUF_NULL;
    bool ok = proxy_state_write(&p->state, p->state_dir, &error);
    if (!ok) {
        log_error(&error);
    }
    cb_buf_fini(&error);
    return ok;
}

void proxy_remember(struct proxy *p)
{
    struct cb_buf error = CB_BUF_NULL;
    p->state_dir = find_directory(p->options);
    if (p->state_dir == NULL) {
        return;
    }
    if (!proxy_state_read(&p->state, p->state_dir, &error)) {
        log_error(&error);
    }
    cb_buf_fini(&error);
    if (p->state.name == 0 && !proxy_rename(p)) {
        cb_free(p->state_dir);
        p->state_dir = NULL;
    }
}

bool proxy_rename(struct proxy *p)
{
    p->state.name = cb_random();
    return p->state_dir != NULL && save(p);
}

/* A disk that stands still does not hold up the clients. */
struct saving {
    uv_work_t work;
    struct proxy *p;
    struct proxy_state state;
    struct cb_buf error;
};

static void on_worker(uv_work_t *work)
{
    struct saving *s = CB_CONTAINER(work, struct saving, work);
    (void)!proxy_state_write(&s->state, s->p->state_dir, &s->error); /* it says why not */
}

static void save_later(struct proxy *p);

static void on_saved(uv_work_t *work, int status)
{
    struct saving *s = CB_CONTAINER(work, struct saving, work);
    struct proxy *p = s->p;
    (void)status; /* nobody cancels it */
    if (cb_buf_len(&s->error) > 0) {
        log_error(&s->error);
    }
    cb_buf_fini(&s->error);
    cb_free(s);
    p->is_saving = false;
    if (p->has_more_to_save) {
        save_later(p);
    }
}

/* One at a time, so that the last one stays. */
static void save_later(struct proxy *p)
{
    p->has_more_to_save = p->is_saving;
    if (p->is_saving) {
        return;
    }
    struct saving *s = cb_calloc(1, sizeof *s);
    s->p = p;
    s->state = p->state;
    p->is_saving = true;
    int e = uv_queue_work(&p->loop, &s->work, on_worker, on_saved);
    CB_ASSERT(e == 0);
}

/* ---- the name ---- */

/* The first listener as bound. */
static void find_listener(const struct proxy *p, char out[static CB_ADDRESS_MAX])
{
    struct cb_buf all = CB_BUF_NULL;
    server_addresses(p->server, &all);
    struct cb_span s = cb_buf_span(&all);
    size_t len = (size_t)((const uint8_t *)memchr(s.ptr, '\n', s.len) - s.ptr);
    (void)snprintf(out, CB_ADDRESS_MAX, "%.*s", (int)len, (const char *)s.ptr);
    cb_buf_fini(&all);
}

/* Blanks would not pass through messages and log lines. */
static void make_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++) {
        *c = *c > ' ' && *c < 0x7f ? *c : '_';
    }
}

/* With the host's name where the listener stands for all addresses. */
static void find_address(struct proxy *p, const char *listener)
{
    static const char *const hostless[] = {"[::]", "0.0.0.0"};
    const char *host = "";
    for (size_t i = 0; i < 2 && host[0] == '\0'; i++) {
        size_t n = strlen(hostless[i]);
        if (strncmp(listener, hostless[i], n) == 0) {
            host = p->uname.nodename;
            listener += n;
        }
    }
    (void)snprintf(p->address, sizeof p->address, "%.64s%.230s", host, listener);
    make_printable(p->address);
}

/* No two machines have the first number, clones neither; where a sandbox hides it there is the
 * second. Of containers on one machine each has a network of its own. */
static uint64_t digest_of_host(void)
{
    static const char *const files[] = {"/proc/sys/kernel/random/boot_id", "/etc/machine-id"};
    struct cb_buf text = CB_BUF_NULL;
    struct stat net = {.st_ino = 0};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        (void)!cb_file_read(files[i], 64, &text); /* without it, then */
    }
    (void)stat("/proc/self/ns/net", &net);
    struct cb_span s = cb_buf_span(&text);
    uint64_t digest = cb_hash_seeded(s.ptr, s.len, net.st_ino);
    cb_buf_fini(&text);
    return digest;
}

void proxy_identify(struct proxy *p)
{
    char listener[CB_ADDRESS_MAX];
    if (uname(&p->uname) != 0) {
        cb_die("coolbeans-proxy: the system does not tell its name: %s", strerror(errno));
    }
    find_listener(p, listener);
    find_address(p, listener);
    if (p->options->name != NULL) {
        (void)snprintf(p->name, sizeof p->name, "%s", p->options->name);
    } else if (p->state_dir != NULL) {
        (void)snprintf(p->name, sizeof p->name, "%016" PRIx64 "@%.200s", p->state.name, listener);
    } else {
        (void)snprintf(p->name, sizeof p->name, "%.64s-%016" PRIx64 "@%.150s", p->uname.nodename,
                       digest_of_host(), listener);
    }
    make_printable(p->name);
}

/* ---- the nodes ---- */

static void look_for(struct proxy *p, const char *address)
{
    for (uint32_t i = 0; i < p->n_nodes; i++) {
        if (strcmp(p->nodes[i], address) == 0) {
            return;
        }
    }
    if (p->n_nodes < CB_CLUSTER_NODES_MAX) {
        p->nodes[p->n_nodes++] = address;
    }
}

/* Some of either kind are among them, however many there are. */
void proxy_find_nodes(struct proxy *p)
{
    const struct proxy_options *o = p->options;
    uint64_t digest = proxy_state_digest(o->nodes, o->n_nodes);
    uint32_t remembered = p->state.nodes == digest ? p->state.n_members : 0;
    for (uint32_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        if (i < o->n_nodes) {
            look_for(p, o->nodes[i]);
        }
        if (i < remembered) {
            look_for(p, p->state.members[i]);
        }
    }
    if (p->state.nodes != digest) {
        p->state.nodes = digest;
        p->state.n_members = 0;
        p->state.cluster = 0;
    }
}

static bool is_known(const struct proxy_state *s, const struct wire_leadership *m, uint64_t cluster)
{
    bool same = s->cluster == cluster && s->n_members == m->n_members;
    for (uint32_t i = 0; same && i < m->n_members; i++) {
        same = strcmp(s->members[i], m->members[i]) == 0;
    }
    return same;
}

void proxy_keep_nodes(struct proxy *p)
{
    const struct wire_leadership *newest = NULL;
    uint64_t cluster = engine_cluster(p->engine);
    for (uint32_t i = 0; i < ENGINE_NODES_MAX; i++) {
        const struct wire_leadership *m = &p->told[i];
        if ((cluster == 0 || m->cluster == cluster) && m->members_index > 0 &&
            (newest == NULL || m->members_index > newest->members_index)) {
            newest = m;
        }
    }
    if (p->state_dir == NULL || newest == NULL || is_known(&p->state, newest, cluster)) {
        return;
    }
    p->state.cluster = cluster;
    p->state.n_members = newest->n_members;
    memcpy(p->state.members, newest->members, sizeof p->state.members);
    save_later(p);
}
