/* The invariants of the core. */
#include "support/jsm_check.h"

#include "node/jsm/index/idset.h"
#include "node/jsm/seam/seam.h"
#include "support/jsm_check_internal.h"

/* What the connections and jobs add up to. */
struct totals {
    struct tube_totals {
        uint64_t n_using, n_watching, n_waiting;
        bool has_waiter; /* one that may get a job */
    } * tubes;
    struct cb_map body_refs;
    uint64_t n_state[CB_STATE_BURIED + 1], n_urgent, n_jobs, body_bytes;
    uint64_t n_conns, n_producers, n_workers, n_waiting, n_watches, n_sessions, n_detached;
    uint64_t n_held, n_bulk_kicks, n_bulk_requeues, n_unmatched, n_by_use[JSM_USE_NONE + 1];
    uint64_t resident_bytes, small_bytes, n_evicted, n_listed;
};

/* ---- containers ---- */

static struct cb_account *account_of(struct check *c, const struct cb_account *a)
{
    const struct jsm_accounts *all = &c->m->memory;
    CHECK(c, a >= &all->jobs && a <= &all->gates);
    return c->failure == NULL ? &c->memory.jobs + (a - &all->jobs) : &c->memory.jobs;
}

void check_heap(struct check *c, const struct cb_heap *h)
{
    check_block(account_of(c, h->account), h->cap * sizeof(*h->nodes));
    for (uint32_t i = 0; i < h->len; i++) {
        CHECK(c, h->nodes[i]->pos == i && (i == 0 || !h->less(h->nodes[i], h->nodes[(i - 1) / 2])));
    }
}

void check_map(struct check *c, const struct cb_map *map)
{
    check_block(account_of(c, map->account), map->cap * sizeof(*map->slots));
    check_block(account_of(c, map->account),
                map->old != NULL ? map->old_cap * sizeof(*map->slots) : 0);
}

void check_map_values(struct check *c,
                      const struct cb_map *map,
                      void (*visit)(struct check *c, const void *value))
{
    size_t n_slots = map->cap + (map->old != NULL ? map->old_cap : 0);
    for (size_t i = 0; i < n_slots; i++) {
        const struct cb_map_slot *s = i < map->cap ? &map->slots[i] : &map->old[i - map->cap];
        if (s->value != NULL && cb_map_get(map, s->key) == s->value) {
            visit(c, s->value);
        }
    }
}

static void check_pool(struct check *c, const struct cb_pool *p, uint64_t n_objects)
{
    CHECK(c, p->n_objects == n_objects);
    c->memory.jobs.bytes += p->n_blocks * cb_account_cost(64 * CB_KIB);
}

void check_timer(struct check *c, const struct jsm_timer *t)
{
    const struct cb_heap *heap = t->kind == JSM_DUE_DELAY ? &c->m->delays : &c->m->due;
    heap = t->kind == JSM_DUE_TTR ? &c->m->ttrs : heap;
    CHECK(c, (t->at_ns != JSM_NEVER) == check_heap_has(heap, &t->node));
    c->n_timers += t->at_ns != JSM_NEVER;
}

void check_stored(struct check *c, const struct jsm_stored *s, bool is_required)
{
    if (s->dirty_pos != JSM_CLEAN) {
        CHECK(c, s->dirty_pos < c->m->n_dirty && c->m->dirty[s->dirty_pos] == s);
        c->n_dirty++;
        return;
    }
    CHECK(c, s->in_store || !is_required);
    if (s->in_store && c->scope == JSM_CHECK_ALL) {
        uint8_t key[JSM_KEY_SIZE];
        jsm_key_of_stored(s, key);
        cb_buf_clear(&c->value);
        jsm_record_types[s->kind]->encode(s, &c->value);
        bool was_marked =
            s->hash == jsm_record_hash(cb_span(key, sizeof(key)), cb_buf_span(&c->value));
        CHECK(c, was_marked);
    }
}

