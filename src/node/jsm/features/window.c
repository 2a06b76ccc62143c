/* What dedup-window and resend-window share: the table of remembered puts, its limit, and the
 * events that make it forget. */
#include "node/jsm/features/window.h"

#include "common/base/cb_tube_name.h"
#include "node/jsm/features/namespace.h"
#include "node/jsm/features/policy.h"

/* A busy cluster purges with the entries that it writes anyway. */
#define PURGE_DELAY_NS (10 * CB_NS_PER_S)

/* ---- windows ---- */

static struct jsm_window *window_of(const struct cb_heap_node *n)
{
    return n != NULL ? CB_CONTAINER(n, struct jsm_window, node) : NULL;
}

/* The first one loses a put when the table is full. */
static bool loses_before(const struct jsm_window *x, const struct jsm_window *y)
{
    if (x->is_closed != y->is_closed) {
        return x->is_closed;
    }
    return x->n_puts != y->n_puts ? x->n_puts > y->n_puts : x->id < y->id;
}

static bool window_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return loses_before(window_of(a), window_of(b));
}

static struct cb_span tube_of(const struct jsm_window *w)
{
    return cb_span(w->tube, w->tube_len);
}

/* ---- the windows of each namespace ---- */

static struct jsm_window *window_in_share(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, struct jsm_window, share_node);
}

static bool window_in_share_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    return loses_before(window_in_share(a), window_in_share(b));
}

static const struct jsm_namespace *share_of(const struct cb_heap_node *n)
{
    return CB_CONTAINER(n, const struct jsm_namespace, window_node);
}

static bool share_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_namespace *x = share_of(a);
    const struct jsm_namespace *y = share_of(b);
    return x->n_remembered != y->n_remembered ? x->n_remembered > y->n_remembered
                                              : jsm_namespace_precedes(x, y);
}

static void join_share(struct jsm *m, struct jsm_window *w, struct jsm_namespace *share)
{
    if (share->windows_by_size.len == 0) {
        cb_heap_init(&share->windows_by_size, window_in_share_less, &m->memory.windows);
        cb_heap_node_init(&share->window_node);
        cb_heap_insert(&m->windows->by_namespace, &share->window_node);
    }
    w->share = share;
    cb_heap_node_init(&w->share_node);
    cb_heap_insert(&share->windows_by_size, &w->share_node);
    share->n_remembered += w->n_puts;
    cb_heap_update(&m->windows->by_namespace, &share->window_node);
}

static void leave_share(struct jsm *m, struct jsm_window *w)
{
    struct jsm_namespace *share = w->share;
    cb_heap_remove(&share->windows_by_size, &w->share_node);
    share->n_remembered -= w->n_puts;
    cb_heap_update(&m->windows->by_namespace, &share->window_node);
    if (share->windows_by_size.len == 0) {
        cb_heap_fini(&share->windows_by_size);
        cb_heap_remove(&m->windows->by_namespace, &share->window_node);
    }
}

/* Adds to the window's puts, and puts it in its place in all heaps. */
static void resize(struct jsm *m, struct jsm_window *w, int by)
{
    w->n_puts += (uint32_t)by;
    w->share->n_remembered += (uint64_t)by;
    cb_heap_update(&m->windows->by_size, &w->node);
    cb_heap_update(&w->share->windows_by_size, &w->share_node);
    cb_heap_update(&m->windows->by_namespace, &w->share->window_node);
}

void jsm_windows_regroup(struct jsm *m)
{
    CB_LIST_FOREACH(it, &m->windows->all)
    {
        struct jsm_window *w = CB_CONTAINER(it, struct jsm_window, link);
        struct jsm_namespace *share = jsm_namespace_for(m, tube_of(w));
        if (share != w->share) {
            leave_share(m, w);
            join_share(m, w, share);
        }
    }
}

/* ---- opening and closing a window ---- */

