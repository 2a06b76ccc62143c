#include "node/replica/replica_offline.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_bytes.h"
#include "node/log/log_uv.h"
#include "node/log/log_vote.h"
#include "node/replica/replica_frame.h"
#include "node/replica/replica_internal.h"

/* A snapshot in the log (replica_snapshot.c) has an index and a length before its marker. */
#define MARKER_AT (8 + 4)
#define MEMBERS_AT (MARKER_AT + REPLICA_MARKER_SIZE)

static bool read_members(struct cb_span bytes, struct replica_remains *out)
{
    const struct raft_buffer buf = {(void *)(uintptr_t)bytes.ptr, bytes.len}; /* it only reads */
    struct raft_configuration conf;
    if (raft_configuration_decode(&buf, &conf) != 0) {
        return false;
    }
    out->n_members = conf.n < CB_CLUSTER_NODES_MAX ? conf.n : CB_CLUSTER_NODES_MAX;
    for (size_t i = 0; i < out->n_members; i++) {
        replica_member_of(&conf.servers[i], &out->members[i]);
    }
    raft_configuration_close(&conf);
    return true;
}

/* False also when entries between the state and the log are gone. */
static bool read_base(const struct log_base *base, uint64_t applied, struct replica_remains *out)
{
    struct cb_span b = base->bytes;
    uint64_t needed;
    *out = (struct replica_remains){.last = {base->index, base->term}};
    return base->index == 0 ||
           (b.len > MEMBERS_AT &&
            replica_marker_read(cb_span(b.ptr + MARKER_AT, REPLICA_MARKER_SIZE), &needed) &&
            needed <= applied &&
            read_members(cb_span(b.ptr + MEMBERS_AT, b.len - MEMBERS_AT), out));
}

/* Returns `result`, or LOG_DAMAGED if the entries are intact but the term and vote are not. */
static enum log_result
check_vote(struct log_disk *disk, enum log_result result, char sentence[static LOG_SENTENCE_MAX])
{
    struct log_vote vote = {0};
    if (result == LOG_OK && !log_vote_load(disk, &vote, sentence) && vote.result == LOG_DAMAGED) {
        result = LOG_DAMAGED;
    }
    if (vote.file != NULL) {
        disk->ops->close(disk, vote.file);
    }
    return result;
}

bool replica_offline_read(const char *folder,
                          struct replica_mark applied,
                          uint64_t proof,
                          replica_replay_fn replay,
                          void *data,
                          struct replica_remains *out,
                          char sentence[static LOG_SENTENCE_MAX])
{
    struct log_loaded loaded;
    struct log_disk *disk = log_uv_open(NULL, folder);
    enum log_result result = check_vote(disk, log_read(disk, proof, &loaded, sentence), sentence);
    log_uv_close(disk);
    bool ok = result == LOG_OK && read_base(&loaded.base, applied.index, out);
    for (size_t i = 0; ok && i < loaded.count; i++) {
        const struct log_entry *e = &loaded.entries[i];
        uint64_t index = loaded.first + i;
        struct cb_span bytes;
        out->last = (struct replica_mark){index, e->term};
        if (e->kind == RAFT_CHANGE) {
            ok = read_members(e->bytes, out);
        } else if (e->kind == RAFT_COMMAND && index > applied.index) {
            ok = replica_entry_frame_read(e->bytes, index, &bytes) && replay(data, index, bytes);
        }
    }
    out->is_corrupt = !ok && result != LOG_DENIED;
    if (result == LOG_OK && !ok) {
        (void)snprintf(sentence, LOG_SENTENCE_MAX,
                       "entry %" PRIu64 " is missing, corrupt, or from a later release",
                       out->last.index);
    }
    log_loaded_fini(&loaded);
    return ok;
}

/* Unwraps the entries. One that cannot be read is dropped, and the next then follows nothing. */
static void unwrap_entries(struct log_remains *found, struct replica_remains *out)
{
    size_t n = 0;
    bool is_after_drop = false;
    for (size_t i = 0; i < found->count; i++) {
        struct log_found f = found->entries[i];
        struct cb_span bytes = CB_SPAN_NULL;
        if (f.entry.kind == RAFT_CHANGE && f.index > found->base.index) {
            (void)read_members(f.entry.bytes, out); /* the previous list stays otherwise */
        }
        if (f.entry.kind == RAFT_COMMAND &&
            !replica_entry_frame_read(f.entry.bytes, f.index, &bytes)) {
            is_after_drop = true;
            continue;
        }
        f.entry.bytes = bytes;
        f.follows = f.follows && !is_after_drop;
        found->entries[n++] = f;
        is_after_drop = false;
    }
    found->count = n;
    found->is_cut = found->is_cut || is_after_drop;
}

bool replica_offline_salvage(const char *folder,
                             uint64_t proof,
                             struct log_remains *found,
                             struct replica_remains *out,
                             char sentence[static LOG_SENTENCE_MAX])
{
    struct log_disk *disk = log_uv_open(NULL, folder);
    enum log_result result = check_vote(disk, log_salvage(disk, proof, found, sentence), sentence);
    log_uv_close(disk);
    (void)read_base(&found->base, UINT64_MAX, out); /* without it, only entries name members */
    unwrap_entries(found, out);
    out->is_corrupt = result != LOG_OK;
    return result != LOG_DENIED;
}

static void encode_base(const struct replica_member *self, uint64_t index, struct cb_buf *out)
{
    const struct replica_config config = {.members = self, .member_count = 1};
    struct raft_configuration conf;
    struct raft_buffer members;
    uint8_t marker[REPLICA_MARKER_SIZE];
    replica_configuration(&config, &conf);
    CB_ASSERT(raft_configuration_encode(&conf, &members) == 0);
    replica_marker_write(marker, index);
    cb_put_u64(out, index);
    cb_put_u32(out, sizeof(marker));
    cb_buf_append(out, marker, sizeof(marker));
    cb_buf_append(out, members.base, members.len);
    raft_free(members.base);
    raft_configuration_close(&conf);
}

bool replica_offline_found(const char *folder,
                           const struct replica_member *self,
                           struct replica_mark state,
                           char sentence[static LOG_SENTENCE_MAX])
{
    struct log_disk *disk = log_uv_open(NULL, folder);
    struct log_vote vote = {0};
    struct cb_buf bytes = CB_BUF_NULL;
    encode_base(self, state.index, &bytes);
    const struct log_base base = {state.index, state.term, cb_buf_span(&bytes)};
    int error = log_vote_store(disk, &vote, state.term, 0);
    if (error != 0) {
        (void)snprintf(sentence, LOG_SENTENCE_MAX, "cannot write " LOG_VOTE_FILE ": %s",
                       strerror(error));
    }
    bool ok = error == 0 && log_create_behind(disk, &base, sentence);
    if (vote.file != NULL) {
        disk->ops->close(disk, vote.file);
    }
    cb_buf_fini(&bytes);
    log_uv_close(disk);
    return ok;
}
