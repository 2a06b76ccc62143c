/* libraft's disk: the log (node/log), whose errors end the process (guard g5). Slow writes are
 * measured and waited for. */
#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/log/log_disk.h"
#include "node/log/log_vote.h"
#include "node/replica/replica_frame.h"
#include "node/replica/replica_internal.h"
#include "node/replica/replica_wire.h"

struct append {
    struct replica_write write;
    struct replica *r;
    struct raft_io_append *req;
    raft_io_append_cb cb;
    uint64_t first, last;
    uint64_t bytes, weight, written_ms; /* for replica_ack */
    raft_term last_term;
    struct log_entry entries[]; /* their bytes are libraft's until `cb` */
};

static void on_log_failed(void *data, const char *sentence)
{
    replica_die(data, "%s", sentence);
}

static void drop(struct cb_list *list)
{
    CB_LIST_FOREACH_SAFE(l, tmp, list)
    {
        cb_list_remove(l);
        cb_free(CB_CONTAINER(l, struct append, write.link));
    }
}

void replica_disk_drop(struct replica *r)
{
    if (r->put.submitted) {
        cb_list_remove(&r->put.write.link);
    }
    if (r->voting.is_writing) {
        cb_list_remove(&r->voting.write.link);
    }
    cb_buf_fini(&r->voting.held);
    drop(&r->writes);
    drop(&r->finished);
    if (r->log != NULL) {
        log_destroy(r->log);
    }
}

const struct histogram *replica_write_times(const struct replica *r)
{
    return &r->env.disk->write_times;
}

uint64_t replica_recent_write_us(const struct replica *r)
{
    return recent_mean_us(&r->env.disk->recent_writes);
}

/* --- appends --- */

/* A leader never holds its own back: it slows down what it proposes. While a snapshot is installed
 * libraft ignores the callback, and after it could take it for that of other entries.
 * It also ignores the callback for entries that a snapshot has removed, so those of a snapshot
 * that is being written are released. */
static bool is_held(struct replica *r, const struct append *a)
{
    if ((r->put.submitted && a->first <= r->put.mark.index) ||
        raft_state(&r->raft) == RAFT_LEADER || replica_peek(r).is_installing) {
        return false;
    }
    const struct replica_ack ack = {
        .bytes = a->bytes,
        .weight = a->weight,
        .age_ms = replica_now_ms(r) - a->written_ms,
        .is_awaited = a->last > r->leader_commit && r->link_ended == 0,
        .log_excess = replica_log_excess(r),
    };
    if (r->events.may_ack == NULL) {
        return ack.log_excess > 0;
    }
    return !r->events.may_ack(r->events.data, &ack);
}

void replica_disk_report(struct replica *r)
{
    while (!cb_list_is_empty(&r->finished)) {
        struct append *a = CB_CONTAINER(cb_list_first(&r->finished), struct append, write.link);
        if (is_held(r, a)) {
            return;
        }
        struct raft_io_append *req = a->req;
        raft_io_append_cb cb = a->cb;
        cb_list_remove(&a->write.link);
        cb_free(a);
        replica_enter(r);
        cb(req, 0);
        replica_leave(r);
    }
}

void replica_acknowledge(struct replica *r)
{
    CB_ASSERT(r->depth == 0);
    replica_disk_report(r);
}

/* What is free decides whether the leader takes more: libraft counts it in KiB. */
static void note_capacity(struct replica *r)
{
    size_t kib = log_capacity(r->log) / CB_KIB;
    r->raft_io->capacity = kib < UINT16_MAX ? (unsigned short)kib : UINT16_MAX;
}

bool replica_is_log_full(struct replica *r, uint64_t id)
{
    size_t needed_kib = log_segment_size(r->log) / 2 / CB_KIB;
    const struct replica_peer *p = id == r->id ? NULL : replica_peer_of(r, id);
    return p == NULL ? r->raft_io->capacity < needed_kib
                     : p->has_capacity && p->capacity < needed_kib;
}

/* libraft can refuse entries for that itself. But then it may refuse its own first entry of a term
 * as well, and goes on in a state that it has not told the layer above it: requests that it forgets
 * are used when they are gone, and entries of earlier terms are never committed. */
bool replica_has_room(struct replica *r)
{
    const struct raft_configuration *c = replica_peek(r).configuration;
    unsigned voters = 0;
    unsigned full = 0;
    for (unsigned i = 0; i < c->n; i++) {
        const struct raft_server *s = &c->servers[i];
        voters += s->role == RAFT_VOTER;
        full += s->role == RAFT_VOTER && replica_is_log_full(r, s->id);
    }
    return voters - full > voters / 2;
}

