#include "node/history/history_db.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_file.h"

#define FILE_NAME "jobs.db"
#define LOG_NAME FILE_NAME "-wal"
/* A file of a later version is left alone. 0.5.0 would delete it, so additions keep this number. */
#define VERSION 1
/* About what a record takes in its table and indexes, besides its own bytes. */
#define ROW_BYTES 80
#define TEXT_OF(x) #x
#define NUMBER_TEXT(x) TEXT_OF(x)

/* The exclusive mode needs no mapped file, which a full disk would turn into SIGBUS. Freed pages
 * are overwritten, because bodies hold personal data. Each commit is synced, because a power
 * failure can hit all members at once. */
static const char settings[] = "PRAGMA locking_mode = EXCLUSIVE;"
                               "PRAGMA page_size = 8192;"
                               "PRAGMA auto_vacuum = INCREMENTAL;"
                               "PRAGMA journal_mode = WAL;"
                               "PRAGMA synchronous = FULL;"
                               "PRAGMA wal_autocheckpoint = 256;"
                               "PRAGMA journal_size_limit = 2097152;"
                               "PRAGMA cache_size = -2048;"
                               "PRAGMA mmap_size = 0;"
                               "PRAGMA temp_store = MEMORY;"
                               "PRAGMA secure_delete = ON;"
                               "PRAGMA cell_size_check = ON;";

/* Finished jobs are stored in the order of their ends, so they are appended, scanned and trimmed
 * without seeking. `shares` has the bytes of each namespace's records, and `losses` the time up to
 * which some of them were removed early. */
static const char tables[] =
    "BEGIN;"
    "CREATE TABLE state (cluster INT, log_index INT, digest INT, stamp_ns INT, since_ms INT, "
    "policies BLOB);"
    "INSERT INTO state VALUES (0, 0, 0, 0, 0, x'');"
    "CREATE TABLE patterns (pattern BLOB PRIMARY KEY, since_ms INT) WITHOUT ROWID;"
    "CREATE TABLE open (id INTEGER PRIMARY KEY, kept_in BLOB, share INT, has_error INT, "
    "record BLOB);"
    "CREATE INDEX open_tubes ON open (id, kept_in);"
    "CREATE INDEX open_shares ON open (share, has_error);"
    "CREATE TABLE done (position INTEGER PRIMARY KEY, id INT UNIQUE, kept_in BLOB, share INT, "
    "record BLOB);"
    "CREATE INDEX done_tubes ON done (kept_in);"
    "CREATE INDEX done_shares ON done (share);"
    "CREATE TABLE shares (share INTEGER PRIMARY KEY, bytes INT);"
    "CREATE TABLE losses (bucket INTEGER PRIMARY KEY, since_ms INT);"
    "PRAGMA user_version = " NUMBER_TEXT(VERSION) ";"
                                                  "COMMIT;";

#define HISTORY_HAS_NAMESPACE "instr(kept_in, x'2f') > 0"
#define HISTORY_NAMESPACE "substr(kept_in, 1, instr(kept_in, x'2f') - 1)"

/* Error texts of existing jobs go last in their namespace, so they count toward no tube. */
#define HISTORY_OPEN_TUBE "CASE WHEN has_error THEN x'' ELSE kept_in END"

/* Files of earlier releases lack these. `done_namespaces` goes by the name, because a record can be
 * older than its namespace. `tubes` divides `shares`, as of the entry in `counted`. Each of the
 * `losses` is also in `tube_losses`, or in `wide_losses` if its tubes are unknown. */