/* The two keys remember puts of different types, so they must never share a slot of a map. */
static uint64_t slot_of(uint64_t value, unsigned key)
{
    return value << 1 | (key == CB_POLICY_RESEND_WINDOW);
}

/* Tubes whose hashes collide share a window, which can only make it forget early. */
static uint64_t name_slot(struct cb_span tube, unsigned key)
{
    return slot_of(cb_hash(tube.ptr, tube.len), key);
}

static struct jsm_window *
create_window(struct jsm *m, uint64_t id, struct cb_span tube, unsigned key, bool is_closed)
{
    struct jsm_window *w = cb_account_malloc(&m->memory.windows, sizeof(*w) + tube.len);
    *w = (struct jsm_window){
        .id = id, .key = (uint8_t)key, .is_closed = is_closed, .tube_len = (uint8_t)tube.len};
    memcpy(w->tube, tube.ptr, tube.len);
    jsm_stored_init(&w->stored, JSM_RECORD_WINDOW);
    cb_list_init(&w->puts);
    cb_list_push_back(&m->windows->all, &w->link);
    cb_heap_node_init(&w->node);
    cb_heap_insert(&m->windows->by_size, &w->node);
    join_share(m, w, jsm_namespace_for(m, tube));
    if (!is_closed) {
        cb_map_put(&m->windows->open_by_name, name_slot(tube, key), w);
    }
    return w;
}

static struct jsm_window *find_window(const struct jsm *m, struct cb_span tube, unsigned key)
{
    return cb_map_get(&m->windows->open_by_name, name_slot(tube, key));
}

/* This window has no record while it is open, because older feature levels have none. */
static struct jsm_window *old_window(struct jsm *m)
{
    struct jsm_window *w = find_window(m, cb_span_str(""), CB_POLICY_DEDUP_WINDOW);
    return w != NULL ? w : create_window(m, 0, cb_span_str(""), CB_POLICY_DEDUP_WINDOW, false);
}

static struct jsm_window *window_for(const struct jsm_tube *t, enum cb_policy_key key)
{
    struct jsm *m = t->machine;
    struct cb_span name = jsm_tube_name(t);
    struct jsm_window *w =
        !jsm_has(m, JSM_RULE_WINDOW_PER_TUBE) ? old_window(m) : find_window(m, name, key);
    if (w == NULL) {
        w = create_window(m, m->next_seq++, name, key, false);
        jsm_mark(m, &w->stored);
    }
    return w;
}

static void close_window(struct jsm *m, struct jsm_window *w)
{
    (void)cb_map_remove(&m->windows->open_by_name, name_slot(tube_of(w), w->key));
    w->is_closed = true;
    resize(m, w, 0);
    jsm_mark(m, &w->stored);
}

static void destroy_window(struct jsm *m, struct jsm_window *w)
{
    if (!w->is_closed) {
        (void)cb_map_remove(&m->windows->open_by_name, name_slot(tube_of(w), w->key));
    }
    jsm_record_delete(m, &w->stored);
    cb_heap_remove(&m->windows->by_size, &w->node);
    leave_share(m, w);
    cb_list_remove(&w->link);
    cb_account_free(&m->memory.windows, w, sizeof(*w) + w->tube_len);
}

static const struct cb_policy_value *
value_for(const struct cb_policies *set, struct cb_span name, unsigned key)
{
    return cb_policy_get(cb_policies_match(set, name), (enum cb_policy_key)key);
}

/* Returns true if any tube loses the key. Each tube has the values of some pattern. */
static bool is_removed(const struct cb_policies *from, const struct cb_policies *to, unsigned key)
{
    for (uint32_t i = 0; i < from->n + to->n; i++) {
        struct cb_span pattern = i < from->n ? from->all[i].pattern : to->all[i - from->n].pattern;
        if (value_for(from, pattern, key) != NULL && value_for(to, pattern, key) == NULL) {
            return true;
        }
    }
    return false;
}