static void measure(struct replica *r, struct append *a)
{
    bool may_weigh = r->events.weigh != NULL && raft_state(&r->raft) == RAFT_FOLLOWER;
    for (uint64_t index = a->first; index <= a->last; index++) {
        const struct log_entry *e = &a->entries[index - a->first];
        a->bytes += e->bytes.len;
        if (may_weigh && index > r->leader_commit && e->kind == RAFT_COMMAND) {
            a->weight += r->events.weigh(r->events.data, replica_entry_frame_peek(e->bytes));
        }
    }
    a->written_ms = replica_now_ms(r);
}

static void on_appended(struct log_op *op)
{
    struct append *a = CB_CONTAINER(op, struct append, write.op);
    struct replica *r = a->r;
    r->last_term = a->last_term;
    measure(r, a);
    replica_disk_end(&a->write);
    cb_list_push_back(&r->finished, &a->write.link);
    note_capacity(r);
    replica_disk_report(r);
}

void replica_disk_begin(struct replica *r, struct replica_write *w)
{
    w->since_ms = r->awake_ms;
    cb_list_init(&w->link);
    cb_list_push_back(&r->writes, &w->link);
}

void replica_disk_end(struct replica_write *w)
{
    cb_list_remove(&w->link);
}

bool replica_has_deleted_files(const struct replica *r)
{
    return log_has_deleted_files(r->log, r->vote.file);
}

uint64_t replica_log_file_bytes(const struct replica *r)
{
    return r->log != NULL ? log_disk_bytes(r->log) : 0;
}

int replica_io_append(struct raft_io *io,
                      struct raft_io_append *req,
                      const struct raft_entry entries[],
                      unsigned n,
                      raft_io_append_cb cb)
{
    struct replica *r = replica_of_io(io);
    CB_ASSERT(n > 0 && entries[n - 1].term <= r->vote.term);
    struct append *a = cb_calloc(1, sizeof *a + n * sizeof a->entries[0]);
    a->r = r;
    a->req = req;
    a->cb = cb;
    a->last_term = entries[n - 1].term;
    replica_history_truncate(r, r->next_index - 1);
    for (unsigned i = 0; i < n; i++) {
        const struct raft_entry *e = &entries[i];
        a->entries[i] =
            (struct log_entry){e->term, (uint32_t)e->type, cb_span(e->buf.base, e->buf.len)};
        replica_size_note(r, r->next_index + i, e->buf.len);
        replica_history_append(r, e->term, e->type, a->entries[i].bytes);
    }
    a->first = r->next_index;
    a->last = a->first + n - 1;
    r->next_index += n;
    replica_threshold_set(r);
    replica_disk_begin(r, &a->write);
    log_append(r->log, &a->write.op, a->first, a->entries, n, on_appended);
    return 0;
}

/* libraft calls this before each append: what is written next says where it belongs. */
int replica_io_truncate(struct raft_io *io, raft_index index)
{
    struct replica *r = replica_of_io(io);
    CB_ASSERT(index > 0 && index <= r->next_index);
    r->next_index = index;
    return 0;
}

/* --- slow writes --- */

/* A tick that came later than this was held up, and with it the news that a write is done. */
#define AWAKE_STEP_MAX_MS 500
/* A write that takes this long is late: the disk is full or has stalled. */
#define LATE_MS 500

/* Time as this process has lived through it: a process that was frozen, or a host that was asleep,
 * learns of the writes that ended meanwhile only after the tick that wakes it. */
static void advance_awake(struct replica *r)
{
    uint64_t now_ms = replica_now_ms(r);
    uint64_t step = now_ms - r->last_tick_ms;
    r->awake_ms += step < AWAKE_STEP_MAX_MS ? step : AWAKE_STEP_MAX_MS;
    r->last_tick_ms = now_ms;
}

uint64_t replica_write_delay_ms(const struct replica *r)
{
    struct cb_list *oldest = cb_list_first(&r->writes);
    return oldest == NULL
               ? 0
               : r->awake_ms - CB_CONTAINER(oldest, struct replica_write, link)->since_ms;
}

/* A stalled disk does not stop the process: all members' disks may pause together. */
void replica_disk_check(struct replica *r)
{
    advance_awake(r);
    replica_disk_report(r); /* it may lead by now */
    note_capacity(r);
    if (replica_write_delay_ms(r) >= LATE_MS && r->awake_ms - r->disk_full_ms >= LATE_MS &&
        log_is_full(r->log)) {
        r->counters.disk_full_waits++;
        cb_log(CB_LOG_ERROR, "raft.disk-full", "err=\"the log waits for free disk space\"");
        r->disk_full_ms = r->awake_ms;
    }
}

