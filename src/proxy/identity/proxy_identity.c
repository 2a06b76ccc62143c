/* Who this proxy is in the cluster, and which nodes it looks for at its start.
 *
 * A proxy that comes back under its name takes its session over at once; two that live may not have
 * the same. So the name is a random one that lies in the state directory. Without one it is made of
 * what this host has alone until it is started again. */
#include "proxy/identity/proxy_identity.h"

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

/* The pause before a failed write of the state is repeated. */
#define RETRY_MS 2000

/* ---- the state directory ---- */

/* systemd's variable may have several, with colons between. */
static char *find_directory(const char *given)
{
    const char *text = given != NULL ? given : getenv("STATE_DIRECTORY");
    char *directory = text != NULL && text[0] != '\0' ? cb_strdup(text) : NULL;
    if (directory != NULL && given == NULL) {
        directory[strcspn(directory, ":")] = '\0';
    }
    return directory;
}

static void log_error(const struct cb_buf *error)
{
    cb_log(CB_LOG_WARN, "proxy.state", "err=\"%.*s\"", (int)cb_buf_len(error),
           (const char *)cb_buf_span(error).ptr);
}

static void save_later(struct proxy_identity *p);

static void on_retry(uv_timer_t *timer)
{
    save_later(CB_CONTAINER(timer, struct proxy_identity, retry));
}

/* Logs only the first failure of a series, because a read-only directory fails forever. */
static void note_result(struct proxy_identity *p, bool ok, const struct cb_buf *error)
{
    if (cb_buf_len(error) > 0 && (ok || !p->is_failing)) {
        log_error(error);
    }
    p->is_failing = !ok;
    if (!ok) {
        (void)uv_timer_start(&p->retry, on_retry, RETRY_MS, 0); /* fails only while closing */
    }
}

static bool save_new_name(struct proxy_identity *p)
{
    struct cb_buf error = CB_BUF_NULL;
    p->state.name = cb_random();
    bool ok = proxy_state_write(&p->state, p->state_dir, &error);
    note_result(p, ok, &error);
    cb_buf_fini(&error);
    return ok;
}

void proxy_identity_init(struct proxy_identity *p, uv_loop_t *loop, const char *state_dir)
{
    struct cb_buf error = CB_BUF_NULL;
    *p = (struct proxy_identity){.loop = loop, .state_dir = find_directory(state_dir)};
    int e = uv_timer_init(loop, &p->retry);
    CB_ASSERT(e == 0);
    if (p->state_dir == NULL) {
        return;
    }
    p->is_unread = !proxy_state_read(&p->state, p->state_dir, &error);
    note_result(p, !p->is_unread, &error);
    cb_buf_fini(&error);
    if (p->is_unread) {
        p->state.name = cb_random(); /* in case that there is no file after all */
    } else {
        p->has_saved_name = p->state.name != 0 || save_new_name(p);
    }
}

void proxy_identity_stop(struct proxy_identity *p)
{
    uv_close((uv_handle_t *)&p->retry, NULL);
}

void proxy_identity_fini(struct proxy_identity *p)
{
    cb_free(p->state_dir);
}

bool proxy_identity_rename(struct proxy_identity *p)
{
    return p->has_saved_name && save_new_name(p);
}

/* A disk that stands still does not hold up the clients. */
struct saving {
    uv_work_t work;
    struct proxy_identity *p;
    struct proxy_state state;
    bool is_unread;
    bool ok;
    struct cb_buf error;
};

/* Returns whether a proxy that had read `file` would have accepted what this one has learned. */
static bool may_replace(const struct proxy_state *file, const struct proxy_state *own)
{
    if (own->n_members == 0) {
        return file->name == 0;
    }
    return file->nodes != own->nodes || file->cluster == 0 ||
           (file->cluster == own->cluster && file->members_index <= own->members_index);
}

/* A file that the start could not read keeps its name, and any members that are newer. */
static void on_worker(uv_work_t *work)
{
    struct saving *s = CB_CONTAINER(work, struct saving, work);
    struct proxy_state file = {0};
    if (s->is_unread && !proxy_state_read(&file, s->p->state_dir, &s->error)) {
        return;
    }
    cb_buf_clear(&s->error);
    s->state.name = file.name != 0 ? file.name : s->state.name;
    s->ok =
        !may_replace(&file, &s->state) || proxy_state_write(&s->state, s->p->state_dir, &s->error);
}