void jsm_windows_close(struct jsm *m, const struct cb_policies *from, const struct cb_policies *to)
{
    if (!jsm_has(m, JSM_RULE_CLOSE_WINDOWS) || cb_list_is_empty(&m->windows->all)) {
        return;
    }
    bool loses_dedup = is_removed(from, to, CB_POLICY_DEDUP_WINDOW);
    if (!loses_dedup && !is_removed(from, to, CB_POLICY_RESEND_WINDOW)) {
        return;
    }
    CB_LIST_FOREACH(it, &m->windows->all)
    {
        struct jsm_window *w = CB_CONTAINER(it, struct jsm_window, link);
        if (!w->is_closed &&
            (w->id == 0 ? loses_dedup : value_for(to, tube_of(w), w->key) == NULL)) {
            close_window(m, w);
        }
    }
}

/* ---- remembered puts ---- */

static struct jsm_remembered *put_of(const struct cb_heap_node *n)
{
    return n != NULL ? CB_CONTAINER(n, struct jsm_remembered, node) : NULL;
}

static bool put_less(const struct cb_heap_node *a, const struct cb_heap_node *b)
{
    const struct jsm_remembered *x = put_of(a);
    const struct jsm_remembered *y = put_of(b);
    return x->until_ns != y->until_ns ? x->until_ns < y->until_ns : x->seq < y->seq;
}

static struct jsm_remembered *oldest_of(const struct jsm_window *w)
{
    return CB_CONTAINER(cb_list_first(&w->puts), struct jsm_remembered, link);
}

static struct jsm_remembered *next_of_job(const struct jsm_remembered *r)
{
    return CB_CONTAINER(r->same_job.next, struct jsm_remembered, same_job);
}

static struct jsm_tracked *as_tracked(const struct jsm_remembered *r)
{
    bool is_tracked = r->window->key == CB_POLICY_RESEND_WINDOW;
    return is_tracked ? CB_CONTAINER(r, struct jsm_tracked, put) : NULL;
}

static size_t size_of(unsigned key)
{
    return key == CB_POLICY_RESEND_WINDOW ? sizeof(struct jsm_tracked)
                                          : sizeof(struct jsm_remembered);
}

static void append_slow(struct jsm *m, struct jsm_remembered *r, uint64_t seq)
{
    size_t size = r->n_slow * sizeof(*r->slow);
    r->slow = cb_account_realloc(&m->memory.windows, r->slow, size, size + sizeof(*r->slow));
    r->slow[r->n_slow++] = seq;
}

static void add(struct jsm *m, struct jsm_remembered *r, struct jsm_window *w)
{
    struct jsm_windows *all = m->windows;
    struct jsm_remembered *sibling = cb_map_get(&all->by_job, slot_of(r->id, w->key));
    jsm_stored_init(&r->stored, w->id == 0 ? JSM_RECORD_OLD_PUT : JSM_RECORD_PUT);
    r->window = w;
    cb_list_push_back(&w->puts, &r->link);
    resize(m, w, 1);
    cb_heap_node_init(&r->node);
    cb_heap_insert(&all->by_end, &r->node);
    if (sibling != NULL) {
        cb_list_insert_before(&sibling->same_job, &r->same_job);
    } else {
        cb_list_init(&r->same_job);
        cb_map_put(&all->by_job, slot_of(r->id, w->key), r);
    }
    if (w->key == CB_POLICY_DEDUP_WINDOW) {
        cb_map_put(&all->by_body, jsm_digest_slot(r->digest), r);
    }
}

static void leave_job(struct jsm *m, struct jsm_remembered *r)
{
    uint64_t slot = slot_of(r->id, r->window->key);
    if (cb_map_get(&m->windows->by_job, slot) == r) {
        (void)cb_map_remove(&m->windows->by_job, slot);
        if (next_of_job(r) != r) {
            cb_map_put(&m->windows->by_job, slot, next_of_job(r));
        }
    }
    cb_list_remove(&r->same_job);
}

