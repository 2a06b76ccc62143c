/* The bytes of the log: records in files of whole blocks.
 *
 *     u64 magic  u64 hash of all that follows  u64 seq  u64 after  u64 durable  u64 first
 *     u32 size of the record  u32 number of entries  u32 size of the base, 0: none  u32 zero
 *     u64 salt (format 3, "coollog3"; absent from format 2, "coollog2")
 *     the base: u64 index  u64 term  u64 keep, then its bytes and zeros up to a multiple of 8
 *     for each entry: u64 term  u32 length  u32 kind; then the bytes of all entries
 *
 * Little-endian. A record begins at a block and owns its last one, so that no write touches what
 * an earlier one has stored. The first record of a file has a base: whatever is left of the log
 * says what lies before it.
 *
 * `seq` rises with each record, over all files, and a record follows the one that `after` names: a
 * record that was never confirmed, or is left of an earlier use of its file, has no place.
 * `durable` is the last record that was on the disk when this one was written: a log that ends
 * before that has lost something.
 *
 * The salt is a random number that all records of one directory share. A reused file still holds
 * old job bodies, which can imitate a record and its hash. Clients never see the salt, so a reader
 * must compare it before it trusts a record anywhere but at the start of a file.
 * Owns:     nothing. Threads: any. */
#ifndef CB_NODE_LOG_LOG_RECORD_H
#define CB_NODE_LOG_LOG_RECORD_H

#include <stdint.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_span.h"

#define LOG_BLOCK 4096
#define LOG_RECORD_HEAD 64 /* without the salt */
/* Limits stored indexes and record numbers, so that sums of them cannot overflow. */
#define LOG_NUMBER_MAX (UINT64_C(1) << 62)
#define LOG_BASE_MAX 65536
/* Of an entry, beside its bytes; more than it takes. */
#define LOG_ENTRY_OVERHEAD 16

struct log_entry {
    uint64_t term;
    uint32_t kind; /* the owner's */
    struct cb_span bytes;
};

struct log_base {
    uint64_t index, term; /* of the last entry before the log; 0: there was none */
    struct cb_span bytes; /* the owner's, at most LOG_BASE_MAX */
};

struct log_record {
    uint64_t salt; /* 0: format 2 */
    uint64_t seq, after, durable;
    uint64_t first; /* entries from this index on are replaced */
    uint32_t count;
    const struct log_entry *entries;
    bool has_base;
    struct log_base base;
    uint64_t keep; /* with a base: the first entry that counts */
};

/* Whole blocks. */
size_t log_record_size(const struct log_record *r);
/* `out` has room for that; the rest of the last block is zeros. */
void log_record_write(uint8_t *out, const struct log_record *r);

/* The record at the beginning of `bytes`, whole and sound; its entries are read one by one. */
CB_MUST_USE bool log_record_read(struct cb_span bytes, struct log_record *out, size_t *size);
/* Like log_record_read, but returns false for a record with another salt, without hashing it. */
CB_MUST_USE bool
log_record_read_salted(struct cb_span bytes, uint64_t salt, struct log_record *out, size_t *size);
/* Returns whether zeros fill the last sector of a valid record, as they do even in a torn write. */
CB_MUST_USE bool log_record_is_padded(struct cb_span bytes);
/* A file of the first release (log_old.c). */
CB_MUST_USE bool log_record_is_old(struct cb_span file);
/* False: no file of records begins like this, whole, torn or not written to. */
CB_MUST_USE bool log_record_may_begin(struct cb_span file);
void log_record_entries(struct cb_span bytes, const struct log_record *r, struct log_entry *out);

#endif
