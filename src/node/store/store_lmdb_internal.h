/* What store_lmdb.c (calls), store_lmdb_state.c (copies, the incoming state, the swap),
 * store_writer.c and store_cleaner.c (the threads) and store_recover.c (the directory at start
 * and at a swap) share; for these files alone. */
#ifndef CB_NODE_STORE_STORE_LMDB_INTERNAL_H
#define CB_NODE_STORE_STORE_LMDB_INTERNAL_H

#include <pthread.h>
#include <time.h>

#include "node/store/store_dir.h"
#include "node/store/store_env.h"
#include "node/store/store_lmdb.h"

struct lmdb_filling;

enum lmdb_compact {
    COMPACT_NONE,
    COMPACT_RUNNING,
    COMPACT_CANCELLED, /* the writer has yet to stop it */
    COMPACT_FINISHED,  /* the cleaner has yet to remove the old database */
    COMPACT_FAILED,    /* the cleaner has yet to remove the copy */
};

struct lmdb_store {
    struct store base;
    struct store_dir dir;
    size_t map_size;
    char *cluster;
    void (*notify)(void *data);
    void *notify_data;
    pthread_t writer;
    pthread_t cleaner;
    struct store_compaction *compaction; /* the writer's; NULL: none */
    uint64_t trim_ms; /* the writer's: when to free what a large commit left; 0: nothing is left */
    /* Held, across I/O, to replace `env` or to keep it from being replaced. Taken before `mu`. */
    pthread_mutex_t swap_mu;
    bool is_deleted;              /* the last result of store_lmdb_is_deleted */
    struct lmdb_filling *filling; /* an incoming state that is not whole; NULL: none. Its callers
                                   * take turns (store.h), so nothing guards it */

    pthread_mutex_t mu; /* guards all below; never held across I/O */
    pthread_cond_t clean;
    pthread_cond_t wake;
    pthread_cond_t idle;
    struct cb_list queue; /* of struct store_batch, not taken by the writer yet */
    size_t pending_bytes;
    uint64_t queued_index;
    bool is_busy; /* the writer has batches in hand */
    bool is_full;
    bool is_map_full; /* why it is */
    struct store_env_room room;
    uint64_t look_ms;        /* when `room` is out of date; CLOCK_MONOTONIC, like all times here */
    uint64_t next_commit_ms; /* no commit starts earlier */
    bool must_look;          /* there were commits since */
    bool is_closing;
    struct store_meta durable;
    struct store_env *env;
    struct store_env *incoming;   /* whole; NULL: none */
    struct store_env *retired;    /* after a swap, until the cleaner has removed it */
    unsigned copies;              /* that are open */
    struct cb_list closed_copies; /* their read transactions have yet to end */
    bool is_receiving;            /* there is an incoming state, whole or not */
    bool has_writer_ended;
    enum lmdb_compact compact;
    uint64_t compactions;
    uint64_t compactions_failed;
};

static inline struct lmdb_store *lmdb_of(struct store *s)
{
    return CB_CONTAINER(s, struct lmdb_store, base);
}

static inline void lmdb_lock(struct lmdb_store *s)
{
    (void)pthread_mutex_lock(&s->mu); /* fails on a bug only, which the sanitizers see */
}

static inline void lmdb_unlock(struct lmdb_store *s)
{
    (void)pthread_mutex_unlock(&s->mu);
}

/* With `mu` held. So much of the map is kept, so that deletes can go on: a commit copies each page
 * that it changes. */
static inline uint64_t lmdb_map_reserve(const struct lmdb_store *s)
{
    uint64_t quarter = s->room.map_size / 4;
    return quarter < STORE_MAP_RESERVE ? quarter : STORE_MAP_RESERVE;
}

static inline bool lmdb_is_map_low(const struct lmdb_store *s)
{
    return s->room.bytes < lmdb_map_reserve(s);
}

/* The present database, to be given back with store_env_unref. */
struct store_env *lmdb_env_take(struct lmdb_store *s);

/* The operations of store_lmdb_state.c; see the functions of store.h of the same name. */
enum store_result
lmdb_copy_open(struct store *base, struct store_copy **out, struct store_error *err);
enum store_result lmdb_incoming_begin(struct store *base, struct store_error *err);
enum store_result lmdb_incoming_feed(struct store *base,
                                     struct cb_span bytes,
                                     bool *is_whole,
                                     struct store_error *err);
enum store_result lmdb_load_incoming(struct store *base,
                                     store_record_fn fn,
                                     void *data,
                                     struct store_meta *meta,
                                     struct store_error *err);
enum store_result lmdb_swap(struct store *base, struct store_error *err);
void lmdb_discard_incoming(struct store *base);
/* At the end of the store: what is not whole stays on the disk as a crash leaves it. */
void lmdb_filling_destroy(struct lmdb_filling *f);

/* Brings the directory to the state that it has one whole database, STORE_DB. */
enum store_result store_recover(const struct store_dir *d,
                                const struct store_lmdb_options *o,
                                size_t map_size,
                                struct store_error *err);
/* The renames of a swap. After a failure only store_recover knows what is there. */
enum store_result store_adopt(const struct store_dir *d, const char *name, struct store_error *err);

/* With `swap_mu` held and no commit running: makes `env`, in the directory `name`, the present
 * database. It takes the reference on STORE_OK; otherwise nothing has changed. */
enum store_result lmdb_replace_env(struct lmdb_store *s,
                                   struct store_env *env,
                                   const char *name,
                                   struct store_error *err);
/* Called with `mu` held, which it unlocks meanwhile. */
void lmdb_free_closed_copies(struct lmdb_store *s);
void *store_cleaner_run(void *store);

/* Starts the writer and the cleaner. */
void store_writer_start(struct lmdb_store *s);
/* Returns when both have ended. */
void store_writer_stop(struct lmdb_store *s);
/* Waits until nothing is queued, in hand or retired, with `mu` held; false while the disk is full.
 */
bool store_writer_wait_idle(struct lmdb_store *s);

#endif