void jsm_remembered_forget(struct jsm *m, struct jsm_remembered *r)
{
    struct jsm_window *w = r->window;
    if (as_tracked(r) != NULL) {
        jsm_tracked_unlink(m, as_tracked(r));
    } else {
        (void)cb_map_remove(&m->windows->by_body, jsm_digest_slot(r->digest));
    }
    jsm_record_delete(m, &r->stored);
    leave_job(m, r);
    cb_heap_remove(&m->windows->by_end, &r->node);
    cb_list_remove(&r->link);
    cb_account_free(&m->memory.windows, r->slow, r->n_slow * sizeof(*r->slow));
    cb_account_free(&m->memory.windows, r, size_of(w->key));
    resize(m, w, -1);
    if (w->n_puts == 0) {
        destroy_window(m, w);
    }
}

bool jsm_remembered_is_valid(const struct jsm *m, const struct jsm_remembered *r)
{
    return m->now_ns < r->until_ns && !r->window->is_closed;
}

void jsm_remembered_evict(struct jsm *m, struct jsm_remembered *r)
{
    const struct jsm_window *w = r->window;
    if (w->id != 0 && jsm_remembered_is_valid(m, r)) {
        const struct cb_policy_value *cause = value_for(&m->policies->set, tube_of(w), w->key);
        if (cause != NULL) {
            jsm_policy_count(m, cause, CB_ACTION_FORGOTTEN);
        }
    }
    jsm_remembered_forget(m, r);
}

/* Of the namespace with the most puts, the tube with the most pays. So neither a busy tube nor many
 * small ones can turn off the window of another. */
static struct jsm_remembered *first_to_evict(const struct jsm *m)
{
    struct jsm_remembered *first_to_end = put_of(cb_heap_top(&m->windows->by_end));
    if (!jsm_has(m, JSM_RULE_EVICT_FROM_LARGEST) || first_to_end->until_ns <= m->now_ns) {
        return first_to_end;
    }
    const struct jsm_window *w = window_of(cb_heap_top(&m->windows->by_size));
    if (!w->is_closed && jsm_has(m, JSM_RULE_EVICT_FROM_NAMESPACE)) {
        const struct jsm_namespace *largest = share_of(cb_heap_top(&m->windows->by_namespace));
        w = window_in_share(cb_heap_top(&largest->windows_by_size));
    }
    return oldest_of(w);
}

struct jsm_remembered *jsm_remember(const struct jsm_tube *t,
                                    enum cb_policy_key key,
                                    const uint8_t digest[CB_SHA256_SIZE],
                                    uint64_t id)
{
    struct jsm *m = t->machine;
    if (jsm_exceeds(m, JSM_LIMIT_REMEMBERED, m->windows->by_end.len + 1)) {
        jsm_remembered_evict(m, first_to_evict(m));
    }
    struct jsm_remembered *r = cb_account_calloc(&m->memory.windows, size_of(key));
    r->seq = m->next_seq++;
    r->id = id;
    r->put_ns = m->now_ns;
    r->until_ns = jsm_time_add(m->now_ns, cb_policy_get(t->policy, key)->n * CB_NS_PER_S);
    memcpy(r->digest, digest, CB_SHA256_SIZE);
    add(m, r, window_for(t, key));
    jsm_mark(m, &r->stored);
    return r;
}

static bool is_slow(const struct jsm_remembered *r, const struct jsm_conn *c)
{
    for (unsigned i = 0; i < r->n_slow; i++) {
        if (r->slow[i] == c->seq) {
            return true;
        }
    }
    return false;
}

struct jsm_slow_workers jsm_remembered_slow(const struct jsm_remembered *r)
{
    struct jsm_slow_workers slow = {.n = r->n_slow};
    for (unsigned i = 0; i < slow.n; i++) {
        slow.seqs[i] = r->slow[i];
    }
    return slow;
}