bool replica_waits_for_room(const struct replica *r)
{
    /* It is looked at each LATE_MS. */
    return r->disk_full_ms != 0 && r->awake_ms - r->disk_full_ms < 3 * LATE_MS;
}

/* --- start --- */

/* Guard g12: one allocation for each entry and no batch, else a snapshot frees a batch of which an
 * entry is still being sent. */
static struct raft_entry *copy_entries(struct log_loaded *loaded)
{
    struct raft_entry *out = replica_wire_alloc(loaded->count * sizeof *out);
    for (size_t i = 0; i < loaded->count; i++) {
        const struct log_entry *e = &loaded->entries[i];
        out[i] = (struct raft_entry){.term = e->term, .type = (unsigned short)e->kind};
        out[i].buf = (struct raft_buffer){replica_wire_alloc(e->bytes.len), e->bytes.len};
        if (e->bytes.len > 0) {
            memcpy(out[i].buf.base, e->bytes.ptr, e->bytes.len);
        }
        log_loaded_drop(loaded, i);
    }
    return out;
}

/* Terms are stored before entries of them: else the file is not the one that was written last. */
static bool fits_the_vote(struct replica *r)
{
    if (r->last_term <= r->vote.term) {
        return true;
    }
    (void)snprintf(r->message, sizeof r->message,
                   "the stored term is %" PRIu64 ", but the raft log has an entry of term %" PRIu64
                   ": one of them is an old copy, so this node must not vote. %s",
                   r->vote.term, r->last_term, cb_recovery_advice());
    return false;
}

static enum replica_start_result open_log(struct replica *r, struct log_loaded *loaded)
{
    char sentence[LOG_SENTENCE_MAX] = "";
    const struct log_config config = {.segment_size = r->config.segment_size,
                                      .proof = r->config.appended.index,
                                      .data = r,
                                      .failed = on_log_failed};
    enum log_result result = log_open(r->disk, &config, &r->log, loaded, sentence);
    if (result == LOG_OK && log_vote_load(r->disk, &r->vote, sentence)) {
        return REPLICA_STARTED;
    }
    result = result == LOG_OK ? r->vote.result : result;
    const char *advice = result == LOG_FULL     ? "Free disk space, then start the node again"
                         : result == LOG_IO     ? "Fix that cause, then start the node again"
                         : result == LOG_DENIED ? "Then start the node again"
                                                : cb_recovery_advice();
    (void)snprintf(r->message, sizeof r->message, "cannot start from the raft log: %s. %s",
                   sentence, advice);
    if (result != LOG_DAMAGED && result != LOG_SHORTER) {
        return result == LOG_DENIED ? REPLICA_LOG_DENIED : REPLICA_LOG_IO;
    }
    return result == LOG_SHORTER ? REPLICA_LOG_SHORTER : REPLICA_LOG_UNREADABLE;
}

int replica_io_load(struct raft_io *io,
                    raft_term *term,
                    raft_id *voted_for,
                    struct raft_snapshot **snapshot,
                    raft_index *start_index,
                    struct raft_entry *entries[],
                    size_t *n_entries)
{
    struct replica *r = replica_of_io(io);
    struct log_loaded loaded;
    r->refusal = open_log(r, &loaded);
    if (r->refusal == REPLICA_STARTED) {
        r->last_term = loaded.count > 0 ? loaded.entries[loaded.count - 1].term : loaded.base.term;
        r->refusal = fits_the_vote(r) ? REPLICA_STARTED : REPLICA_LOG_UNREADABLE;
    }
    if (r->refusal != REPLICA_STARTED) {
        log_loaded_fini(&loaded);
        return RAFT_CORRUPT;
    }
    replica_snapshot_note(r, log_get_base(r->log));
    *snapshot = replica_snapshot_make(r);
    replica_history_load(r, &loaded, replica_snapshot_timeline(r, *snapshot));
    *start_index = loaded.first;
    *n_entries = loaded.count;
    *entries = loaded.count == 0 ? NULL : copy_entries(&loaded);
    *term = r->vote.term;
    *voted_for = r->vote.vote;
    r->next_index = loaded.first + loaded.count;
    r->live_above = r->next_index - 1;
    for (size_t i = 0; i < loaded.count; i++) {
        replica_size_note(r, loaded.first + i, loaded.entries[i].bytes.len);
    }
    log_loaded_fini(&loaded);
    log_start(r->log);
    note_capacity(r);
    cb_log(CB_LOG_INFO, "raft.vote", "term=%llu vote=%llu", *term, *voted_for);
    return 0;
}
