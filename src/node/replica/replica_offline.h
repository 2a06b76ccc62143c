/* The log of a member that does not run: reading what is left of one, and writing the first one of
 * a cluster that starts with a state.
 *
 * Owns:     nothing; the caller keeps other processes out of the folder.
 * Threads:  one; calls wait for the disk.
 * Errors:   false with a sentence. */
#ifndef CB_NODE_REPLICA_REPLICA_OFFLINE_H
#define CB_NODE_REPLICA_REPLICA_OFFLINE_H

#include "node/log/log_salvage.h"
#include "node/replica/replica.h"

struct replica_remains {
    struct replica_mark last;                            /* entry of the log, committed or not */
    struct replica_member members[CB_CLUSTER_NODES_MAX]; /* as of that entry */
    size_t n_members;                                    /* 0: they were lost with the log */
    bool is_corrupt; /* a node would refuse this log; `sentence` has the cause */
};

/* False: the entry can't be read. */
typedef bool (*replica_replay_fn)(void *data, uint64_t index, struct cb_span entry);

/* Hands over the owner's entries after `applied`, and changes nothing. `proof` is as in
 * log_config. */
CB_MUST_USE bool replica_offline_read(const char *folder,
                                      struct replica_mark applied,
                                      uint64_t proof,
                                      replica_replay_fn replay,
                                      void *data,
                                      struct replica_remains *out,
                                      char sentence[static LOG_SENTENCE_MAX]);

/* Reads the intact entries of a log that may be corrupt. In `found`, an entry's bytes are the
 * owner's, or empty for Raft's own entries. `out` gets the members and `is_corrupt`. Returns false
 * if this user may not read the log. `found` needs log_remains_fini either way. */
CB_MUST_USE bool replica_offline_salvage(const char *folder,
                                         uint64_t proof,
                                         struct log_remains *found,
                                         struct replica_remains *out,
                                         char sentence[static LOG_SENTENCE_MAX]);

/* The log of a cluster of one, into an empty folder. It begins behind a snapshot at `state`, so
 * whoever joins fetches that state. */
CB_MUST_USE bool replica_offline_found(const char *folder,
                                       const struct replica_member *self,
                                       struct replica_mark state,
                                       char sentence[static LOG_SENTENCE_MAX]);

#endif