void jsm_remembered_inherit(struct jsm *m,
                            struct jsm_remembered *r,
                            const struct jsm_slow_workers *slow)
{
    for (unsigned i = 0; i < slow->n; i++) {
        append_slow(m, r, slow->seqs[i]);
    }
}

bool jsm_remembered_absorbs(const struct jsm_remembered *r,
                            const struct jsm_tube *t,
                            const struct jsm_conn *c)
{
    if (!jsm_has(t->machine, JSM_RULE_WINDOW_SPARES_RETRIES)) {
        return true;
    }
    const struct jsm_job *j = jsm_job_get(t->machine, r->id);
    /* A job that failed before this feature level did not make the table forget. */
    if (j != NULL && (j->tube != t || jsm_job_state(j) == CB_STATE_BURIED)) {
        return false;
    }
    /* A worker that puts its own job again is about to delete it. */
    return c == NULL || ((j == NULL || j->holder != c) && !is_slow(r, c));
}

/* ---- events of jobs ---- */

/* Forgets those of the job's puts under one key for which `keeps` returns false. */
static void filter_puts(struct jsm *m,
                        uint64_t id,
                        enum cb_policy_key key,
                        bool (*keeps)(struct jsm_remembered *r, const struct jsm_conn *c),
                        const struct jsm_conn *c)
{
    struct jsm_remembered *r = jsm_has(m, JSM_RULE_WINDOW_FOLLOWS_JOB)
                                   ? cb_map_get(&m->windows->by_job, slot_of(id, key))
                                   : NULL;
    const struct cb_list *last = r != NULL ? r->same_job.prev : NULL;
    while (r != NULL) {
        struct jsm_remembered *next = &r->same_job != last ? next_of_job(r) : NULL;
        if (keeps == NULL || !keeps(r, c)) {
            jsm_remembered_forget(m, r);
        }
        r = next;
    }
}

void jsm_windows_forget_body(struct jsm *m, uint64_t id)
{
    filter_puts(m, id, CB_POLICY_DEDUP_WINDOW, NULL, NULL);
}

void jsm_windows_forget_resends(struct jsm *m, uint64_t id)
{
    filter_puts(m, id, CB_POLICY_RESEND_WINDOW, NULL, NULL);
}

void jsm_windows_forget_job(struct jsm *m, uint64_t id)
{
    jsm_windows_forget_body(m, id);
    jsm_windows_forget_resends(m, id);
}

static bool add_slow(struct jsm_remembered *r, const struct jsm_conn *c)
{
    if (is_slow(r, c)) {
        return true;
    }
    if (r->n_slow == JSM_SLOW_WORKERS_MAX) {
        return false;
    }
    append_slow(c->session->machine, r, c->seq);
    jsm_mark(c->session->machine, &r->stored);
    return true;
}

void jsm_windows_note_taken(const struct jsm_job *j)
{
    filter_puts(j->tube->machine, j->id, CB_POLICY_DEDUP_WINDOW, add_slow, j->holder);
    filter_puts(j->tube->machine, j->id, CB_POLICY_RESEND_WINDOW, add_slow, j->holder);
}

/* ---- the table ---- */

void jsm_windows_init(struct jsm *m)
{
    m->windows = cb_account_calloc(&m->memory.jobs, sizeof(*m->windows));
    struct jsm_windows *all = m->windows;
    struct cb_account *memory = &m->memory.windows;
    cb_list_init(&all->all);
    cb_list_init(&all->standbys);
    cb_list_init(&all->recent);
    cb_list_init(&all->retained);
    cb_map_init_charged(&all->open_by_body, memory);
    cb_map_init_charged(&all->recent_by_body, memory);
    cb_heap_init(&all->by_size, window_less, memory);
    cb_heap_init(&all->by_namespace, share_less, memory);
    cb_heap_init(&all->by_end, put_less, memory);
    cb_map_init_charged(&all->open_by_name, memory);
    cb_map_init_charged(&all->by_job, memory);
    cb_map_init_charged(&all->by_body, memory);
    cb_map_init_charged(&all->candidates, memory);
    cb_map_init_charged(&all->loading, memory);
}