static void on_saved(uv_work_t *work, int status)
{
    struct saving *s = CB_CONTAINER(work, struct saving, work);
    struct proxy_identity *p = s->p;
    (void)status; /* nobody cancels it */
    note_result(p, s->ok, &s->error);
    cb_buf_fini(&s->error);
    cb_free(s);
    p->is_saving = false;
    if (p->has_more_to_save) {
        save_later(p);
    }
}

/* One at a time, so that the last one stays. */
static void save_later(struct proxy_identity *p)
{
    p->has_more_to_save = p->is_saving;
    if (p->is_saving) {
        return;
    }
    struct saving *s = cb_calloc(1, sizeof *s);
    s->p = p;
    s->state = p->state;
    s->is_unread = p->is_unread;
    p->is_saving = true;
    int e = uv_queue_work(p->loop, &s->work, on_worker, on_saved);
    CB_ASSERT(e == 0);
}

/* ---- the name ---- */

/* The first listener as bound. */
static void find_listener(struct cb_span s, char out[static CB_ADDRESS_MAX])
{
    size_t len = (size_t)((const uint8_t *)memchr(s.ptr, '\n', s.len) - s.ptr);
    (void)snprintf(out, CB_ADDRESS_MAX, "%.*s", (int)len, (const char *)s.ptr);
}

/* Blanks would not pass through messages and log lines. */
static void make_printable(char *text)
{
    for (char *c = text; *c != '\0'; c++) {
        *c = *c > ' ' && *c < 0x7f ? *c : '_';
    }
}

/* With the host's name where the listener stands for all addresses. */
static void find_address(struct proxy_identity *p, const char *hostname, const char *listener)
{
    static const char *const hostless[] = {"[::]", "0.0.0.0"};
    const char *host = "";
    for (size_t i = 0; i < 2 && host[0] == '\0'; i++) {
        size_t n = strlen(hostless[i]);
        if (strncmp(listener, hostless[i], n) == 0) {
            host = hostname;
            listener += n;
        }
    }
    (void)snprintf(p->address, sizeof p->address, "%.64s%.230s", host, listener);
    make_printable(p->address);
    (void)snprintf(p->host, sizeof p->host, "%s", hostname);
    make_printable(p->host);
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

void proxy_identity_choose_name(struct proxy_identity *p,
                                const char *given,
                                const char *hostname,
                                struct cb_span listeners)
{
    char listener[CB_ADDRESS_MAX];
    find_listener(listeners, listener);
    find_address(p, hostname, listener);
    (void)snprintf(p->unsaved_name, sizeof p->unsaved_name, "%.64s-%016" PRIx64 "@%.150s", hostname,
                   digest_of_host(), listener);
    make_printable(p->unsaved_name);
    if (given != NULL) {
        (void)snprintf(p->name, sizeof p->name, "%s", given);
    } else if (p->has_saved_name) {
        (void)snprintf(p->name, sizeof p->name, "%016" PRIx64 "@%.200s", p->state.name, listener);
    } else {
        memcpy(p->name, p->unsaved_name, sizeof p->name);
    }
    make_printable(p->name);
}

/* ---- the nodes ---- */

static void look_for(struct proxy_identity *p, const char *address)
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
void proxy_identity_find_nodes(struct proxy_identity *p, const char *const *given, uint32_t n_given)
{
    uint64_t digest = proxy_state_digest(given, n_given);
    bool is_same =
        p->state.nodes == digest && (p->fixed_cluster == 0 || p->fixed_cluster == p->state.cluster);
    uint32_t remembered = is_same ? p->state.n_members : 0;
    for (uint32_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        if (i < n_given) {
            look_for(p, given[i]);
        }
        if (i < remembered) {
            look_for(p, p->state.members[i]);
        }
    }
    if (!is_same) {
        p->state.nodes = digest;
        p->state.members_index = 0;
        p->state.n_members = 0;
        p->state.cluster = p->fixed_cluster;
    }
}

static bool is_known(const struct proxy_state *s, const struct wire_leadership *m, uint64_t cluster)
{
    bool same = s->cluster == cluster && s->members_index == m->members_index &&
                s->n_members == m->n_members;
    for (uint32_t i = 0; same && i < m->n_members; i++) {
        same = strcmp(s->members[i], m->members[i]) == 0;
    }
    return same;
}

void proxy_identity_keep_nodes(struct proxy_identity *p,
                               uint64_t cluster,
                               const struct wire_leadership *members)
{
    if (p->state_dir == NULL || members->members_index == 0 ||
        is_known(&p->state, members, cluster)) {
        return;
    }
    p->state.cluster = cluster;
    p->state.members_index = members->members_index;
    p->state.n_members = members->n_members;
    memcpy(p->state.members, members->members, sizeof p->state.members);
    save_later(p);
}
