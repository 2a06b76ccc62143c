/* What the files of this folder share. */
#ifndef CB_NODE_LOG_LOG_INTERNAL_H
#define CB_NODE_LOG_LOG_INTERNAL_H

#include <stdio.h>

#include "node/log/log.h"
#include "node/log/log_disk.h"

/* A file of the folder as it was found. */
struct log_image {
    struct cb_list link;
    char name[LOG_NAME_MAX];
    size_t size;
    enum { LOG_SPARE, LOG_OLD_CLOSED, LOG_OLD_OPEN, LOG_OWN } kind; /* in the order of the log */
    uint64_t number;                                                /* N of "open-N" */
    uint64_t first_seq, after, salt;                                /* of its first record */
    uint64_t last_seq;  /* of those that follow it in a row */
    size_t end;         /* behind them */
    uint64_t low, last; /* the lowest index that one of them replaces, the highest it has */
    bool is_used;       /* the log goes through it */
};

/* The log as it becomes, record by record. Owns the bytes of its base and entries. */
struct log_replay {
    struct log_base base;
    uint64_t keep;
    uint64_t first;
    struct log_entry *entries;
    size_t count, cap;
    uint64_t seq; /* of the last record; 0: none but those of the first release */
};

/* Entries from `first` on are these. False: some before them are missing. */
CB_MUST_USE bool log_replay_entries(struct log_replay *r,
                                    uint64_t first,
                                    const struct log_entry *entries,
                                    uint32_t count);
/* Entries before `keep` do not count. */
void log_replay_keep(struct log_replay *r, uint64_t keep);
/* The index behind the last entry. */
uint64_t log_replay_next(const struct log_replay *r);

/* Drops all entries; the next one has the index `first`. */
void log_replay_restart(struct log_replay *r, uint64_t first);
/* Applies the record that was read from `bytes`. Returns false like log_replay_entries. */
CB_MUST_USE bool
log_replay_record(struct log_replay *r, struct cb_span bytes, const struct log_record *record);
/* Replaces `to`, which owns its bytes, with a copy of `from`. */
void log_base_copy(struct log_base *to, const struct log_base *from);

/* log_error.c: writes the message for a failed disk operation, and returns its class. */
enum log_result log_error(struct log_disk *disk,
                          const char *verb,
                          const char *name,
                          int error,
                          char sentence[static LOG_SENTENCE_MAX]);

/* log_read.c: the contents of the folder. */
struct log_reader {
    struct log_disk *disk;
    struct cb_list images;
    struct cb_buf file; /* the one file that is in memory */
    struct log_replay replay;
    uint64_t salt;   /* 0: no file of format 3 was found */
    uint64_t reach;  /* the highest record number or entry index in a file's run of records */
    uint64_t seen;   /* the highest record number, whether the record counts or not */
    uint64_t proven; /* the highest record that another record reports as durable */
    uint64_t names;  /* the highest N of "open-N" */
    bool is_mixed;   /* files have different salts, so none can be trusted */
    enum log_result result;
    char *sentence;
};

/* Returns whether a file of that name holds entries. */
bool log_is_own_name(const char *name);
/* Reads the folder into `o`, and sets o->result. */
void log_reader_init(struct log_reader *o,
                     struct log_disk *disk,
                     uint64_t proof,
                     char sentence[static LOG_SENTENCE_MAX]);
/* Moves the base and the entries to `loaded`, and frees the rest. */
void log_reader_fini(struct log_reader *o, struct log_loaded *loaded);
/* Reads a file into o->file. Returns false and sets o->result if that fails. */
CB_MUST_USE bool log_reader_load(struct log_reader *o, const char *name);
/* Reports corruption, unless another failure was reported before. Returns false. */
bool log_reader_corrupt(struct log_reader *o, const char *fmt, ...) CB_PRINTF(2, 3);

/* log_old.c: what there is of the first release. */
CB_MUST_USE bool log_old_replay(struct log_reader *o);
/* Names the open files that stay in use by their entries. They do not record their first index, and
 * the files that tell it are removed before them. Returns 0, or an errno. */
CB_MUST_USE int log_old_close(struct log_reader *o);
/* What of it is not needed from now on, beside files of the log. */
void log_old_remove(struct log_disk *disk);

/* A file that the log uses. */
struct log_segment {
    struct cb_list link;
    char name[LOG_NAME_MAX];
    struct log_file *file; /* NULL: it is not open */
    size_t size;
    size_t used;
    uint64_t first_seq, last_seq; /* of its records */
    uint64_t last;                /* the highest index that it has had */
    bool is_named;                /* by its records */
    bool is_reusable; /* has the configured size, and no attempt to reuse it has failed */
};

/* One job at a time that waits for the disk, on another thread. */
struct log_chore {
    enum log_chore_kind { LOG_PREPARE, LOG_NAME, LOG_REUSE, LOG_REMOVE } kind;
    struct log_disk *disk;
    struct log_segment *segment;
    char name[LOG_NAME_MAX]; /* the new one */
    size_t fill_step;        /* of a new file */
    bool is_renamed;         /* the file has the new name, even if a later step failed */
    int error;
};

struct log {
    struct log_disk *disk;
    struct log_config config;
    struct cb_list segments; /* oldest first; the last one is written to */
    struct cb_list spares;   /* full of zeros, or without a first record */
    unsigned n_spares;
    size_t wanted;        /* a record waits for a file with so much room; 0: none does */
    uint64_t next_number; /* of a file */

    uint64_t salt;
    struct log_base base; /* its bytes are ours */
    uint64_t keep;
    uint64_t keep_durable; /* files with lower entries alone are not needed */
    uint64_t next;         /* the index behind the last entry */
    uint64_t seq;          /* of the last record that was written */
    uint64_t durable;      /* of the last one that is on the disk, with all before it */

    struct cb_list waiting; /* struct log_op: not written yet */
    struct cb_list writes;  /* struct write: under way, oldest first */
    unsigned n_writes;
    struct cb_list idle; /* struct write: to be used again */

    struct log_chore chore;
    bool is_busy;          /* with it */
    bool is_resting;       /* no chore starts before a timer has fired */
    bool is_growth_paused; /* no file is created before a timer has fired */
    bool is_cramped;       /* the last attempt to create a file found the disk full */
    bool is_full;          /* the disk, when it was last asked for room */
};

void log_take_base(struct log *l, const struct log_base *base, uint64_t keep);
/* Writes what waits, as far as there is a place for it. */
void log_submit(struct log *l);
[[noreturn]] void log_fail(struct log *l, const char *what, const char *name, int error);
void log_name_open(char out[static LOG_NAME_MAX], uint64_t number);
void log_name_full(char out[static LOG_NAME_MAX], uint64_t first_seq, uint64_t last_seq);

/* log_files.c */
struct log_segment *log_segment_create(const char *name, size_t size);
/* Overwrites the first `size` bytes with zeros, the first block first. Returns an errno. */
int log_file_wipe(struct log_disk *disk, struct log_file *file, size_t size);
/* Looks for the next job. */
void log_files_turn(struct log *l);
void log_files_drop(struct log *l);

#endif