void jsm_windows_fini(struct jsm *m)
{
    struct jsm_windows *all = m->windows;
    jsm_standbys_fini(m);
    while (all->by_end.len > 0) {
        jsm_remembered_forget(m, put_of(all->by_end.nodes[all->by_end.len - 1]));
    }
    jsm_recent_fini(m);
    while (all->by_size.len > 0) { /* only after a load that failed */
        destroy_window(m, window_of(cb_heap_top(&all->by_size)));
    }
    cb_heap_fini(&all->by_size);
    cb_heap_fini(&all->by_namespace);
    cb_heap_fini(&all->by_end);
    cb_map_fini(&all->open_by_name);
    cb_map_fini(&all->by_job);
    cb_map_fini(&all->by_body);
    cb_map_fini(&all->candidates);
    cb_map_fini(&all->open_by_body);
    cb_map_fini(&all->loading);
    cb_account_free(&m->memory.jobs, all, sizeof(*all));
}

static struct jsm_remembered *first_of_closed(const struct jsm *m)
{
    const struct jsm_window *w = window_of(cb_heap_top(&m->windows->by_size));
    return w != NULL && w->is_closed ? oldest_of(w) : NULL;
}

void jsm_windows_purge(struct jsm *m)
{
    jsm_recent_purge(m, m->steps_max);
    for (uint32_t n = 0; n < m->steps_max && m->windows->by_end.len > 0; n++) {
        struct jsm_remembered *r = put_of(cb_heap_top(&m->windows->by_end));
        r = r->until_ns <= m->now_ns ? r : first_of_closed(m);
        if (r == NULL && !jsm_exceeds(m, JSM_LIMIT_REMEMBERED, m->windows->by_end.len)) {
            return;
        }
        jsm_remembered_evict(m, r != NULL ? r : first_to_evict(m));
    }
}

uint64_t jsm_windows_purge_ns(const struct jsm *m)
{
    const struct jsm_remembered *first = put_of(cb_heap_top(&m->windows->by_end));
    if (first_of_closed(m) != NULL) {
        return m->now_ns;
    }
    uint64_t at_ns = cb_min(first != NULL ? first->until_ns : JSM_NEVER, jsm_recent_purge_ns(m));
    return at_ns != JSM_NEVER ? jsm_time_add(at_ns, PURGE_DELAY_NS) : JSM_NEVER;
}

uint64_t jsm_read_resend_count(const struct jsm *m)
{
    return m->windows->by_end.len;
}

/* ---- records ---- */

static struct jsm_record_key window_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_window, stored)->id};
}

static void encode_window(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_window *w = CB_CONTAINER(s, struct jsm_window, stored);
    cb_put_u8(out, w->key);
    cb_put_u8(out, w->is_closed);
    cb_put_bytes(out, tube_of(w));
}

static bool load_window(struct jsm_load *l)
{
    struct jsm *m = l->m;
    uint8_t key = cb_get_u8(&l->r);
    bool is_closed = cb_get_varint_max(&l->r, 1) != 0;
    struct cb_span tube = cb_get_bytes(&l->r, CB_TUBE_NAME_MAX);
    if (!cb_reader_done(&l->r) || l->a >= m->next_seq || l->b != 0 ||
        (key != CB_POLICY_DEDUP_WINDOW && key != CB_POLICY_RESEND_WINDOW) ||
        cb_map_get(&m->windows->loading, l->a) != NULL) {
        return false;
    }
    struct jsm_window *w = find_window(m, tube, key);
    if (l->a == 0 && w != NULL && w->id == 0 && is_closed) {
        close_window(m, w);
    } else if (l->a != 0 && cb_tube_name_is_valid(tube) && (is_closed || w == NULL)) {
        w = create_window(m, l->a, tube, key, is_closed);
        cb_map_put(&m->windows->loading, l->a, w);
    } else {
        return false;
    }
    jsm_record_loaded(l, &w->stored);
    return true;
}

