/* The log of a member on its disk: entries by index, and with them what lies before the first one.
 *
 * What was appended is there after any crash once `done` was called, in the order of the calls.
 * Everything is a record in one sequence (log_record.h), written behind the last one into files
 * that were made and filled ahead of need: so appending, cutting and starting anew are the same
 * write, touch no metadata, and need no room that is not there already.
 *
 * Disk use. Let R be the size of the records from the oldest retained entry on (the entries' bytes,
 * plus at most LOG_BLOCK + 128 for each entry), and S the segment size. Records do not span files,
 * so the unused ends of files can add up to R again. While no record is larger than S:
 *   - the files never exceed 2 * (the largest R so far) + 4 * S, and one S more during log_open;
 *   - when R falls, they shrink at once to at most 2 * R + 2 * S, plus 3 to 6 spare files.
 * On a full disk the log keeps reusing its files, also after a restart. A file becomes free only
 * through log_set_base, which is a write too: call it before log_capacity reaches 0.
 *
 * Memory use. log_open holds the retained entries and one file. An idle log keeps at most 5 MiB.
 *
 * Owns:     its files in one folder; the entries' bytes are the caller's until `done`.
 * Does not: know what an entry means, nor how a disk is reached (log_disk.h).
 * Threads:  one. `done` comes from the loop, never from within a call.
 * Errors:   a full disk is waited for; any other error goes to `failed` as a sentence. A folder
 *           that cannot be trusted is a result of log_open, with a sentence.
 * Stops:    with the process, or by log_destroy, which tells nobody anything. */
#ifndef CB_NODE_LOG_LOG_H
#define CB_NODE_LOG_LOG_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "node/log/log_record.h"

struct log;
struct log_disk;
struct log_file;

struct log_config {
    size_t segment_size; /* of a file, a multiple of LOG_BLOCK; 0: CB_RAFT_SEGMENT_SIZE */
    /* What was noted elsewhere of log_durable, or by the first release of its last entry; 0:
     * nothing. A log that ends before that has lost what it confirmed. */
    uint64_t proof;
    void *data;
    /* A sentence for the operator; must not return. */
    void (*failed)(void *data, const char *sentence);
};

enum log_result {
    LOG_OK,
    LOG_DAMAGED, /* what is on the disk is not what was written there */
    LOG_SHORTER, /* it has lost entries that it confirmed, or is not the log of this member */
    LOG_FULL,    /* there is no room to open it */
    LOG_DENIED,  /* wrong owner or mode; the message has the command that fixes it */
    LOG_IO,      /* a system call failed; the data may be intact, and a retry may succeed */
};

#define LOG_SENTENCE_MAX 384

/* What log_open has found. The bytes live until log_loaded_fini. */
struct log_loaded {
    struct log_base base;
    uint64_t first; /* index of entries[0] */
    struct log_entry *entries;
    size_t count;
};

/* Reads the folder, finishes what a crash has left half done, takes over the files of the first
 * release. `sentence` is set unless the result is LOG_OK. */
CB_MUST_USE enum log_result log_open(struct log_disk *disk,
                                     const struct log_config *config,
                                     struct log **out,
                                     struct log_loaded *loaded,
                                     char sentence[static LOG_SENTENCE_MAX]);
/* Reads the log like log_open, but changes nothing. After LOG_DAMAGED or LOG_SHORTER, `loaded` has
 * the entries before the fault, which may begin later than its base. */
CB_MUST_USE enum log_result log_read(struct log_disk *disk,
                                     uint64_t proof,
                                     struct log_loaded *loaded,
                                     char sentence[static LOG_SENTENCE_MAX]);
/* Frees the bytes of entries[i], so that a caller who copies them does not hold the log twice. The
 * entry's length stays valid. */
void log_loaded_drop(struct log_loaded *loaded, size_t i);
/* Makes files ahead from now on: the loop is there. */
void log_start(struct log *l);
void log_loaded_fini(struct log_loaded *loaded);
/* Frees the memory, as a crash does. */
void log_destroy(struct log *l);

/* Writes the first entries into a folder that has none. False: `sentence` says why. */
CB_MUST_USE bool log_create(struct log_disk *disk,
                            const struct log_entry *entries,
                            size_t count,
                            char sentence[static LOG_SENTENCE_MAX]);
/* The same for a log that begins behind `base`, and has no entry yet. */
CB_MUST_USE bool log_create_behind(struct log_disk *disk,
                                   const struct log_base *base,
                                   char sentence[static LOG_SENTENCE_MAX]);

/* The caller's, untouched until `done`. */
struct log_op {
    struct cb_list link;
    struct log_record record;
    void (*done)(struct log_op *op);
};

/* `count` entries from `first` on; whatever the log has from there on is replaced. */
void log_append(struct log *l,
                struct log_op *op,
                uint64_t first,
                const struct log_entry *entries,
                uint32_t count,
                void (*done)(struct log_op *op));
/* What lies before the log from now on. Entries before `keep` may go. `is_anew`: the others too,
 * the log begins behind `base`. */
void log_set_base(struct log *l,
                  struct log_op *op,
                  const struct log_base *base,
                  uint64_t keep,
                  bool is_anew,
                  void (*done)(struct log_op *op));

/* The number of the last record that is on the disk, with all before it: it only rises. */
uint64_t log_durable(const struct log *l);
const struct log_base *log_get_base(const struct log *l);
/* Bytes that can be written without making another file. */
size_t log_capacity(const struct log *l);
/* Returns the size of all log files, including spares and a file being created. Does no I/O. */
uint64_t log_disk_bytes(const struct log *l);
/* Returns true if a file that the log uses, or the vote's, was deleted, moved or replaced. The log
 * continues without it. `vote` is NULL until a vote is stored. */
bool log_has_deleted_files(const struct log *l, const struct log_file *vote);
/* Of a file, as it was configured. */
size_t log_segment_size(const struct log *l);
/* Something waits, and the disk is full. */
bool log_is_full(const struct log *l);

#endif
