/* Any folder opens as a log or is refused with a message, and log_read and log_salvage agree with
 * log_open. Each piece of the input is a byte that selects a file, a byte that selects a checksum
 * for this target to fill in, and bytes to append to the file. */
#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "fuzz/pieces.h"
#include "node/log/log_salvage.h"
#include "node/log/log_vote.h"
#include "support/fake_log_disk.h"

enum seal { RAW, RECORD, OLD_BATCH, OLD_META, VOTE, SEALS };

static const char *const names[] = {"open-1",         "open-2",
                                    "open-3",         "0000000000000001-0000000000000002",
                                    "snapshot-1-1-1", "snapshot-1-1-1.meta",
                                    LOG_VOTE_FILE};
#define FILES (sizeof names / sizeof names[0])

/* Returns libraft's checksum. */
static uint32_t crc_of(const uint8_t *p, size_t len)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < len; i++) {
        crc ^= (uint32_t)p[i] << 24;
        for (unsigned bit = 0; bit < 8; bit++) {
            crc = crc << 1 ^ (crc >> 31) * 0x04c11db7u;
        }
    }
    return crc;
}

static void append(struct cb_buf *file, enum seal seal, const uint8_t *bytes, size_t len)
{
    uint8_t *p = cb_buf_reserve(file, len + LOG_BLOCK);
    memset(p, 0, len + LOG_BLOCK);
    memcpy(p, bytes, len);
    size_t data_at = 16 + 16 * (size_t)p[8];
    if (seal == RECORD && len >= LOG_RECORD_HEAD) {
        cb_store_le(p + 48, len, 4);
        cb_store_le(p + 8, cb_hash(p + 16, len - 16), 8);
    } else if (seal == OLD_BATCH && len >= data_at) {
        cb_store_le(p, crc_of(p + 8, data_at - 8), 4);
        cb_store_le(p + 4, crc_of(p + data_at, len - data_at), 4);
    } else if (seal == OLD_META && len >= 16) {
        cb_store_le(p + 8, crc_of(p + 16, len - 16), 8);
    } else if (seal == VOTE) {
        cb_store_le(p + 32, cb_hash(p, 32), 8);
    }
    cb_buf_commit(file, seal == RECORD ? (len + LOG_BLOCK - 1) / LOG_BLOCK * LOG_BLOCK : len);
}

static void check(struct fake_log_disk *disk)
{
    const struct log_config config = {.segment_size = 256 * CB_KIB};
    char sentence[LOG_SENTENCE_MAX] = "";
    struct log_loaded seen, opened;
    struct log_vote vote;
    struct log *l;
    uint64_t steps = disk->steps;
    enum log_result result = log_read(&disk->base, 0, &seen, sentence);
    struct log_remains remains;
    CB_ASSERT(log_salvage(&disk->base, 0, &remains, sentence) == result);
    log_remains_fini(&remains);
    CB_ASSERT(log_open(&disk->base, &config, &l, &opened, sentence) == result);
    CB_ASSERT(seen.first == opened.first && seen.count == opened.count);
    if (result == LOG_OK) {
        CB_ASSERT(opened.first > 0 && opened.first <= opened.base.index + 1);
        log_destroy(l);
    } else {
        CB_ASSERT(result == LOG_DAMAGED && sentence[0] != '\0' && disk->steps == steps);
    }
    CB_ASSERT(log_vote_load(&disk->base, &vote, sentence) || vote.result == LOG_DAMAGED);
    log_loaded_fini(&seen);
    log_loaded_fini(&opened);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span rest = cb_span(data, size), piece;
    struct cb_buf files[FILES] = {{0}};
    struct fake_log_disk disk;
    fake_log_disk_init(&disk, 1, &(struct fake_log_clock){0});
    while (pieces_next(&rest, &piece) && piece.len >= 2) {
        append(&files[piece.ptr[0] % FILES], piece.ptr[1] % SEALS, piece.ptr + 2, piece.len - 2);
    }
    for (size_t i = 0; i < FILES; i++) {
        if (cb_buf_len(&files[i]) > 0) {
            fake_log_disk_put(&disk, names[i], cb_buf_span(&files[i]));
        }
        cb_buf_fini(&files[i]);
    }
    check(&disk);
    check(&disk); /* reads what the first start wrote */
    fake_log_disk_fini(&disk);
    return 0;
}
