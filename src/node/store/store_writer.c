/* The writer's thread: see store_lmdb.h. Unless noted, its functions are called with `mu` held and
 * unlock it around I/O, which includes logging. */
#include <signal.h>
#include <string.h>
#include <time.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/store/store_compaction.h"
#include "node/store/store_lmdb_internal.h"

#define RETRY_S 1 /* between tries on a full disk: soon enough for the operator who made room */
#define SECOND_MS UINT64_C(1000)
/* Batches are merged up to these limits. They bound a transaction's memory, and the free disk that
 * it needs: each operation may copy another page. */
#define MERGE_BYTES (8 * CB_MIB)
#define MERGE_OPS 4096
/* The memory of a larger transaction is freed when there has been no other for this long. */
#define TRIM_AFTER_MS (5 * SECOND_MS)

static void must(int rc, const char *what)
{
    if (rc != 0) {
        cb_die("cannot %s: %s: raise the limit on threads or memory", what, strerror(rc));
    }
}

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* can not fail on Linux */
    return (uint64_t)now.tv_sec * SECOND_MS + (uint64_t)now.tv_nsec / CB_NS_PER_MS;
}

/* ---- the room for the database ---- */

static void log_map(const struct lmdb_store *s, const struct store_env_room *room)
{
    cb_log(CB_LOG_WARN, "store.map",
           "dir=%s map_mib=%llu left_mib=%llu err=\"the database cannot get larger than its map; "
           "when the address space of this process is limited (ulimit -v), allow more\"",
           s->dir.path, (unsigned long long)(room->map_size / CB_MIB),
           (unsigned long long)(room->bytes / CB_MIB));
}

static void look_for_room(struct lmdb_store *s)
{
    struct store_env_room room;
    struct store_env *env = store_env_ref(s->env);
    bool was_low = lmdb_is_map_low(s);
    lmdb_unlock(s);
    store_env_room(env, &room);
    lmdb_lock(s);
    s->must_look = env != s->env || room.map_size == 0; /* swapped meanwhile, or unreadable */
    s->look_ms = now_ms() + SECOND_MS / 2;
    if (!s->must_look) {
        s->room = room;
    }
    bool is_low = lmdb_is_map_low(s);
    lmdb_unlock(s);
    store_env_unref(env);
    if (is_low && !was_low) {
        log_map(s, &room);
    }
    lmdb_lock(s);
}

/* Puts are refused in time only if whoever decides that, once a second, hears of the room before it
 * is gone, however fast they come. So there is one commit a second when little is left. */
static void look_after_commit(struct lmdb_store *s)
{
    if (s->room.bytes < 4 * lmdb_map_reserve(s)) {
        look_for_room(s);
    }
    if (lmdb_is_map_low(s)) {
        s->next_commit_ms = now_ms() + SECOND_MS + 1;
    }
}

static void trim(struct lmdb_store *s)
{
    lmdb_unlock(s);
    (void)pthread_mutex_lock(&s->swap_mu);
    bool is_trimmed = store_env_trim(s->env);
    (void)pthread_mutex_unlock(&s->swap_mu);
    if (is_trimmed) {
        cb_mem_give_back();
    }
    s->trim_ms = is_trimmed ? 0 : now_ms() + SECOND_MS;
    lmdb_lock(s);
}

/* ---- compaction ---- */

/* `failure` is NULL if it has finished. */
static void end_compaction(struct lmdb_store *s, const char *failure)
{
    unsigned long long file_mib = s->room.file_bytes / CB_MIB;
    lmdb_unlock(s);
    if (s->compaction != NULL) {
        store_compaction_destroy(s->compaction);
        s->compaction = NULL;
        s->trim_ms = now_ms() + TRIM_AFTER_MS;
    }
    if (failure != NULL) {
        cb_log(CB_LOG_WARN, "store.uncompacted", "dir=%s err=\"%s\"", s->dir.path, failure);
    } else {
        cb_log(CB_LOG_INFO, "store.compacted", "dir=%s file_mib=%llu", s->dir.path, file_mib);
    }
    lmdb_lock(s);
    s->compact = failure != NULL ? COMPACT_FAILED : COMPACT_FINISHED;
    (void)pthread_cond_signal(&s->clean);
}

/* Without `mu`. STORE_MORE until the copy has replaced the database. */
static enum store_result advance_compaction(struct lmdb_store *s, struct store_error *err)
{
    if (s->compaction == NULL) {
        enum store_result result =
            store_compaction_create(&s->dir, s->env, s->map_size, &s->compaction, err);
        return result == STORE_OK ? STORE_MORE : result;
    }
    enum store_result result = store_compaction_step(s->compaction, err);
    if (result != STORE_OK) {
        return result;
    }
    struct store_env *copy = NULL;
    (void)pthread_mutex_lock(&s->swap_mu);
    result = store_compaction_finish(s->compaction, &copy, err);
    result = result == STORE_OK ? lmdb_replace_env(s, copy, STORE_DB_COMPACT, err) : result;
    (void)pthread_mutex_unlock(&s->swap_mu);
    if (result != STORE_OK && copy != NULL) {
        store_env_unref(copy);
    }
    return result;
}

