/* The proxies in Cluster.Status. Every proxy watches every node, so a node that becomes the leader
 * also knows the hosts of proxies that are down, and the proxies that never attach. */
#include "node/report/report.h"

#include <stdio.h>
#include <string.h>

#include "common/base/cb_mem.h"

struct report_watcher {
    struct wire_watch who;
    uint32_t streams; /* that are open */
};

static struct report_watcher *find(const struct report *r, const char *name)
{
    for (size_t i = 0; i < r->n_watchers; i++) {
        if (strcmp(r->watchers[i].who.name, name) == 0) {
            return &r->watchers[i];
        }
    }
    return NULL;
}

/* A full list drops its oldest closed entry. Returns NULL if it has none. */
static struct report_watcher *add(struct report *r)
{
    for (size_t i = 0; i < r->n_watchers && r->n_watchers == CB_SESSIONS_MAX; i++) {
        if (r->watchers[i].streams == 0) {
            r->n_watchers--;
            memmove(&r->watchers[i], &r->watchers[i + 1],
                    (r->n_watchers - i) * sizeof(*r->watchers));
        }
    }
    if (r->n_watchers == CB_SESSIONS_MAX) {
        return NULL;
    }
    r->watchers = cb_realloc(r->watchers, (r->n_watchers + 1) * sizeof(*r->watchers));
    r->watchers[r->n_watchers].streams = 0;
    return &r->watchers[r->n_watchers++];
}

void report_watch(struct report *r, const struct wire_watch *who, bool is_open)
{
    struct report_watcher *w = find(r, who->name);
    if (is_open && (w != NULL || (w = add(r)) != NULL)) {
        w->who = *who;
        w->streams++;
    } else if (w != NULL && w->streams > 0) {
        w->streams--;
    }
}

static void
fill_session(const struct report *r, const struct jsm_session *s, struct wire_proxy *out)
{
    struct cb_span name = jsm_session_name(s);
    struct cb_span address = jsm_session_address(s);
    struct cb_span profile;
    bool is_attached = proposer_profile(core_proposer(r->core), jsm_session_id(s), &profile);
    if (!is_attached || wire_proxy_decode(out, profile) != WIRE_OK) {
        memset(out, 0, sizeof(*out));
    }
    out->is_attached = is_attached;
    (void)snprintf(out->name, sizeof(out->name), "%.*s", (int)name.len, (const char *)name.ptr);
    (void)snprintf(out->address, sizeof(out->address), "%.*s", (int)address.len,
                   (const char *)address.ptr);
    const struct report_watcher *w = out->host[0] == '\0' ? find(r, out->name) : NULL;
    if (w != NULL) {
        memcpy(out->host, w->who.host, sizeof(out->host));
    }
}

/* A proxy may have changed its cluster since it opened the watch. */
static bool is_locked_out(const struct report_watcher *w, const struct wire_status *s)
{
    bool is_foreign = w->streams > 0 && w->who.cluster != 0 && w->who.cluster != s->cluster;
    for (uint32_t i = 0; is_foreign && i < s->n_proxies; i++) {
        is_foreign = strcmp(s->proxies[i].name, w->who.name) != 0;
    }
    return is_foreign;
}

void report_proxies(const struct report *r, struct wire_status *out)
{
    const struct jsm *m = core_machine(r->core);
    for (struct jsm_session *s = jsm_session_next(m, NULL); s != NULL; s = jsm_session_next(m, s)) {
        fill_session(r, s, wire_status_add_proxy(out));
    }
    for (size_t i = 0; i < r->n_watchers; i++) {
        if (is_locked_out(&r->watchers[i], out)) {
            *wire_status_add_locked_out(out) = r->watchers[i].who;
        }
    }
}

void report_stranded(const struct report *r, struct wire_status *out)
{
    const struct reach_list *l = core_reach(r->core);
    for (size_t i = 0; i < l->n; i++) {
        if (reach_is_stranded(&l->entries[i], out->leader)) {
            *wire_status_add_stranded(out) = l->entries[i].report.proxy;
        }
    }
}
