#include "unit/node/store/store_reader.h"

#include <lmdb.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"

/* The only value is large, so all chunks of the database belong to it (store_env_value.c). */
static char look(MDB_txn *txn, MDB_dbi dbi)
{
    char prefix[] = "p";
    MDB_val k = {.mv_size = 1, .mv_data = prefix};
    MDB_val v;
    MDB_cursor *cursor;
    size_t counts[256] = {0};
    uint8_t byte = 0;
    if (mdb_cursor_open(txn, dbi, &cursor) != 0) {
        return 0;
    }
    for (MDB_cursor_op op = MDB_SET_RANGE; mdb_cursor_get(cursor, &k, &v, op) == 0; op = MDB_NEXT) {
        for (size_t i = 8; i < v.mv_size; i++) { /* behind the checksum */
            byte = ((const uint8_t *)v.mv_data)[i];
            counts[byte]++;
        }
    }
    mdb_cursor_close(cursor);
    return (char)(counts[byte] == READER_VALUE_SIZE ? byte : 0);
}

/* In a process that has never had this database open. */
[[noreturn]] static void read_until_killed(const char *path, int asks, int answers)
{
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi dbi;
    char c;
    bool is_open = read(asks, &c, 1) == 1 && mdb_env_create(&env) == 0 &&
                   mdb_env_set_maxdbs(env, 2) == 0 && mdb_env_open(env, path, MDB_RDONLY, 0) == 0 &&
                   mdb_txn_begin(env, NULL, MDB_RDONLY, &txn) == 0 &&
                   mdb_dbi_open(txn, "node", 0, &dbi) == 0;
    do {
        c = '\0';
        if (is_open) {
            c = look(txn, dbi);
        }
    } while (write(answers, &c, 1) == 1 && read(asks, &c, 1) == 1);
    _exit(1);
}

struct reader reader_start(const struct rig *r)
{
    char path[RIG_PATH_MAX + 8];
    int asks[2];
    int answers[2];
    (void)snprintf(path, sizeof(path), "%s/db", r->dir);
    assert_int_equal(pipe(asks), 0);
    assert_int_equal(pipe(answers), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        (void)close(asks[1]); /* else it would not see the end of the test */
        read_until_killed(path, asks[0], answers[1]);
    }
    assert_int_equal(close(asks[0]) | close(answers[1]), 0);
    return (struct reader){.pid = pid, .asks = asks[1], .answer = answers[0]};
}

char reader_sees(const struct reader *p)
{
    char c = '\0';
    assert_int_equal(write(p->asks, "?", 1), 1);
    assert_int_equal(read(p->answer, &c, 1), 1);
    return c;
}

void reader_kill(const struct reader *p)
{
    assert_int_equal(kill(p->pid, SIGKILL), 0);
    assert_int_equal(waitpid(p->pid, NULL, 0), p->pid);
    assert_int_equal(close(p->asks) | close(p->answer), 0);
}

uint64_t reader_put(struct rig *r, uint64_t index, char c)
{
    char *value = cb_malloc(READER_VALUE_SIZE);
    struct store_batch *b = store_batch_create();
    memset(value, c, READER_VALUE_SIZE);
    store_batch_put(b, cb_span_str("k"), cb_span(value, READER_VALUE_SIZE));
    store_commit(r->store, b, &(struct store_meta){.index = index});
    rig_wait(r, index);
    cb_free(value);
    return index + 1;
}
