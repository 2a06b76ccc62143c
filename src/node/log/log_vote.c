#include "node/log/log_vote.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "node/log/log_internal.h"

#define MAGIC "coolvote"
#define FORMAT 1
#define HASHED 32
#define SIZE (HASHED + 8)

/* As the file is made: no vote was stored there yet. Who has taken part since has a log that says
 * so. */
static bool is_blank(struct cb_span s)
{
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] != 0) {
            return false;
        }
    }
    return true;
}

static const char *fault_of(struct cb_span s)
{
    if (is_blank(s)) {
        return NULL;
    }
    if (s.len < SIZE) {
        return "is truncated";
    }
    if (cb_load_le(s.ptr + HASHED, 8) != cb_hash(s.ptr, HASHED)) {
        return "does not match its checksum";
    }
    if (!is_blank(cb_span(s.ptr + SIZE, s.len - SIZE))) {
        return "has unexpected data after the term and the vote";
    }
    bool is_known = memcmp(s.ptr, MAGIC, 8) == 0 && cb_load_le(s.ptr + 8, 8) == FORMAT;
    return is_known ? NULL : "was written by another version of coolbeans";
}

bool log_vote_load(struct log_disk *disk,
                   struct log_vote *v,
                   char sentence[static LOG_SENTENCE_MAX])
{
    struct cb_buf bytes = CB_BUF_NULL;
    size_t size;
    *v = (struct log_vote){0};
    int error = disk->ops->read(disk, LOG_VOTE_FILE, &bytes);
    if (error == ENOENT) {
        return true;
    }
    const char *fault = error == 0 ? fault_of(cb_buf_span(&bytes)) : NULL;
    if (error == 0 && fault == NULL) {
        bool is_stored = cb_buf_len(&bytes) >= SIZE;
        v->term = is_stored ? cb_load_le(cb_buf_span(&bytes).ptr + 16, 8) : 0;
        v->vote = is_stored ? cb_load_le(cb_buf_span(&bytes).ptr + 24, 8) : 0;
        error = disk->ops->open(disk, LOG_VOTE_FILE, &v->file, &size);
    }
    cb_buf_fini(&bytes);
    if (error != 0) {
        v->result = log_error(disk, "load", LOG_VOTE_FILE, error, sentence);
    } else if (fault != NULL) {
        v->result = LOG_DAMAGED;
        (void)snprintf(sentence, LOG_SENTENCE_MAX, "%s, with this node's term and vote: %s",
                       LOG_VOTE_FILE, fault);
    }
    return v->result == LOG_OK;
}

int log_vote_store(struct log_disk *disk, struct log_vote *v, uint64_t term, uint64_t vote)
{
    int error = 0;
    if (v->file == NULL) {
        error = disk->ops->create(disk, LOG_VOTE_FILE, LOG_BLOCK, LOG_ZEROS_MAX, &v->file);
    }
    if (error != 0) {
        return error;
    }
    uint8_t *block = cb_aligned_malloc(LOG_BLOCK, LOG_BLOCK);
    memset(block, 0, LOG_BLOCK);
    memcpy(block, MAGIC, 8);
    cb_store_le(block + 8, FORMAT, 8);
    cb_store_le(block + 16, term, 8);
    cb_store_le(block + 24, vote, 8);
    cb_store_le(block + HASHED, cb_hash(block, HASHED), 8);
    error = disk->ops->write_now(disk, v->file, 0, cb_span(block, LOG_BLOCK));
    cb_free(block);
    if (error == 0) {
        v->term = term;
        v->vote = vote;
    }
    return error;
}
