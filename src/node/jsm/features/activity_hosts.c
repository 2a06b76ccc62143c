#include "node/jsm/features/activity_hosts.h"

#include "common/base/cb_namespace.h"
#include "common/base/cb_peer.h"

#define MINUTE_SLICES (60 / JSM_HOST_SLICE_S)

static uint32_t slice_at(uint64_t ns)
{
    return (uint32_t)(ns / (JSM_HOST_SLICE_S * CB_NS_PER_S));
}

static uint64_t hash_of(struct cb_span name)
{
    return cb_hash(name.ptr, name.len);
}

/* A tube's name includes its namespace, so the hot path need not find that. */
static uint64_t map_key(struct jsm_host_key key)
{
    return key.host * 3 + (key.tube != 0 ? key.tube : key.ns_name);
}

void jsm_hosts_init(struct jsm *m)
{
    m->hosts = cb_account_calloc(&m->memory.jobs, sizeof(*m->hosts));
    for (size_t i = 0; i < JSM_HOST_SCOPES; i++) {
        cb_list_init(&m->hosts->of[i].rows);
        cb_map_init_charged(&m->hosts->of[i].by_key, &m->memory.jobs);
    }
}

static struct jsm_host_row *oldest_of(const struct jsm_host_table *table)
{
    struct cb_list *first = cb_list_first(&table->rows);
    return first != NULL ? CB_CONTAINER(first, struct jsm_host_row, link) : NULL;
}

void jsm_hosts_fini(struct jsm *m)
{
    for (size_t i = 0; i < JSM_HOST_SCOPES; i++) {
        for (struct jsm_host_row *row; (row = oldest_of(&m->hosts->of[i])) != NULL;) {
            cb_list_remove(&row->link);
            cb_account_free(&m->memory.jobs, row, sizeof(*row));
        }
        cb_map_fini(&m->hosts->of[i].by_key);
    }
    cb_account_free(&m->memory.jobs, m->hosts, sizeof(*m->hosts));
}

/* ---- counting ---- */

/* Returns how many of the row's latest slices are still inside the window. */
static uint32_t live_slices(const struct jsm_host_row *row, uint32_t now)
{
    CB_ASSERT(row->last_slice <= now);
    uint64_t n = cb_excess(JSM_HOST_SLICES, now - row->last_slice);
    return (uint32_t)cb_min(n, row->last_slice + 1);
}

/* Makes `now` the row's last slice. */
static void advance(struct jsm_host_table *table, struct jsm_host_row *row, uint32_t now)
{
    for (uint32_t i = 0; i < now - row->last_slice && i < JSM_HOST_SLICES; i++) {
        row->slices[(now - i) % JSM_HOST_SLICES] = (struct jsm_host_slice){0};
    }
    row->last_slice = now;
    cb_list_remove(&row->link);
    cb_list_push_back(&table->rows, &row->link);
}

static void add_to(struct jsm_host_row *row, uint32_t slice, struct jsm_host_slice counts)
{
    row->slices[slice % JSM_HOST_SLICES].runs += counts.runs;
    row->slices[slice % JSM_HOST_SLICES].failures += counts.failures;
}

/* Returns the row of `key`, which it creates if necessary. If that replaces a row with current
 * counts, it copies that one to `evicted`. Otherwise it sets `evicted->key.host` to 0. */
static struct jsm_host_row *find_or_add(struct jsm *m,
                                        struct jsm_host_table *table,
                                        struct jsm_host_key key,
                                        struct cb_span name,
                                        struct jsm_host_row *evicted)
{
    uint32_t now = slice_at(m->now_ns);
    evicted->key.host = 0;
    struct jsm_host_row *row = cb_map_get(&table->by_key, map_key(key));
    if (row != NULL) {
        advance(table, row, now);
        return row;
    }
    row = oldest_of(table);
    bool is_expired = row != NULL && live_slices(row, now) == 0;
    if (row != NULL && (is_expired || table->by_key.len == JSM_HOST_ROWS_MAX)) {
        if (!is_expired) {
            *evicted = *row;
            table->incomplete_until = row->last_slice + JSM_HOST_SLICES;
        }
        cb_list_remove(&row->link);
        CB_ASSERT(cb_map_remove(&table->by_key, map_key(row->key)) == row);
    } else {
        row = cb_account_calloc(&m->memory.jobs, sizeof(*row));
    }
    *row = (struct jsm_host_row){
        .key = key, .last_slice = now, .name_len = (uint8_t)cb_min(name.len, CB_PEER_MAX)};
    if (row->name_len > 0) {
        memcpy(row->name, name.ptr, row->name_len);
    }
    cb_list_push_back(&table->rows, &row->link);
    cb_map_put(&table->by_key, map_key(key), row);
    return row;
}

