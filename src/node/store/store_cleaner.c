/* The cleaner's thread closes copies and removes databases that are no longer used. Freeing a large
 * file can take seconds, for which neither the loop nor a commit may wait. */
#include "node/store/store_lmdb_internal.h"

/* Called with `mu` held, which it unlocks meanwhile. `env` may be NULL. */
static void remove_database(struct lmdb_store *s, struct store_env *env, const char *name)
{
    lmdb_unlock(s);
    if (env != NULL) {
        store_env_unref(env);
    }
    store_dir_remove(&s->dir, name);
    lmdb_lock(s);
}

void *store_cleaner_run(void *store)
{
    struct lmdb_store *s = store;
    lmdb_lock(s);
    for (;;) {
        if (!cb_list_is_empty(&s->closed_copies)) {
            lmdb_free_closed_copies(s);
        } else if (s->retired != NULL) {
            remove_database(s, s->retired, STORE_DB_OLD);
            s->retired = NULL;
            (void)pthread_cond_signal(&s->wake);
        } else if (s->compact == COMPACT_FINISHED) {
            s->compactions++;
            s->compact = COMPACT_NONE;
        } else if (s->compact == COMPACT_FAILED) {
            remove_database(s, NULL, STORE_DB_COMPACT);
            s->compactions_failed++;
            s->compact = COMPACT_NONE;
            s->next_commit_ms = 0; /* a commit may be waiting for this space */
            (void)pthread_cond_signal(&s->wake);
        } else if (s->has_writer_ended) {
            break;
        } else {
            (void)pthread_cond_broadcast(&s->idle);
            (void)pthread_cond_wait(&s->clean, &s->mu);
        }
    }
    lmdb_unlock(s);
    return NULL;
}