static const char additions[] =
    "BEGIN;"
    "CREATE TABLE IF NOT EXISTS keeps (pattern BLOB, keep_us INT, on_since_us INT, removed_us INT, "
    "complete_us INT, changed_us INT);"
    "CREATE TABLE IF NOT EXISTS clock (from_ms INTEGER PRIMARY KEY, to_wall_ms INT);"
    "CREATE TABLE IF NOT EXISTS tubes (share INT, tube BLOB, bytes INT, PRIMARY KEY (share, tube)) "
    "WITHOUT ROWID;"
    "CREATE INDEX IF NOT EXISTS tube_sizes ON tubes (share, bytes);"
    "CREATE TABLE IF NOT EXISTS counted AS SELECT -1 AS log_index;"
    "CREATE TABLE IF NOT EXISTS tube_losses (bucket INTEGER PRIMARY KEY, since_ms INT, tube BLOB);"
    "CREATE TABLE IF NOT EXISTS wide_losses (bucket INTEGER PRIMARY KEY, since_ms INT);"
    "CREATE INDEX IF NOT EXISTS open_by_tube ON open (kept_in) WHERE has_error = 0;"
    "CREATE INDEX IF NOT EXISTS done_namespaces ON done (" HISTORY_NAMESPACE
    ") WHERE " HISTORY_HAS_NAMESPACE "; COMMIT";

#define BYTES_OF_ROW "length(record) + " NUMBER_TEXT(ROW_BYTES)
/* GROUP BY would sort all records in memory. */
#define COUNT(table, tube)                                                                         \
    "INSERT INTO tubes SELECT share, " tube ", " BYTES_OF_ROW " FROM " table " WHERE true "        \
    "ON CONFLICT (share, tube) DO UPDATE SET bytes = bytes + excluded.bytes;"

/* For a file that an earlier release has written, also after a rollback. */
/* clang-format off */
static const char recount[] =
    "BEGIN; DELETE FROM tubes; DELETE FROM shares;"
    COUNT("open", HISTORY_OPEN_TUBE)
    COUNT("done", "kept_in")
    "INSERT INTO shares SELECT share, sum(bytes) FROM tubes GROUP BY share;"
    "REPLACE INTO wide_losses SELECT * FROM losses;"
    "UPDATE counted SET log_index = (SELECT log_index FROM state);"
    "COMMIT";
/* clang-format on */

static const char *const texts[SQL_END] = {
#define SQL(name, text) text,
#include "node/history/history_sql.def"
};

/* ---- the file ---- */

struct path {
    char text[PATH_MAX + sizeof("/" LOG_NAME)];
};

static struct path path_of(const struct history_db *db, const char *name)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%s/%s", db->dir, name);
    return path;
}

void history_db_init(struct history_db *db, const char *data_dir)
{
    /* One thread uses SQLite, so its locks would only cost time. A second call changes nothing. */
    (void)sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
    *db = (struct history_db){0};
    (void)snprintf(db->dir, sizeof(db->dir), "%s/history", data_dir);
}

bool history_db_exists(const struct history_db *db)
{
    const struct path path = path_of(db, FILE_NAME);
    return cb_file_look_up(path.text, 0) != CB_FILE_ABSENT; /* opening it reports an error */
}

static void fail(struct history_db *db, const char *why)
{
    if (db->error[0] == '\0') {
        (void)snprintf(db->error, sizeof(db->error), "%s", why);
    }
}

static void fail_to_read(struct history_db *db, int code)
{
    db->is_unreadable |= db->error[0] == '\0';
    fail(db, strerror(code));
}

/* Returns the errno of the last failed call on the database or its log, or 0. sqlite3_system_errno
 * returns 0 after a failed read. */
static int last_errno(const struct history_db *db, int which_file)
{
    sqlite3_file *file = NULL;
    int code = 0;
    if (db->sqlite != NULL &&
        sqlite3_file_control(db->sqlite, "main", which_file, &file) == SQLITE_OK && file != NULL &&
        file->pMethods != NULL) {
        (void)file->pMethods->xFileControl(file, SQLITE_FCNTL_LAST_ERRNO, &code);
    }
    return code;
}

/* SQLite reports a read that fails with one of three errors as SQLITE_CORRUPT. Returns true, and
 * sets the error, if that has happened. */
