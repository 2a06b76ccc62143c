#include "ctl/offline/survivor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_sort.h"
#include "common/sys/cb_file.h"
#include "ctl/offline/dump.h"
#include "ctl/offline/machine.h"
#include "node/datadir/replaced.h"
#include "node/entry/entry_decoder.h"
#include "node/jsm/jsm_seed.h"
#include "node/members/identity.h"

#define ADVICE                                                                                     \
    ". Use another member's directory, or take what is intact here with 'coolbeans recover "       \
    "--salvage'"

static bool load_record(void *machine, struct cb_span key, struct cb_span value)
{
    return jsm_load_record(machine, key, value) == JSM_LOAD_OK;
}

static bool load_state(struct survivor *s, struct cb_buf *error)
{
    struct store_error err;
    struct store_meta meta;
    s->machine = jsm_create();
    jsm_keep_bodies(s->machine, MACHINE_NO_BODIES);
    enum store_result r = store_load(s->dir.store, load_record, s->machine, &meta, &err);
    if (r != STORE_OK && r != STORE_STOPPED) {
        return CB_FAIL(error, "%s" ADVICE, err.text);
    }
    if (r != STORE_OK || (meta.index > 0 && (jsm_load_done(s->machine) != JSM_LOAD_OK ||
                                             jsm_state_digest(s->machine) != meta.state_digest))) {
        return CB_FAIL(error, "the state in %s is corrupt, or a later release wrote it" ADVICE,
                       s->dir.path);
    }
    return true;
}

bool survivor_replay(void *survivor, uint64_t index, struct cb_span bytes)
{
    struct survivor *s = survivor;
    struct entry_decoder decoder;
    struct entry_header header;
    struct jsm_entry entry;
    entry_decoder_init(&decoder);
    bool ok = entry_decode(&decoder, bytes, &header, &entry) == ENTRY_OK;
    if (ok) {
        uint64_t before_ns = jsm_stamp_ns(s->machine);
        jsm_apply(s->machine, index, &entry);
        bool is_known = s->wall_ns != 0 && jsm_clock_index(s->machine) != index;
        s->wall_ns = is_known ? s->wall_ns + jsm_stamp_ns(s->machine) - before_ns : 0;
    }
    entry_decoder_fini(&decoder);
    return ok && jsm_level(s->machine) <= JSM_LEVEL_MAX;
}

bool survivor_roster_of_log(const struct replica_remains *log, struct roster *out)
{
    *out = (struct roster){.n = 0};
    for (size_t i = 0; i < log->n_members; i++) {
        const struct replica_member *m = &log->members[i];
        char grpc[CB_ADDRESS_MAX];
        if (!roster_grpc_of_raft(m->address, grpc) ||
            !roster_add(out, m->id, cb_span_str(m->name), cb_span_str(grpc))) {
            return false;
        }
    }
    return true;
}

/* The log's members stand in for --cluster, which counts until the node has noted a change. */
static void load_identity(struct survivor *s, const struct replica_remains *log)
{
    struct identity me;
    struct identity_config config = {
        .name = s->dir.owner.node,
        .data_dir = s->dir.path,
        .store = s->dir.store,
        .owner = s->dir.owner.node,
        .owner_cluster = s->dir.cluster,
        .has_log = true,
        .is_offline = true,
    };
    if (!survivor_roster_of_log(log, &config.first)) {
        cb_die("the log in %s has an invalid membership list" ADVICE, s->dir.path);
    }
    identity_load(&me, &config);
    s->id = me.id;
    s->has_diverged = me.is_condemned;
    s->roster = me.roster;
}

static bool check_directory(const char *dir, struct cb_buf *error)
{
    char path[PATH_MAX];
    struct store_identity owner;
    struct store_error err;
    datadir_path(dir, "state", path);
    if (!datadir_is_unfinished(dir) && store_lmdb_identity(path, &owner, &err) == STORE_NOT_FOUND) {
        datadir_path(dir, "raft", path);
        return cb_file_exists(path) ? CB_FAIL(error, "%s/state/identity is missing" ADVICE, dir)
                                    : CB_FAIL(error, SURVIVOR_NO_DATA, dir);
    }
    if (replaced_kind_of(dir) == REPLACED_NOT_YET) {
        return CB_FAIL(error,
                       "the database in %s has another hard link, so its node may still use "
                       "it. Retry when the state transfer has finished",
                       dir);
    }
    return true;
}

/* Passes the entries after the stored state to `replay`, and then loads the node's identity. */
static bool read_log(struct survivor *s, replica_replay_fn replay, void *data, struct cb_buf *error)
{
    char path[PATH_MAX];
    char why[LOG_SENTENCE_MAX];
    struct store_meta meta;
    struct replica_remains log = {0};
    datadir_path(s->dir.path, "raft", path);
    store_durable(s->dir.store, &meta);
    s->cluster = s->dir.cluster;
    s->wall_ns = meta.wall_ns;
    s->last_index = meta.index;
    s->last_term = meta.term;
    const struct replica_mark applied = {meta.index, meta.term};
    if (replaced_kind_of(s->dir.path) == REPLACED_NO &&
        !replica_offline_read(path, applied, meta.appended_index, replay, data, &log, why)) {
        return CB_FAIL(error, "cannot read the log in %s: %s%s", path, why,
                       log.is_corrupt ? ADVICE : "");
    }
    if (log.last.index > s->last_index) { /* a fetched state may be ahead of the log */
        s->last_index = log.last.index;
        s->last_term = log.last.term;
    }
    load_identity(s, &log);
    return true;
}