static struct jsm_record_key put_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_remembered, stored)->seq};
}

static void encode_put(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_remembered *r = CB_CONTAINER(s, struct jsm_remembered, stored);
    if (r->window->id != 0) {
        cb_put_varint(out, r->window->id);
    }
    cb_put_varint(out, r->id);
    cb_put_varint(out, r->put_ns);
    cb_put_varint(out, r->until_ns);
    cb_put_bytes(out, cb_span(r->digest, CB_SHA256_SIZE));
    if (as_tracked(r) != NULL) {
        jsm_tracked_encode(as_tracked(r), out);
    }
    for (unsigned i = 0; i < r->n_slow; i++) {
        cb_put_varint(out, r->slow[i]);
    }
}

static bool load_slow(struct jsm_load *l, struct jsm_remembered *r)
{
    while (!l->r.failed && l->r.p != l->r.end && r->n_slow < JSM_SLOW_WORKERS_MAX) {
        append_slow(l->m, r, cb_get_varint_max(&l->r, l->m->next_seq));
    }
    return cb_reader_done(&l->r) && (r->n_slow == 0 || jsm_has(l->m, JSM_RULE_FORMAT_7));
}

static bool load_put_of(struct jsm_load *l, struct jsm_window *w)
{
    struct jsm *m = l->m;
    struct jsm_remembered fields = {.seq = l->a};
    fields.id = cb_get_varint_max(&l->r, m->next_job_id - 1);
    fields.put_ns = cb_get_varint_max(&l->r, m->now_ns);
    fields.until_ns = cb_get_varint_max(&l->r, JSM_NEVER - 1);
    struct cb_span digest = cb_get_bytes(&l->r, CB_SHA256_SIZE);
    if (w == NULL || l->r.failed || fields.id == 0 || digest.len != CB_SHA256_SIZE ||
        l->a >= m->next_seq || l->b != 0 || m->windows->by_end.len == CB_RESENDS_MAX) {
        return false;
    }
    bool is_tracked = w->key == CB_POLICY_RESEND_WINDOW;
    if (!is_tracked && cb_map_get(&m->windows->by_body, jsm_digest_slot(digest.ptr)) != NULL) {
        return false;
    }
    struct jsm_remembered *r = cb_account_calloc(&m->memory.windows, size_of(w->key));
    *r = fields;
    memcpy(r->digest, digest.ptr, CB_SHA256_SIZE);
    add(m, r, w);
    jsm_record_loaded(l, &r->stored);
    return (!is_tracked || jsm_tracked_load(l, as_tracked(r))) && load_slow(l, r);
}

static bool load_put(struct jsm_load *l)
{
    return load_put_of(l, cb_map_get(&l->m->windows->loading, cb_get_varint(&l->r)));
}

static bool load_old_put(struct jsm_load *l)
{
    return load_put_of(l, old_window(l->m));
}

bool jsm_windows_load_done(struct jsm *m)
{
    cb_map_fini(&m->windows->loading);
    CB_LIST_FOREACH(it, &m->windows->all)
    {
        if (CB_CONTAINER(it, struct jsm_window, link)->n_puts == 0) {
            return false;
        }
    }
    return true;
}

const struct jsm_record_type jsm_window_record = {
    .key = window_key, .fixed_size = 96, .encode = encode_window, .load = load_window};
const struct jsm_record_type jsm_put_record = {
    .key = put_key, .fixed_size = 96, .encode = encode_put, .load = load_put};
const struct jsm_record_type jsm_old_put_record = {
    .key = put_key, .fixed_size = 96, .encode = encode_put, .load = load_old_put};