/* `kick` is NULL for a row of the tube itself. */
static void check_row(struct check *c,
                      const struct jsm_row *r,
                      enum cb_state state,
                      const struct jsm_bulk_kick *kick)
{
    const struct jsm_job *last = NULL;
    uint64_t len = 0;
    check_block(&c->memory.jobs, r->cap * sizeof(*r->places));
    for (uint32_t i = 0; i < r->n; i++) {
        const struct jsm_chunk *chunk = r->places[r->first + i].chunk;
        unsigned n_urgent = 0;
        check_block(&c->memory.jobs, sizeof(*chunk));
        CHECK(c, kick == NULL || check_heap_has(&kick->tube->batches, &chunk->batch.node));
        for (unsigned k = 0; k < chunk->n; k++, len++) {
            const struct jsm_job *j = chunk->jobs[k];
            CHECK(c, j->stored_state == state && jsm_bulk_kick_of(j) == kick);
            CHECK(c, last == NULL || jsm_key_less(jsm_key_of(last), jsm_key_of(j)));
            CHECK(c,
                  chunk->batch.best == NULL || !jsm_ready_less(&j->node, &chunk->batch.best->node));
            n_urgent += jsm_job_is_urgent(j);
            last = j;
        }
        CHECK(c, chunk->n > 0 && chunk->n_urgent == n_urgent);
    }
    CHECK(c, len == r->len);
}

/* ---- bodies ---- */

static void add_body_ref(struct check *c, struct totals *all, const struct jsm_body *b)
{
    uintptr_t refs = (uintptr_t)cb_map_remove(&all->body_refs, (uintptr_t)b) + 1;
    if (refs < b->refs) { /* it stays in the map until its last reference is found */
        cb_map_put(&all->body_refs, (uintptr_t)b, (void *)refs);
        return;
    }
    CHECK(c, b->refs > 0 && !b->is_counted && (b->in_store || !(b->is_evicted || b->is_listed)));
    all->n_evicted += b->is_evicted;
    all->n_listed += b->is_listed;
    if (!b->is_evicted) {
        check_block(&c->memory.jobs, sizeof(*b) + b->len);
        all->resident_bytes += b->len;
        all->small_bytes += b->len < JSM_BODY_EVICT_MIN ? b->len : 0;
    }
}

/* ---- sessions and connections ---- */

static void
check_bulk_requeue(struct check *c, struct totals *all, const struct jsm_bulk_requeue *r)
{
    if (r == NULL) {
        return;
    }
    bool is_finishing = r->phase == JSM_BULK_FINISHING;
    CHECK(c, check_heap_has(is_finishing ? &c->m->finishing_requeues : &c->m->bulk_requeues,
                            &r->node));
    all->n_bulk_requeues++;
    check_block(&c->memory.jobs, sizeof(*r));
    check_heap(c, &r->parts);
    check_map(c, &r->part_by_tube);
    for (uint32_t i = 0; i < r->parts.len; i++) {
        const struct jsm_bulk_part *p = CB_CONTAINER(r->parts.nodes[i], struct jsm_bulk_part, node);
        check_block(&c->memory.jobs, sizeof(*p));
        check_heap(c, &p->jobs);
        all->n_held += p->jobs.len;
        CHECK(c, p->jobs.len > 0 && cb_map_get(&r->part_by_tube, p->tube->id) == p);
        CHECK(c, check_heap_has(&p->tube->batches, &p->batch.node) ==
                     (r->phase != JSM_BULK_PREPARING));
    }
}