static bool note_failed_read(struct history_db *db)
{
    static const int files[] = {SQLITE_FCNTL_FILE_POINTER, SQLITE_FCNTL_JOURNAL_POINTER};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        int code = last_errno(db, files[i]);
        if (code == EIO || code == ENXIO || code == ERANGE) {
            fail_to_read(db, code);
            return true;
        }
    }
    return false;
}

void history_db_reject(struct history_db *db, const char *why)
{
    if (!note_failed_read(db)) {
        db->is_useless |= db->error[0] == '\0';
        fail(db, why);
    }
}

/* Returns whether an SQLITE_IOERR is a read's EIO. It also works if the open has failed. */
static bool is_failed_read(const struct history_db *db)
{
    int code = sqlite3_extended_errcode(db->sqlite);
#ifdef SQLITE_IOERR_CORRUPTFS /* since 3.34 */
    if (code == SQLITE_IOERR_CORRUPTFS) {
        return true;
    }
#endif
    return code == SQLITE_IOERR_READ && sqlite3_system_errno(db->sqlite) == EIO;
}

/* SQLite's own message can quote a corrupt file, which must not reach the log. */
static bool check(struct history_db *db, int result)
{
    /* Our statements get the last three only from a corrupt schema, index or length. */
    if (result == SQLITE_CORRUPT || result == SQLITE_NOTADB || result == SQLITE_ERROR ||
        result == SQLITE_CONSTRAINT || result == SQLITE_TOOBIG) {
        history_db_reject(db, sqlite3_errstr(result));
    } else if (result == SQLITE_IOERR && is_failed_read(db)) {
        fail_to_read(db, EIO);
    } else if (result != SQLITE_OK && result != SQLITE_ROW && result != SQLITE_DONE) {
        int cause = result == SQLITE_IOERR || result == SQLITE_CANTOPEN
                        ? sqlite3_system_errno(db->sqlite)
                        : 0;
        fail(db, cause != 0 ? strerror(cause) : sqlite3_errstr(result));
    }
    return db->error[0] == '\0';
}

static int take_number(void *out, int columns, char **values, char **names)
{
    (void)names;
    *(long *)out = columns == 1 && values[0] != NULL ? strtol(values[0], NULL, 10) : -1;
    return 0;
}

static void prepare_tables(struct history_db *db)
{
    long version = -1;
    if (!check(db, sqlite3_exec(db->sqlite, settings, NULL, NULL, NULL)) ||
        !check(db, sqlite3_exec(db->sqlite, "PRAGMA user_version", take_number, &version, NULL))) {
        return;
    }
    if (version != 0 && version != VERSION) {
        fail(db, "a later release has written it");
    } else if (version == VERSION ||
               check(db, sqlite3_exec(db->sqlite, tables, NULL, NULL, NULL))) {
        (void)check(db, sqlite3_exec(db->sqlite, additions, NULL, NULL, NULL));
    }
    if (!history_db_run(db, SQL_IS_COUNTED, "") && history_db_is_ok(db)) {
        (void)check(db, sqlite3_exec(db->sqlite, recount, NULL, NULL, NULL));
    }
}

void history_db_open(struct history_db *db)
{
    const struct path path = path_of(db, FILE_NAME);
    struct stat st;
    if (mkdir(db->dir, 0700) != 0 && errno != EEXIST) {
        fail(db, strerror(errno));
        return;
    }
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    if (check(db, sqlite3_open_v2(path.text, &db->sqlite, flags, NULL))) {
        /* A corrupt length must not make it allocate much. */
        (void)sqlite3_limit(db->sqlite, SQLITE_LIMIT_LENGTH, 2 * CB_JOB_SIZE_MAX);
        prepare_tables(db);
    }
    if (stat(path.text, &st) == 0) {
        db->inode = st.st_ino;
    } else {
        fail(db, strerror(errno));
    }
}

