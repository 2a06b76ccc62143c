#include "node/store/store_compaction.h"

#include "common/base/cb_mem.h"
#include "node/store/store_guard.h"
#include "node/store/store_page.h"

/* Of one transaction. They bound its memory, and the time for which a commit waits. */
#define STEP_BYTES (2 * CB_MIB)
#define FOLLOW_OPS 2048 /* each may change another page */

struct store_compaction {
    const struct store_dir *dir;
    struct store_env *source;
    struct store_env *copy;
    struct cb_buf last; /* the copy equals the source up to this key */
    size_t added_bytes; /* put above `last` since the previous step */
};

enum store_result store_compaction_create(const struct store_dir *dir,
                                          struct store_env *source,
                                          size_t map_size,
                                          struct store_compaction **out,
                                          struct store_error *err)
{
    struct store_env *copy = NULL;
    char *path = store_dir_join(dir, STORE_DB_COMPACT);
    enum store_result result = store_dir_make(dir, STORE_DB_COMPACT, err);
    result =
        result == STORE_OK ? store_env_open(path, map_size, STORE_ENV_NEW, &copy, err) : result;
    cb_free(path);
    if (result != STORE_OK) {
        return result;
    }
    result = store_dir_sync(dir, STORE_DB_COMPACT, err);
    if (result != STORE_OK) {
        store_env_unref(copy);
        return result;
    }
    *out = cb_malloc(sizeof(**out));
    **out = (struct store_compaction){.dir = dir, .source = source, .copy = copy};
    return STORE_OK;
}

void store_compaction_destroy(struct store_compaction *c)
{
    store_env_unref(c->copy);
    cb_buf_fini(&c->last);
    cb_free(c);
}

static size_t record_bytes(struct cb_span key, struct cb_span value)
{
    return key.len + value.len + STORE_RECORD_OVERHEAD;
}

static enum store_result
write_ops(struct store_compaction *c, const struct store_merge *ops, struct store_error *err)
{
    struct store_meta unfinished = {0};
    enum store_result result = store_env_apply(c->copy, ops, &unfinished, err);
    store_dir_step(c->dir, "compact.write");
    return result;
}

static bool is_copied(const struct store_compaction *c, struct cb_span key)
{
    return cb_buf_len(&c->last) > 0 && store_page_compare(key, cb_buf_span(&c->last)) <= 0;
}

enum store_result store_compaction_follow(struct store_compaction *c,
                                          const struct store_merge *commit,
                                          struct store_error *err)
{
    size_t end = commit->n_ops;
    while (end > 0 && !is_copied(c, commit->ops[end - 1].key)) {
        const struct store_op *op = &commit->ops[--end];
        c->added_bytes += op->is_put ? record_bytes(op->key, op->value) : 0;
    }
    enum store_result result = STORE_OK;
    for (size_t i = 0; i < end && result == STORE_OK;) {
        struct store_merge part = {.ops = commit->ops + i};
        for (size_t bytes = 0; i < end && bytes < STEP_BYTES && part.n_ops < FOLLOW_OPS; i++) {
            bytes += record_bytes(commit->ops[i].key, commit->ops[i].value);
            part.n_ops++;
        }
        result = write_ops(c, &part, err);
    }
    return result;
}

struct part {
    struct store_batch *batch;
    struct cb_buf *last;
    size_t bytes;
};

static bool add_record(void *data, struct cb_span key, struct cb_span value)
{
    struct part *p = data;
    store_batch_put(p->batch, key, value);
    cb_buf_clear(p->last);
    cb_buf_append(p->last, key.ptr, key.len);
    p->bytes += record_bytes(key, value);
    return p->bytes < STEP_BYTES;
}

static enum store_result
write_batch(struct store_compaction *c, struct store_batch *batch, struct store_error *err)
{
    struct cb_list list;
    struct store_merge ops;
    cb_list_init(&list);
    cb_list_push_back(&list, &batch->link);
    store_merge_init(&ops, &list);
    enum store_result result = write_ops(c, &ops, err);
    store_merge_fini(&ops);
    cb_list_remove(&batch->link);
    return result;
}

static enum store_result
copy_part(struct store_compaction *c, size_t *copied_bytes, struct store_error *err)
{
    struct part p = {.batch = store_batch_create(), .last = &c->last};
    struct store_guard guard;
    store_guard_begin(&guard, c->dir->path);
    enum store_result result =
        store_env_scan_after(c->source, cb_buf_span(&c->last), add_record, &p, err);
    store_guard_end(&guard);
    if (result == STORE_CORRUPT) {
        store_die(result, err);
    }
    bool has_more = result == STORE_STOPPED;
    if (result == STORE_OK || has_more) {
        result = write_batch(c, p.batch, err);
    }
    store_batch_destroy(p.batch);
    *copied_bytes += p.bytes;
    return result == STORE_OK && has_more ? STORE_MORE : result;
}

/* Each step copies more than was added since the last one, so a compaction ends under any load. */
enum store_result store_compaction_step(struct store_compaction *c, struct store_error *err)
{
    enum store_result result = STORE_MORE;
    size_t copied_bytes = 0;
    while (result == STORE_MORE && copied_bytes < c->added_bytes + STEP_BYTES / 2) {
        result = copy_part(c, &copied_bytes, err);
    }
    c->added_bytes = 0;
    return result;
}

enum store_result
store_compaction_finish(struct store_compaction *c, struct store_env **out, struct store_error *err)
{
    struct store_meta expected;
    enum store_result result = store_env_meta(c->source, &expected, err);
    if (result != STORE_OK) {
        return result;
    }
    struct store_meta found = expected;
    result = store_env_apply(c->copy, &(struct store_merge){0}, &found, err);
    result = result == STORE_OK ? store_env_copy_local(c->source, c->copy, err) : result;
    if (result != STORE_OK) {
        return result;
    }
    if (found.record_count != expected.record_count || found.record_sum != expected.record_sum) {
        return store_fail(err, STORE_CORRUPT, "%s: the compacted copy differs from the database",
                          c->dir->path);
    }
    *out = store_env_ref(c->copy);
    return STORE_OK;
}