static void check_watches(struct check *c, struct totals *all, const struct jsm_conn *conn)
{
    uint32_t bytes = 0;
    for (uint32_t i = 0; i < conn->n_watches; i++) {
        const struct jsm_watch *w = conn->watches[i];
        struct tube_totals *t = &all->tubes[w->tube->place];
        CHECK(c, w->conn == conn && w->place == i && jsm_conn_find_watch(conn, w->tube) == w);
        CHECK(c, check_heap_has(&w->tube->waiters, &w->node) == conn->wait.active);
        check_block(&c->memory.connections, sizeof(*w));
        bytes += (uint32_t)cb_varint_size(w->tube->id);
        t->n_watching++;
        t->n_waiting += conn->wait.active;
        t->has_waiter |= conn->wait.active && jsm_session_gets_jobs(conn->session);
    }
    CHECK(c, bytes == conn->watch_bytes && (conn->n_watches == 0) == conn->is_retired);
    check_block(&c->memory.connections, conn->watches_cap * sizeof(*conn->watches));
    check_map(c, &conn->watch_by_tube);
    all->n_watches += conn->n_watches;
}

static void check_conn(struct check *c, struct totals *all, const struct jsm_conn *conn)
{
    CHECK(c, jsm_conn_get(conn->session, conn->number) == conn);
    CHECK(c, (conn->used == NULL) == conn->is_retired);
    check_block(&c->memory.connections, sizeof(*conn));
    check_block(&c->memory.connections, conn->peer != NULL ? strlen(conn->peer) + 1 : 0);
    check_stored(c, &conn->stored, true);
    check_watches(c, all, conn);
    check_heap(c, &conn->held);
    check_timer(c, &conn->timer);
    check_bulk_requeue(c, all, conn->bulk_requeue);
    if (conn->held.len > 0 && jsm_bulk_requeue_of(conn) == NULL && !conn->session->is_suspended) {
        /* A reserve that arrived while the TTR was extended ends first. */
        bool ends_wait = conn->wait.active && conn->timer.at_ns <= c->m->now_ns + JSM_MARGIN_NS;
        CHECK(c,
              ends_wait || conn->timer.at_ns <= jsm_job_of(cb_heap_top(&conn->held))->deadline_ns);
    }
    all->n_held += conn->held.len;
    all->n_waiting += conn->wait.active;
    if (conn->used != NULL) {
        all->tubes[conn->used->place].n_using++;
        all->n_conns++;
        all->n_producers += conn->is_producer;
        all->n_workers += conn->is_worker;
    }
}

static void check_session(struct check *c, struct totals *all, const struct jsm_session *s)
{
    uint64_t n_conns = 0, n_retired = 0, n_held = 0, bytes = 0;
    CB_LIST_FOREACH(it, &s->conns)
    {
        const struct jsm_conn *conn = CB_CONTAINER(it, struct jsm_conn, link);
        check_conn(c, all, conn);
        n_conns += !conn->is_retired;
        n_held += conn->held.len;
    }
    CB_LIST_FOREACH(it, &s->retired_conns)
    {
        check_conn(c, all, CB_CONTAINER(it, struct jsm_conn, link));
        n_retired += CB_CONTAINER(it, struct jsm_conn, link)->is_retired;
    }
    for (uint64_t n = s->acked_result; n < s->last_result; n++) {
        const struct jsm_pending_result *r = jsm_session_pending(s, n + 1);
        check_block(&c->memory.jobs, sizeof(*r));
        CHECK(c, (r->body != NULL) == (r->outcome == JSM_RESERVED));
        if (r->body != NULL) {
            add_body_ref(c, all, r->body);
            bytes += r->body->len;
        }
    }
    CHECK(c, n_conns == s->n_conns && n_conns + n_retired == s->conn_by_number.len);
    CHECK(c, bytes == s->result_bytes && (s->has_ended || n_held == s->n_held));
    CHECK(c, s->has_ended == (s->bulk_requeue != NULL));
    CHECK(c, s->has_ended == (jsm_session_get(c->m, s->id) != s));
    check_block(&c->memory.jobs, sizeof(*s));
    check_block(&c->memory.jobs, s->results_cap * sizeof(*s->results));
    check_map(c, &s->conn_by_number);
    check_stored(c, &s->stored, true);
    check_bulk_requeue(c, all, s->bulk_requeue);
    all->n_sessions += !s->has_ended;
    all->n_detached += !s->has_ended && s->is_detached;
}