void history_db_close(struct history_db *db)
{
    for (size_t i = 0; i < SQL_END; i++) {
        (void)sqlite3_finalize(db->statements[i]); /* it repeats the statement's last error */
        db->statements[i] = NULL;
    }
    (void)sqlite3_close(db->sqlite); /* the next start replays the log if this fails */
    wire_record_arena_destroy(db->arena);
    cb_buf_fini(&db->encoded);
    db->sqlite = NULL;
    db->current = NULL;
    db->arena = NULL;
    db->error[0] = '\0';
    db->is_useless = db->is_unreadable = false;
    memset(db->charges, 0, sizeof(db->charges));
}

bool history_db_delete(struct history_db *db)
{
    const struct path log = path_of(db, LOG_NAME);
    const struct path file = path_of(db, FILE_NAME);
    if (db->sqlite != NULL) {
        (void)sqlite3_db_config(db->sqlite, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    }
    history_db_close(db);
    (void)unlink(log.text);
    (void)unlink(file.text);
    (void)rmdir(db->dir);
    return !history_db_exists(db);
}

uint64_t history_db_free_bytes(const struct history_db *db)
{
    struct statvfs st;
    return statvfs(db->dir, &st) == 0 ? cb_min(st.f_bavail * st.f_frsize, INT64_MAX) : INT64_MAX;
}

uint64_t history_db_file_bytes(struct history_db *db)
{
    const struct path log = path_of(db, LOG_NAME);
    const struct path file = path_of(db, FILE_NAME);
    struct stat st;
    bool exists = stat(file.text, &st) == 0;
    if (db->sqlite != NULL && (exists ? st.st_ino != db->inode : errno == ENOENT)) {
        history_db_reject(db, "it was deleted");
    }
    if (!exists) {
        return 0;
    }
    uint64_t bytes = (uint64_t)st.st_size;
    return bytes + (stat(log.text, &st) == 0 ? (uint64_t)st.st_size : 0);
}

uint64_t history_db_memory_bytes(void)
{
    return (uint64_t)sqlite3_memory_used();
}

/* ---- statements ---- */

static int bind(sqlite3_stmt *s, const char *types, va_list arguments)
{
    int result = SQLITE_OK;
    for (int i = 0; types[i] != '\0' && result == SQLITE_OK; i++) {
        if (types[i] == 'n') {
            result = sqlite3_bind_int64(s, i + 1, (int64_t)va_arg(arguments, uint64_t));
        } else {
            struct cb_span bytes = va_arg(arguments, struct cb_span);
            const void *start = bytes.len > 0 ? (const void *)bytes.ptr : ""; /* NULL binds NULL */
            result = sqlite3_bind_blob64(s, i + 1, start, bytes.len, SQLITE_STATIC);
        }
    }
    return result;
}

bool history_db_run(struct history_db *db, enum history_sql sql, const char *types, ...)
{
    sqlite3_stmt **s = &db->statements[sql];
    (void)sqlite3_reset(db->current); /* it repeats an error that was noted */
    db->current = NULL;
    if (!history_db_is_ok(db) ||
        (*s == NULL && !check(db, sqlite3_prepare_v2(db->sqlite, texts[sql], -1, s, NULL)))) {
        return false;
    }
    va_list arguments;
    va_start(arguments, types);
    (void)check(db, bind(*s, types, arguments));
    va_end(arguments);
    db->current = *s;
    return history_db_next(db);
}

bool history_db_next(struct history_db *db)
{
    int result = history_db_is_ok(db) ? sqlite3_step(db->current) : SQLITE_DONE;
    return check(db, result) && result == SQLITE_ROW;
}

uint64_t history_db_number(struct history_db *db, int column)
{
    return (uint64_t)sqlite3_column_int64(db->current, column);
}

struct cb_span history_db_bytes(struct history_db *db, int column)
{
    const void *start = sqlite3_column_blob(db->current, column);
    return start != NULL ? cb_span(start, (size_t)sqlite3_column_bytes(db->current, column))
                         : CB_SPAN_NULL;
}

uint64_t history_db_value(struct history_db *db, enum history_sql sql)
{
    return history_db_run(db, sql, "") ? history_db_number(db, 0) : 0;
}

/* ---- the bytes of each share and tube; triggers would triple the cost of a write ---- */

static void store_charge(struct history_db *db, struct history_charge *c)
{
    struct cb_span tube = cb_span_str(c->tube.text);
    if (c->bytes != 0) {
        (void)history_db_run(db, SQL_CHARGE, "nn", c->share, (uint64_t)c->bytes);
        (void)history_db_run(db, SQL_CHARGE_TUBE, "nsn", c->share, tube, (uint64_t)c->bytes);
    }
    if (c->bytes < 0) {
        (void)history_db_run(db, SQL_DELETE_EMPTY_TUBE, "ns", c->share, tube);
    }
    c->bytes = 0;
}

struct history_tube history_db_copy_tube(struct history_db *db, struct cb_span name)
{
    struct history_tube tube = {""};
    if (name.len > 0 && cb_tube_name_is_valid(name)) {
        memcpy(tube.text, name.ptr, name.len);
    } else if (name.len > 0) {
        history_db_reject(db, "a tube's name is corrupt");
    }
    return tube;
}

void history_db_charge(
    struct history_db *db, uint64_t share, struct cb_span tube, int records, int64_t bytes)
{
    struct history_charge *c = &db->charges[(share + history_share(tube)) % HISTORY_CHARGES_MAX];
    if (c->share != share || !cb_span_eq(cb_span_str(c->tube.text), tube)) {
        const struct history_charge next = {share, history_db_copy_tube(db, tube), 0};
        store_charge(db, c);
        *c = next;
    }
    c->bytes += bytes + (int64_t)records * ROW_BYTES;
}

void history_db_store_charges(struct history_db *db)
{
    for (size_t i = 0; i < HISTORY_CHARGES_MAX; i++) {
        store_charge(db, &db->charges[i]);
    }
}

/* ---- records: a checksum, which SQLite lacks, and the message ---- */

bool history_db_read_record(struct history_db *db, struct history_record *out)
{
    struct cb_span kept_in = history_db_bytes(db, 0);
    struct cb_span stored = history_db_bytes(db, 1);
    size_t len = cb_excess(stored.len, sizeof(uint32_t));
    if (len == 0 || kept_in.len > sizeof(db->kept_in) ||
        cb_load_le(stored.ptr + len, sizeof(uint32_t)) != (uint32_t)cb_hash(stored.ptr, len) ||
        wire_record_decode(&out->fields, &db->arena, cb_span(stored.ptr, len)) != WIRE_OK) {
        history_db_reject(db, "a record is corrupt");
        history_record_clear(out);
        return false;
    }
    if (kept_in.len > 0) {
        memcpy(db->kept_in, kept_in.ptr, kept_in.len);
    }
    out->kept_in = cb_span(db->kept_in, kept_in.len);
    return true;
}

void history_db_release_record(struct history_db *db, struct history_record *r)
{
    r->share = history_db_number(db, 2);
    history_db_charge(db, r->share, history_db_bytes(db, 3), -1,
                      -(int64_t)history_db_bytes(db, 1).len);
}

void history_db_write_record(struct history_db *db, const struct history_record *r)
{
    const struct wire_record *f = &r->fields;
    cb_buf_clear(&db->encoded);
    wire_record_encode(f, &db->encoded);
    cb_put_u32(&db->encoded,
               (uint32_t)cb_hash(cb_buf_span(&db->encoded).ptr, cb_buf_len(&db->encoded)));
    struct cb_span stored = cb_buf_span(&db->encoded);
    bool has_error = f->position == 0 && wire_record_find(f, CB_STEP_ERROR) != NULL;
    if (f->position != 0) {
        (void)history_db_run(db, SQL_WRITE_DONE, "nnsns", f->position, f->id, r->kept_in, r->share,
                             stored);
    } else {
        (void)history_db_run(db, SQL_WRITE_OPEN, "nsnns", f->id, r->kept_in, r->share,
                             (uint64_t)has_error, stored);
    }
    history_db_charge(db, r->share, has_error ? CB_SPAN_NULL : r->kept_in, 1, (int64_t)stored.len);
}