static bool open_directory(struct survivor *s, const char *dir, struct cb_buf *error)
{
    *s = (struct survivor){0};
    if (!check_directory(dir, error)) {
        return false;
    }
    datadir_open(&s->dir, dir, "", NULL, NULL);
    return true;
}

static bool load_machine(struct survivor *s, struct cb_buf *error)
{
    return load_state(s, error) && read_log(s, survivor_replay, s, error);
}

bool survivor_open(struct survivor *s, const char *dir, struct cb_buf *error)
{
    return open_directory(s, dir, error) && load_machine(s, error);
}

static bool
note_entry(void *needs_machine, CB_UNUSED uint64_t index, CB_UNUSED struct cb_span bytes)
{
    *(bool *)needs_machine = true;
    return true;
}

bool survivor_open_to_read(struct survivor *s, const char *dir, struct cb_buf *error)
{
    struct store_meta meta;
    if (!open_directory(s, dir, error)) {
        return false;
    }
    store_durable(s->dir.store, &meta);
    bool needs_machine = meta.index == 0; /* a stream cannot start without records */
    return read_log(s, note_entry, &needs_machine, error) &&
           (!needs_machine || load_machine(s, error));
}

void survivor_close(struct survivor *s)
{
    if (s->dir.store != NULL) {
        datadir_close(&s->dir);
    }
    if (s->machine != NULL) {
        jsm_destroy(s->machine);
    }
}

static bool note_id(void *ids, const struct jsm_job_view *job)
{
    cb_buf_append(ids, &job->id, sizeof(job->id));
    return true;
}

static int rising(const void *a, const void *b)
{
    const uint64_t *x = a;
    const uint64_t *y = b;
    return (*x > *y) - (*x < *y);
}

static size_t list_ids(const struct jsm *m, struct cb_buf *ids)
{
    for (uint32_t i = 0; i < jsm_read_tube_count(m); i++) {
        struct jsm_listing l = {.tube = jsm_read_tube_name(m, i),
                                .states = JSM_STATES_ALL,
                                .steps = INT32_MAX,
                                .visit = note_id,
                                .data = ids};
        do {
            l.from = jsm_list(m, &l);
        } while (l.from != 0);
    }
    size_t n = cb_buf_len(ids) / sizeof(uint64_t);
    cb_sort(ids->base, n, sizeof(uint64_t), rising);
    return n;
}

struct reading {
    const struct survivor *survivor;
    uint64_t wall_ns;
    struct archive_sink *sink;
    struct cb_buf *error;
    const uint64_t *next, *end; /* the ids that the sink lacks */
};

/* Gives the sink the jobs up to `id`. That one gets `body` if its own is evicted. */
static bool give_jobs(struct reading *r, uint64_t id, const struct cb_span *body)
{
    const struct survivor *s = r->survivor;
    bool ok = true;
    for (; ok && r->next < r->end && *r->next <= id; r->next++) {
        struct jsm_job_view job;
        CB_ASSERT(jsm_read_job(s->machine, *r->next, &job));
        if (job.is_away && job.id == id && body != NULL) {
            job.body = *body;
        } else if (job.is_away && s->dir.store != NULL) {
            return CB_FAIL(r->error, "the database lacks the body of job %" PRIu64 ADVICE, job.id);
        }
        ok = machine_give_job(s->machine, r->wall_ns, &job, r->sink);
    }
    return ok;
}

static bool on_record(void *reading, struct cb_span key, struct cb_span value)
{
    return give_jobs(reading, jsm_seed_body_id(key), &value); /* other records have id 0 */
}

/* The bodies are stored in the order of the ids, so a walk finds them without lookups. */
static bool give_stored_jobs(struct reading *r)
{
    const struct survivor *s = r->survivor;
    struct store_error err;
    if (s->dir.store == NULL || jsm_body_use(s->machine).n_away == 0) {
        return true;
    }
    enum store_result result = store_load(s->dir.store, on_record, r, NULL, &err);
    if (result != STORE_OK && result != STORE_STOPPED) {
        return CB_FAIL(r->error, "%s" ADVICE, err.text);
    }
    return result == STORE_OK;
}

bool survivor_read(const struct survivor *s,
                   uint64_t now_ns,
                   struct archive_sink *sink,
                   struct cb_buf *error)
{
    const struct jsm *m = s->machine;
    if (m == NULL) {
        struct dump *d = dump_create(s->cluster, now_ns, sink, error);
        bool ok = dump_read_store(d, s->dir.store, s->last_index, ADVICE);
        dump_destroy(d);
        return ok;
    }
    uint64_t wall_ns = s->wall_ns != 0 ? s->wall_ns : now_ns;
    const struct archive_head head = {.cluster = s->cluster,
                                      .index = s->last_index,
                                      .taken_ns = wall_ns,
                                      .next_id =
                                          archive_skip_ids(jsm_read_next_id(m), ARCHIVE_ID_GAP)};
    struct cb_buf list = CB_BUF_NULL;
    size_t n = list_ids(m, &list);
    const uint64_t *ids = (void *)list.base;
    struct reading r = {s, wall_ns, sink, error, ids, n > 0 ? ids + n : ids};
    bool ok = machine_give_head(m, wall_ns, head, sink) && give_stored_jobs(&r) &&
              give_jobs(&r, UINT64_MAX, NULL) && machine_give_tail(m, sink);
    cb_buf_fini(&list);
    return ok;
}