/* The swap at its end needs the name of the retired database. */
static bool can_compact(const struct lmdb_store *s)
{
    return s->compact == COMPACT_CANCELLED || (s->compact == COMPACT_RUNNING && s->retired == NULL);
}

static void compact(struct lmdb_store *s)
{
    struct store_error err;
    if (s->compact == COMPACT_CANCELLED || s->is_closing) {
        end_compaction(s, "cancelled");
    } else if (s->is_receiving) {
        end_compaction(s, "another member's state is being received");
    } else {
        lmdb_unlock(s);
        enum store_result result = advance_compaction(s, &err);
        lmdb_lock(s);
        if (result != STORE_MORE) {
            end_compaction(s, result == STORE_OK ? NULL : err.text);
        }
    }
}

/* ---- commits ---- */

struct commit {
    struct cb_list batches;
    size_t n_batches;
    size_t n_ops;
    size_t bytes;
};

enum take { TAKE_SOME, TAKE_ONE, TAKE_ALL };

static void take_batches(struct lmdb_store *s, enum take take, struct commit *c)
{
    *c = (struct commit){0};
    cb_list_init(&c->batches);
    CB_LIST_FOREACH_SAFE(it, tmp, &s->queue)
    {
        const struct store_batch *b = CB_CONTAINER(it, struct store_batch, link);
        bool fits =
            c->bytes + store_batch_bytes(b) <= MERGE_BYTES && c->n_ops + b->n_ops <= MERGE_OPS;
        if (c->n_batches > 0 && (take == TAKE_ONE || (take == TAKE_SOME && !fits))) {
            break;
        }
        cb_list_remove(it);
        cb_list_push_back(&c->batches, it);
        c->n_batches++;
        c->n_ops += b->n_ops;
        c->bytes += store_batch_bytes(b);
    }
}

static void requeue(struct lmdb_store *s, struct commit *c)
{
    while (!cb_list_is_empty(&c->batches)) {
        struct cb_list *last = cb_list_last(&c->batches);
        cb_list_remove(last);
        cb_list_push_front(&s->queue, last);
    }
}

static void destroy_batches(struct cb_list *batches)
{
    CB_LIST_FOREACH_SAFE(it, tmp, batches)
    {
        cb_list_remove(it);
        store_batch_destroy(CB_CONTAINER(it, struct store_batch, link));
    }
}

/* Without `mu`. */
static void report_durable(struct lmdb_store *s, const struct store_meta *meta, size_t bytes)
{
    lmdb_lock(s);
    s->pending_bytes -= bytes;
    s->room.free_pages = cb_excess(s->room.free_pages, bytes); /* until they are counted again */
    s->is_full = false;
    s->durable = *meta;
    lmdb_unlock(s);
    if (s->notify != NULL) {
        s->notify(s->notify_data);
    }
}

/* STORE_FULL, STORE_MAP_FULL: the batches are in the queue again. */
static enum store_result try_commit(struct lmdb_store *s, enum take take, struct store_error *err)
{
    struct commit c;
    struct store_merge merge;
    bool has_followed = true;
    take_batches(s, take, &c);
    lmdb_unlock(s);
    struct store_meta meta = CB_CONTAINER(cb_list_last(&c.batches), struct store_batch, link)->meta;
    store_merge_init(&merge, &c.batches);
    enum store_result result = store_env_apply(s->env, &merge, &meta, err);
    if (result == STORE_OK) {
        report_durable(s, &meta, c.bytes);
        has_followed = s->compaction == NULL ||
                       store_compaction_follow(s->compaction, &merge, err) == STORE_OK;
        destroy_batches(&c.batches);
    } else if (result == STORE_FULL || result == STORE_MAP_FULL) {
        store_env_touch(s->env);
    } else {
        store_die(result, err);
    }
    store_merge_fini(&merge);
    if (c.bytes > MERGE_BYTES || c.n_ops > MERGE_OPS) {
        s->trim_ms = now_ms() + TRIM_AFTER_MS;
    }
    lmdb_lock(s);
    requeue(s, &c);
    if (!has_followed) {
        end_compaction(s, err->text);
    }
    return result;
}

static void wait_for_room(struct lmdb_store *s, bool is_map_full, const struct store_error *err)
{
    s->is_full = true;
    s->is_map_full = is_map_full;
    s->next_commit_ms = now_ms() + RETRY_S * SECOND_MS;
    if (!is_map_full && s->compaction != NULL) {
        end_compaction(s, "a commit needs the disk space");
    }
    lmdb_unlock(s);
    cb_log(CB_LOG_WARN, "store.full", "dir=%s err=\"%s\" retry_s=%d", s->dir.path, err->text,
           RETRY_S);
    lmdb_lock(s);
}

/* Without space, the oldest batch alone may still fit and free pages for the next. All batches
 * together may fit too, because later deletes cancel earlier puts. */
