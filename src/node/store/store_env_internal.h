/* What the files of store_env share; for them and store_bulk.c alone.
 * Threads: as store_env.h. */
#ifndef CB_NODE_STORE_STORE_ENV_INTERNAL_H
#define CB_NODE_STORE_STORE_ENV_INTERNAL_H

#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>

#include "common/base/cb_list.h"

#include "node/store/store_ahead.h"
#include "node/store/store_env.h"
#include "node/store/store_locks.h"

#define STORE_TABLE_RECORDS "records"
#define STORE_TABLE_NODE "node"
#define STORE_CHECKSUM_SIZE 8
#define STORE_META_KEY "meta"       /* of the meta record, in the table "node" */
#define STORE_LOCAL_PREFIX "local/" /* of the keys of local values in the table "node" */

struct store_env {
    char *path;
    size_t map_size;
    struct store_locks locks;
    atomic_uint refs;
    /* These four stay as they are between store_env_enter and store_env_leave. */
    MDB_env *env;
    MDB_dbi records;
    MDB_dbi node;
    size_t page_size;
    pthread_mutex_t mu; /* guards all below */
    pthread_cond_t changed;
    unsigned n_inside;    /* calls between enter and leave */
    unsigned generation;  /* of `env` */
    bool is_reopening;    /* nobody may enter */
    struct cb_list walks; /* of struct store_env_walk: their transactions outlast a call */
};

/* Closes LMDB's environment and opens it again, without using disk space. Returns an LMDB code.
 * After a failure, it can be called again. */
int store_env_reconnect(struct store_env *e, const char *path);

/* ---- store_env_gate.c ---- */

void store_env_gate_init(struct store_env *e);
void store_env_gate_fini(struct store_env *e);
/* Waits while it is opened anew. Not twice on one thread. Returns the generation. */
unsigned store_env_enter(struct store_env *e);
void store_env_leave(struct store_env *e);
/* Enters and begins a transaction; an LMDB code, and then it has left again. It ends with an abort
 * or a commit, and store_env_leave. */
int store_env_begin(struct store_env *e, unsigned flags, MDB_txn **txn);

/* The one place that translates LMDB's codes; `what` completes "cannot ...". 0 is STORE_OK. */
enum store_result
store_env_result(const struct store_env *e, int rc, const char *what, struct store_error *err);
enum store_result store_env_corrupt(const struct store_env *e,
                                    struct cb_span key,
                                    const char *what,
                                    struct store_error *err);

static inline MDB_val store_val(struct cb_span s)
{
    union {
        const void *in;
        void *out; /* LMDB's struct has no const; what it is given here it only reads */
    } p = {.in = s.ptr};
    return (MDB_val){.mv_size = s.len, .mv_data = p.out};
}

static inline struct cb_span store_span(MDB_val v)
{
    return cb_span(v.mv_data, v.mv_size);
}

/* Reads a stored value; false when it is not what was written under `key`. */
bool store_env_open_value(struct cb_span key,
                          MDB_val stored,
                          struct cb_span *value,
                          uint64_t *checksum);
/* Puts checksum and value; an LMDB code. */
int store_env_put(MDB_cursor *cursor,
                  struct cb_span key,
                  struct cb_span value,
                  uint64_t checksum,
                  unsigned flags);

enum store_result store_env_begin_read(struct store_env *e, MDB_txn **txn, struct store_error *err);
void store_env_end_read(struct store_env *e, MDB_txn *txn);
/* Ends the transaction of a walk that nobody is in. */
void store_env_walk_end(struct cb_list *walk);
/* `state_txn` is the transaction whose state `txn` sees: its own number when it reads, the one
 * before when it writes and has not put the meta record yet. STORE_CORRUPT: another one wrote it.
 */
enum store_result store_env_get_meta(struct store_env *e,
                                     MDB_txn *txn,
                                     uint64_t state_txn,
                                     struct store_meta *out,
                                     struct store_error *err);
int store_env_put_meta(struct store_env *e, MDB_txn *txn, const struct store_meta *meta);
/* What a failed write really was. The last write that a full disk takes is a short one, which LMDB
 * reports as EIO: then it is ENOSPC. The transaction is written anew as a whole. */
int store_env_write_error(const struct store_env *e, int rc);

/* ---- store_env_value.c ---- */

#define STORE_CHUNK_PREFIX 'p' /* sorts after all other keys of the table, so chunks are appended */
#define STORE_CHUNK_KEY_SIZE 9

struct store_reference {
    uint64_t checksum;
    uint64_t first;
    size_t len;
};

size_t store_env_chunk_size(size_t page_size);
struct cb_span store_env_chunk_key(uint64_t number, uint8_t out[static STORE_CHUNK_KEY_SIZE]);
/* Returns false unless `stored` is an intact reference to chunks. */
bool store_env_decode_reference(struct cb_span key, MDB_val stored, struct store_reference *out);

struct store_env_value {
    struct cb_span bytes; /* in the map, or in `joined` */
    uint64_t checksum;
    struct cb_buf joined; /* reused by the next call; the caller frees it */
};

/* Reads and verifies a record's value, plain or in chunks. Returns false if it is damaged. */
bool store_env_open_record(struct store_env *e,
                           MDB_txn *txn,
                           struct cb_span key,
                           MDB_val stored,
                           struct store_env_value *out);
/* Whether `stored` is an undamaged reference to chunks. */
bool store_env_is_reference(struct cb_span key, MDB_val stored);
/* As store_env_put, but splits a large value. `cursor` belongs to the table "records". */
int store_env_put_record(struct store_env *e,
                         MDB_cursor *cursor,
                         struct cb_span key,
                         struct cb_span value,
                         uint64_t checksum,
                         unsigned flags);
/* Call before a record is replaced or deleted: deletes its chunks and reports its checksum. Returns
 * an LMDB code. */
int store_env_drop_value(
    struct store_env *e, MDB_txn *txn, struct cb_span key, MDB_val stored, uint64_t *checksum);

#endif