/* ---- tubes and jobs ---- */

const struct jsm_job *check_next_job(const struct jsm_tube *t, const struct jsm_job *j)
{
    const struct jsm_catalog *catalog = &t->catalog;
    const struct jsm_block *b =
        j != NULL ? j->block : jsm_catalog_block(catalog, catalog->blocks.next);
    for (unsigned slot = j != NULL ? j->slot + 1u : 0; b != NULL; slot = 0) {
        for (; slot < b->n_used; slot++) {
            if (b->jobs[slot] != NULL) {
                return b->jobs[slot];
            }
        }
        b = jsm_catalog_block(catalog, b->link.next);
    }
    return NULL;
}

static void check_job(struct check *c, struct totals *all, const struct jsm_job *j)
{
    bool is_reserved = j->stored_state == CB_STATE_RESERVED;
    CHECK(c, j->stored_state >= CB_STATE_READY && j->stored_state <= CB_STATE_BURIED);
    CHECK(c, jsm_job_get(c->m, j->id) == j && j->id < c->m->next_job_id);
    CHECK(c, j->seq < c->m->next_seq && j->ttr > 0 && (j->holder != NULL) == is_reserved);
    CHECK(c, j->block->jobs[j->slot] == j && j->block->first_id <= j->id);
    for (unsigned state = CB_STATE_READY; state <= CB_STATE_BURIED; state++) {
        CHECK(c, (j->block->in_state[state - 1] >> j->slot & 1) == (state == j->stored_state));
    }
    if (j->stored_state == CB_STATE_READY) {
        CHECK(c, check_heap_has(jsm_ask_ready_heap(j), &j->node));
    } else if (j->holder != NULL && !check_heap_has(&j->holder->held, &j->node)) {
        const struct jsm_bulk_requeue *r = jsm_bulk_requeue_of(j->holder);
        const struct jsm_bulk_part *p =
            r != NULL ? cb_map_get(&r->part_by_tube, j->tube->id) : NULL;
        CHECK(c, p != NULL && check_heap_has(&p->jobs, &j->node));
    }
    all->n_held -= is_reserved;
    check_stored(c, &j->stored, true);
    add_body_ref(c, all, j->body);
}

static void check_jobs_of(struct check *c, struct totals *all, const struct jsm_tube *t)
{
    uint64_t n[CB_STATE_BURIED + 1] = {0};
    uint64_t n_urgent = 0, n_deferred = 0, bytes = 0, last_id = 0;
    for (const struct jsm_job *j = check_next_job(t, NULL); j != NULL; j = check_next_job(t, j)) {
        check_job(c, all, j);
        CHECK(c, j->tube == t && j->id > last_id && j->id <= t->catalog.last_id);
        last_id = j->id;
        n[jsm_job_state(j)]++;
        all->n_state[jsm_job_state(j)]++;
        all->n_jobs++;
        n_urgent += jsm_job_state(j) == CB_STATE_READY && jsm_job_is_urgent(j);
        n_deferred += jsm_job_is_deferred(j);
        bytes += j->body->len;
    }
    CB_LIST_FOREACH(it, &t->catalog.blocks)
    {
        const struct jsm_block *b = jsm_catalog_block(&t->catalog, it);
        CHECK(c, b->n_jobs > 0 && jsm_catalog_seek(&t->catalog, b->first_id) == b);
        check_block(&c->memory.jobs, sizeof(*b));
    }
    CHECK(c, n[CB_STATE_READY] == t->n_ready && n[CB_STATE_RESERVED] == t->n_reserved);
    CHECK(c, n[CB_STATE_DELAYED] == t->delayed.len && n[CB_STATE_BURIED] == t->buried.len);
    CHECK(c, n_urgent == t->n_urgent && n_deferred == t->n_deferred && bytes == t->body_bytes);
    all->n_urgent += n_urgent;
    all->body_bytes += bytes;
}