static void commit(struct lmdb_store *s)
{
    struct store_error err;
    s->is_busy = true;
    enum store_result result = try_commit(s, TAKE_SOME, &err);
    if (result != STORE_OK) {
        result = try_commit(s, TAKE_ONE, &err);
    }
    if (result != STORE_OK && cb_list_first(&s->queue) != cb_list_last(&s->queue)) {
        result = try_commit(s, TAKE_ALL, &err);
    }
    s->is_busy = false;
    s->must_look = true;
    if (result == STORE_OK) {
        look_after_commit(s);
    } else {
        wait_for_room(s, result == STORE_MAP_FULL, &err);
    }
    (void)pthread_cond_broadcast(&s->idle);
}

/* ---- the thread ---- */

static uint64_t commit_due_ms(const struct lmdb_store *s)
{
    return cb_list_is_empty(&s->queue) ? UINT64_MAX : s->next_commit_ms;
}

/* Readers that end leave room, and nobody tells. */
static uint64_t look_due_ms(const struct lmdb_store *s)
{
    return s->must_look || s->room.is_held ? s->look_ms : UINT64_MAX;
}

static uint64_t trim_due_ms(const struct lmdb_store *s)
{
    return s->trim_ms != 0 ? s->trim_ms : UINT64_MAX;
}

static void wait_for_work(struct lmdb_store *s)
{
    uint64_t due = commit_due_ms(s) < look_due_ms(s) ? commit_due_ms(s) : look_due_ms(s);
    due = trim_due_ms(s) < due ? trim_due_ms(s) : due;
    if (can_compact(s) || due <= now_ms()) {
        return;
    }
    if (due == UINT64_MAX) {
        (void)pthread_cond_wait(&s->wake, &s->mu);
        return;
    }
    struct timespec until = {(time_t)(due / SECOND_MS), (long)(due % SECOND_MS * CB_NS_PER_MS)};
    (void)pthread_cond_timedwait(&s->wake, &s->mu, &until);
}

static void *run_writer(void *arg)
{
    struct lmdb_store *s = arg;
    lmdb_lock(s);
    while (!s->is_closing) {
        wait_for_work(s);
        if (commit_due_ms(s) <= now_ms()) {
            commit(s);
        }
        if (can_compact(s)) {
            compact(s);
        }
        if (look_due_ms(s) <= now_ms()) {
            look_for_room(s);
        }
        if (trim_due_ms(s) <= now_ms()) {
            trim(s);
        }
    }
    if (s->compaction != NULL) {
        end_compaction(s, "cancelled");
    }
    while (!cb_list_is_empty(&s->queue) && !s->is_full) {
        commit(s);
    }
    s->has_writer_ended = true;
    (void)pthread_cond_signal(&s->clean);
    lmdb_unlock(s);
    if (!cb_list_is_empty(&s->queue)) {
        cb_log(CB_LOG_WARN, "store.dropped", "dir=%s err=\"closed while the disk is full\"",
               s->dir.path);
        destroy_batches(&s->queue);
    }
    return NULL;
}

bool store_writer_wait_idle(struct lmdb_store *s)
{
    while (s->is_busy || s->retired != NULL || !cb_list_is_empty(&s->queue)) {
        if (s->is_full) {
            return false;
        }
        (void)pthread_cond_wait(&s->idle, &s->mu);
    }
    return true;
}

void store_writer_start(struct lmdb_store *s)
{
    sigset_t all;
    sigset_t before;
    pthread_condattr_t monotonic;
    must(pthread_mutex_init(&s->mu, NULL), "create a mutex");
    must(pthread_mutex_init(&s->swap_mu, NULL), "create a mutex");
    must(pthread_cond_init(&s->clean, NULL), "create a condition");
    must(pthread_condattr_init(&monotonic), "create a condition");
    must(pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC), "create a condition");
    must(pthread_cond_init(&s->wake, &monotonic), "create a condition");
    must(pthread_cond_init(&s->idle, &monotonic), "create a condition");
    (void)pthread_condattr_destroy(&monotonic);
    /* Signals are the loop's: these threads take only the faults of store_guard.h. */
    (void)sigfillset(&all);
    (void)sigdelset(&all, SIGSEGV);
    (void)sigdelset(&all, SIGBUS);
    must(pthread_sigmask(SIG_SETMASK, &all, &before), "block signals");
    must(pthread_create(&s->writer, NULL, run_writer, s), "start the store's thread");
    must(pthread_create(&s->cleaner, NULL, store_cleaner_run, s), "start the store's thread");
    must(pthread_sigmask(SIG_SETMASK, &before, NULL), "unblock signals");
}

void store_writer_stop(struct lmdb_store *s)
{
    (void)pthread_mutex_lock(&s->mu);
    s->is_closing = true;
    (void)pthread_cond_signal(&s->wake);
    (void)pthread_mutex_unlock(&s->mu);
    must(pthread_join(s->writer, NULL), "stop the store's thread");
    must(pthread_join(s->cleaner, NULL), "stop the store's thread");
    (void)pthread_mutex_destroy(&s->swap_mu);
    (void)pthread_cond_destroy(&s->clean);
    (void)pthread_cond_destroy(&s->idle);
    (void)pthread_cond_destroy(&s->wake);
    (void)pthread_mutex_destroy(&s->mu);
}