/* Adds a row that its tube's table has evicted to the wider scopes. */
static void widen(struct jsm *m, struct jsm_host_row evicted)
{
    for (size_t i = JSM_HOST_IN_NAMESPACE; i < JSM_HOST_SCOPES && evicted.key.host != 0; i++) {
        const struct jsm_host_row from = evicted;
        const struct jsm_host_key key = {
            .host = from.key.host, .ns_name = i == JSM_HOST_IN_NAMESPACE ? from.key.ns_name : 0};
        struct jsm_host_row *to =
            find_or_add(m, &m->hosts->of[i], key, cb_span(from.name, from.name_len), &evicted);
        for (uint32_t n = live_slices(&from, to->last_slice); n-- > 0;) {
            uint32_t slice = from.last_slice - n;
            add_to(to, slice, from.slices[slice % JSM_HOST_SLICES]);
        }
    }
}

static struct jsm_host_row *start_slice(struct jsm_conn *worker, const struct jsm_tube *t)
{
    struct cb_span name =
        cb_peer_host_or_ip(cb_peer_address(worker->peer), cb_peer_host(worker->peer));
    const struct jsm_host_key key = {.host = hash_of(name) | 1,
                                     .ns_name = hash_of(cb_namespace_of(jsm_tube_name(t))),
                                     .tube = hash_of(jsm_tube_name(t))};
    worker->host_hash = key.host;
    struct jsm_host_row evicted;
    struct jsm_host_row *row =
        find_or_add(t->machine, &t->machine->hosts->of[JSM_HOST_IN_TUBE], key, name, &evicted);
    if (evicted.key.host != 0) {
        widen(t->machine, evicted);
    }
    return row;
}

void jsm_hosts_count(struct jsm_conn *worker,
                     const struct jsm_tube *t,
                     struct jsm_host_slice counts)
{
    const struct jsm_host_key key = {.host = worker->host_hash, .tube = hash_of(jsm_tube_name(t))};
    struct jsm_host_row *row =
        cb_map_get(&t->machine->hosts->of[JSM_HOST_IN_TUBE].by_key, map_key(key));
    if (row == NULL || row->last_slice != slice_at(t->machine->now_ns)) {
        row = start_slice(worker, t);
    }
    add_to(row, row->last_slice, counts);
}

/* ---- reading ---- */

static struct jsm_host_view view_of(const struct jsm_host_row *row, uint32_t now)
{
    struct jsm_host_view v = {.name = cb_span(row->name, row->name_len)};
    for (uint32_t n = live_slices(row, now); n-- > 0;) {
        uint32_t slice = row->last_slice - n;
        const struct jsm_host_slice *s = &row->slices[slice % JSM_HOST_SLICES];
        v.runs += s->runs;
        v.failures += s->failures;
        if (now - slice < MINUTE_SLICES) {
            v.minute_runs += s->runs;
            v.minute_failures += s->failures;
        }
    }
    return v;
}

bool jsm_list_hosts(const struct jsm *m, const struct jsm_host_listing *l)
{
    uint32_t now = slice_at(m->now_ns + l->elapsed_ns);
    enum jsm_host_scope widest = l->ns_name.len > 0 ? JSM_HOST_IN_NAMESPACE : JSM_HOST_ANYWHERE;
    widest = l->tube.len > 0 ? JSM_HOST_IN_TUBE : widest;
    const struct jsm_host_key wanted = {.ns_name = hash_of(l->ns_name), .tube = hash_of(l->tube)};
    for (size_t i = 0; i <= widest; i++) {
        CB_LIST_FOREACH(it, &m->hosts->of[i].rows)
        {
            const struct jsm_host_row *row = CB_CONTAINER(it, struct jsm_host_row, link);
            if ((l->ns_name.len > 0 && row->key.ns_name != wanted.ns_name) ||
                (l->tube.len > 0 && row->key.tube != wanted.tube)) {
                continue;
            }
            const struct jsm_host_view v = view_of(row, now);
            if (v.runs + v.failures > 0) {
                l->visit(l->data, &v);
            }
        }
    }
    return now >= m->hosts->of[widest].incomplete_until;
}