static void check_tube(struct check *c, struct totals *all, const struct jsm_tube *t)
{
    const struct tube_totals *seen = &all->tubes[t->place];
    const struct jsm_job *soonest = jsm_row_first(&t->delayed);
    bool is_unmatched = check_heap_has(&c->m->unmatched, &t->unmatched);
    uint32_t n_kicks = 0;
    CHECK(c, jsm_tube_find(c->m, jsm_tube_name(t)) == t);
    CHECK(c, cb_map_get(&c->m->tubes_by_id, t->id) == t && t->id < c->m->next_tube_id);
    CHECK(c, seen->n_using == t->n_using && seen->n_watching == t->n_watching);
    CHECK(c, seen->n_waiting == t->waiters.len);
    CHECK(c, (t->use == JSM_USE_CLIENTS) == (t->n_using + t->n_watching > 0));
    CHECK(c, t->use <= JSM_USE_JOBS || jsm_tube_n_jobs(t) == 0);
    CHECK(c, t->delay_timer.at_ns == (soonest != NULL ? soonest->deadline_ns : JSM_NEVER));
    CHECK(c, t->pause_timer.at_ns == (t->pause > 0 ? t->pause_until_ns : JSM_NEVER));
    check_jobs_of(c, all, t);
    check_row(c, &t->delayed, CB_STATE_DELAYED, NULL);
    check_row(c, &t->buried, CB_STATE_BURIED, NULL);
    CB_LIST_FOREACH(it, &t->bulk_kicks)
    {
        const struct jsm_bulk_kick *kick = CB_CONTAINER(it, struct jsm_bulk_kick, link);
        CHECK(c, kick->row.len > 0 && check_heap_has(&c->m->bulk_kicks, &kick->node));
        check_block(&c->memory.jobs, sizeof(*kick));
        check_row(c, &kick->row, kick->from, kick);
        n_kicks++;
    }
    CHECK(c, n_kicks == t->n_bulk_kicks);
    check_heap(c, &t->ready);
    check_heap(c, &t->batches);
    check_heap(c, &t->waiters);
    check_timer(c, &t->pause_timer);
    check_timer(c, &t->delay_timer);
    check_stored(c, &t->stored, true);
    check_block(&c->memory.tubes, sizeof(*t) + t->name_len);
    if (c->scope == JSM_CHECK_ALL) {
        bool is_starving = seen->has_waiter && jsm_tube_is_open(t) && jsm_ask_next_job(t) != NULL;
        CHECK(c, !is_starving || is_unmatched);
        /* If pause-tube replaces a restored pause, the empty tube ends with the new pause. */
        CHECK(c, t->use != JSM_USE_NONE || t->pause > 0);
    }
    all->n_bulk_kicks += n_kicks;
    all->n_unmatched += is_unmatched;
    all->n_by_use[t->use]++;
}

/* ---- the machine ---- */

static void check_totals(struct check *c, const struct totals *all)
{
    const struct jsm *m = c->m;
    CHECK(c, memcmp(all->n_state, m->n_state, sizeof(m->n_state)) == 0);
    CHECK(c, all->n_urgent == m->n_urgent && all->n_jobs == m->jobs.len && all->n_held == 0);
    CHECK(c, all->body_bytes == m->body_bytes && all->body_refs.len == 0);
    CHECK(c, all->resident_bytes == m->resident_bytes && all->small_bytes == m->small_bytes);
    CHECK(c, all->n_evicted == m->n_evicted && all->n_listed == m->n_listed);
    CHECK(c, all->n_conns == m->n_conns && all->n_watches == m->n_watches);
    CHECK(c, all->n_producers == m->n_producers && all->n_workers == m->n_workers);
    CHECK(c, all->n_waiting == m->n_waiting && all->n_detached == m->n_detached);
    CHECK(c, all->n_sessions == m->n_sessions && all->n_sessions == m->sessions_by_id.len);
    CHECK(c, all->n_bulk_kicks == m->bulk_kicks.len && all->n_unmatched == m->unmatched.len);
    CHECK(c, all->n_bulk_requeues == m->bulk_requeues.len + m->finishing_requeues.len);
    CHECK(c, m->tubes_by_id.len == m->n_tubes);
    for (unsigned use = 0; use <= JSM_USE_NONE; use++) {
        CHECK(c, all->n_by_use[use] == m->n_tubes_by_use[use]);
    }
}

