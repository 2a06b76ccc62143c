/* The term that a member has seen last, and whom it voted for in it (design D12): a file of its own
 * beside the log, "term-vote", since an election waits for it and nothing else does.
 *
 *     "coolvote" | u64 1, the format | u64 term | u64 vote, 0: none | u64 cb_hash of all before
 *
 * Little-endian. It is overwritten where it lies: that needs no room on a full disk, where members
 * go on to vote, and the 40 bytes lie in one sector, so that a loss of power leaves the old ones or
 * the new ones. Anything else is seen and refused.
 * Owns:     the open file. Threads: one; every call waits for the disk. */
#ifndef CB_NODE_LOG_LOG_VOTE_H
#define CB_NODE_LOG_LOG_VOTE_H

#include "node/log/log.h"
#include "node/log/log_disk.h"

#define LOG_VOTE_FILE "term-vote"

struct log_vote {
    uint64_t term, vote;
    struct log_file *file;  /* NULL: there is none yet */
    enum log_result result; /* of log_vote_load */
};

/* No such file is term 0. False: v->result and `sentence` give the cause. */
CB_MUST_USE bool
log_vote_load(struct log_disk *disk, struct log_vote *v, char sentence[static LOG_SENTENCE_MAX]);
/* Returns an errno. */
CB_MUST_USE int
log_vote_store(struct log_disk *disk, struct log_vote *v, uint64_t term, uint64_t vote);

#endif
