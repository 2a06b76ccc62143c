/* The history's SQLite file: its tables, its statements, and the records in it (ADR 36).
 *
 * Owns:     the folder DATA/history, and one connection.
 * Threads:  one.
 * Errors:   the first one stays in `error`, and turns every later statement into a no-op. The owner
 *           then closes or deletes the file. Not for other folders. */
#ifndef CB_NODE_HISTORY_HISTORY_DB_H
#define CB_NODE_HISTORY_HISTORY_DB_H

#include <limits.h>
#include <sys/types.h>

#include "node/history/history_record.h"

enum history_sql {
#define SQL(name, text) SQL_##name,
#include "node/history/history_sql.def"
    SQL_END
};

/* Limits the tubes whose changes are added up before they are written. */
#define HISTORY_CHARGES_MAX 64

struct history_tube {
    char text[CB_TUBE_NAME_MAX + 1];
};

struct history_charge {
    uint64_t share;
    struct history_tube tube;
    int64_t bytes;
};

struct history_db {
    char dir[PATH_MAX];
    struct sqlite3 *sqlite; /* NULL while it is closed */
    struct sqlite3_stmt *statements[SQL_END];
    struct sqlite3_stmt *current;
    ino_t inode;
    char error[96];
    bool is_useless;          /* the error is that the file is corrupt, or of another cluster */
    bool is_unreadable;       /* the error is that the disk has failed a read */
    struct wire_arena *arena; /* of the last record that was read */
    struct cb_buf encoded;
    char kept_in[CB_TUBE_NAME_MAX]; /* the same */
    struct history_charge charges[HISTORY_CHARGES_MAX];
};

void history_db_init(struct history_db *db, const char *data_dir);
bool history_db_exists(const struct history_db *db);
/* Creates the file if necessary. */
void history_db_open(struct history_db *db);
/* Rolls an open transaction back, and forgets the error. */
void history_db_close(struct history_db *db);
/* Closes and deletes the file. Returns false if it is still there. */
bool history_db_delete(struct history_db *db);
/* Sets `error` and `is_useless`, unless there is an error already, or a read has failed. */
void history_db_reject(struct history_db *db, const char *why);
/* Returns the free space on the file's disk, which need not be that of the queue. */
uint64_t history_db_free_bytes(const struct history_db *db);
/* Returns the size of the file and its log. Fails if the file was deleted or replaced. */
uint64_t history_db_file_bytes(struct history_db *db);
uint64_t history_db_memory_bytes(void);

static inline bool history_db_is_ok(const struct history_db *db)
{
    return db->sqlite != NULL && db->error[0] == '\0';
}

/* Starts a statement, which ends the previous one. `types` has a letter for each parameter: `n` for
 * a uint64_t, and `s` for a struct cb_span. Returns true if it has a row. */
bool history_db_run(struct history_db *db, enum history_sql sql, const char *types, ...);
/* Returns true if the statement has a further row. */
bool history_db_next(struct history_db *db);
uint64_t history_db_number(struct history_db *db, int column);
/* Borrowed until the next row or statement. */
struct cb_span history_db_bytes(struct history_db *db, int column);
/* Runs a statement without parameters, and returns its first number, or 0. */
uint64_t history_db_value(struct history_db *db, enum history_sql sql);
/* Returns a copy of a name from a row, which outlasts the statement. */
struct history_tube history_db_copy_tube(struct history_db *db, struct cb_span name);

/* Adds records of so many bytes to a share and its tube. It may start a statement. */
void history_db_charge(
    struct history_db *db, uint64_t share, struct cb_span tube, int records, int64_t bytes);
/* Brings the tables `shares` and `tubes` up to date. */
void history_db_store_charges(struct history_db *db);

/* Reads a row of (kept_in, record). The record borrows from `db` until the next one is read. */
bool history_db_read_record(struct history_db *db, struct history_record *out);
/* Call it next if the row also has the share and its tube, and will be deleted or replaced. */
void history_db_release_record(struct history_db *db, struct history_record *r);
/* Inserts or replaces a record, in the table for its state. */
void history_db_write_record(struct history_db *db, const struct history_record *r);

#endif