static void check_tables(struct check *c)
{
    const struct jsm *m = c->m;
    const struct cb_heap *heaps[] = {&m->due,
                                     &m->ttrs,
                                     &m->delays,
                                     &m->unmatched,
                                     &m->bulk_kicks,
                                     &m->bulk_requeues,
                                     &m->finishing_requeues};
    const struct cb_map *maps[] = {&m->jobs,           &m->tubes_by_name,  &m->tubes_by_id,
                                   &m->sessions_by_id, &m->loading_bodies, &m->job_ids};
    for (size_t i = 0; i < sizeof(heaps) / sizeof(heaps[0]); i++) {
        check_heap(c, heaps[i]);
    }
    for (size_t i = 0; i < sizeof(maps) / sizeof(maps[0]); i++) {
        check_map(c, maps[i]);
    }
    uint64_t n_ids = 0;
    for (uint64_t id = 0; (id = jsm_idset_seek(&m->job_ids, id + 1, false)) != 0; n_ids++) {
        CHECK(c, jsm_job_get(m, id) != NULL);
    }
    CHECK(c, n_ids == m->jobs.len);
    check_pool(c, &m->job_pool, m->jobs.len);
    check_pool(c, &m->evicted_pool, m->n_evicted);
    check_block(&c->memory.tubes, m->tubes_cap * sizeof(*m->tubes));
    check_block(&c->memory.jobs, m->touched_cap * sizeof(*m->touched));
    check_block(&c->memory.jobs, m->dirty_cap * sizeof(*m->dirty));
    check_stored(c, &m->stored, m->index > 0);
}

const char *jsm_check(const struct jsm *m, enum jsm_check_scope scope)
{
    struct check c = {.m = m, .scope = scope};
    struct totals all = {.tubes = cb_calloc(m->n_tubes + 1, sizeof(*all.tubes))};
    const struct cb_list *sessions[] = {&m->sessions, &m->ended};
    for (size_t i = 0; i < 2; i++) {
        CB_LIST_FOREACH(it, sessions[i])
        {
            check_session(&c, &all, CB_CONTAINER(it, struct jsm_session, link));
        }
    }
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        CHECK(&c, m->tubes[i]->place == i);
        check_tube(&c, &all, m->tubes[i]);
    }
    check_totals(&c, &all);
    check_tables(&c);
    check_features(&c);
    CHECK(&c, c.n_timers == m->due.len + m->ttrs.len + m->delays.len && c.n_dirty == m->n_dirty);
    CHECK(&c, c.memory.jobs.bytes == m->memory.jobs.bytes);
    CHECK(&c, c.memory.tubes.bytes == m->memory.tubes.bytes);
    CHECK(&c, c.memory.connections.bytes == m->memory.connections.bytes);
    CHECK(&c, c.memory.windows.bytes == m->memory.windows.bytes);
    CHECK(&c, c.memory.rates.bytes == m->memory.rates.bytes);
    CHECK(&c, c.memory.gates.bytes == m->memory.gates.bytes);
    cb_map_fini(&all.body_refs);
    cb_free(all.tubes);
    cb_buf_fini(&c.value);
    return c.failure;
}

void jsm_check_or_die(const struct jsm *m, enum jsm_check_scope scope)
{
    const char *failure = jsm_check(m, scope);
    if (failure != NULL) {
        cb_assert_failed(failure, __FILE__, __LINE__, __func__);
    }
}
