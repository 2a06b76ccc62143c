/* The room that is left for the database: behind its last page, and in pages that are free. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/cb_bytes.h"
#include "node/store/store_env_internal.h"

#define FREE_PAGES 0 /* LMDB's own table, by transaction; each value begins with its length */

/* A line of mdb_reader_list is "PID THREAD TRANSACTION", the last one "-" in a slot without one. */
static int on_reader(const char *line, void *data)
{
    uint64_t *oldest = data;
    unsigned long long txn;
    if (sscanf(line, "%*d %*x %llu", &txn) == 1 && txn < *oldest) {
        *oldest = txn;
    }
    return 0;
}

/* LMDB gives no page away that a reader may still see. */
static uint64_t count_free(struct store_env *e, MDB_txn *txn, bool *is_held)
{
    uint64_t now = mdb_txn_id(txn);
    uint64_t oldest = now;
    uint64_t count = 0;
    MDB_cursor *cursor;
    MDB_val k;
    MDB_val v;
    (void)mdb_reader_list(e->env, on_reader, &oldest); /* it fails only when on_reader does */
    if (mdb_cursor_open(txn, FREE_PAGES, &cursor) != 0) {
        return 0;
    }
    while (mdb_cursor_get(cursor, &k, &v, MDB_NEXT) == 0) {
        uint64_t freed_by = cb_load_le(k.mv_data, sizeof(uint64_t));
        if (oldest < now && freed_by >= oldest) {
            *is_held = true;
            break;
        }
        count += cb_load_le(v.mv_data, sizeof(uint64_t));
    }
    mdb_cursor_close(cursor);
    return count;
}

static uint64_t table_bytes(MDB_txn *txn, MDB_dbi table)
{
    MDB_stat s;
    if (mdb_stat(txn, table, &s) != 0) {
        return 0;
    }
    return (s.ms_branch_pages + s.ms_leaf_pages + s.ms_overflow_pages) * (uint64_t)s.ms_psize;
}

static uint64_t allocated_bytes(struct store_env *e)
{
    struct stat st;
    int fd;
    (void)mdb_env_get_fd(e->env, &fd);
    return fstat(fd, &st) == 0 ? (uint64_t)st.st_blocks * S_BLKSIZE : 0;
}

void store_env_room(struct store_env *e, struct store_env_room *out)
{
    MDB_txn *txn;
    MDB_envinfo info;
    MDB_stat stat;
    *out = (struct store_env_room){0};
    if (store_env_begin(e, MDB_RDONLY, &txn) != 0) {
        return;
    }
    (void)mdb_env_info(e->env, &info); /* these fail only without an environment */
    (void)mdb_env_stat(e->env, &stat);
    out->map_size = info.me_mapsize;
    out->free_pages = count_free(e, txn, &out->is_held) * stat.ms_psize;
    out->bytes = info.me_mapsize - (info.me_last_pgno + 1) * (uint64_t)stat.ms_psize;
    out->bytes += out->free_pages;
    out->file_bytes = allocated_bytes(e);
    out->live_bytes = table_bytes(txn, e->records) + table_bytes(txn, e->node);
    store_env_end_read(e, txn);
}
