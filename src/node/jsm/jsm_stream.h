/* Reads the jobs of a stored state one at a time, in memory that does not grow with their number.
 *
 * Its machine gets the tubes, pauses, clients, policies and schedules. All other records only
 * count toward the digest, so a stream checks less than a load does.
 * Owns:     the machine, which can only be read.
 * Threads:  one.
 * Errors:   false, if the records are invalid; only jsm_stream_fini may follow. */
#ifndef CB_NODE_JSM_JSM_STREAM_H
#define CB_NODE_JSM_JSM_STREAM_H

#include "node/jsm/jsm.h"

struct jsm_stream {
    struct jsm *machine;
    struct jsm_job *job; /* the machine's only one, which is in no queue; may be NULL */
    enum cb_state state; /* in its record */
    bool has_all_tubes;
};

void jsm_stream_init(struct jsm_stream *s);
void jsm_stream_fini(struct jsm_stream *s);
/* Takes the next record, in the order of the keys. Sets `out` to the job that the record completes,
 * or its id to 0. The job is borrowed until the next call. From the first job on, the machine has
 * all tubes and pauses. */
CB_MUST_USE bool jsm_stream_record(struct jsm_stream *s,
                                   struct cb_span key,
                                   struct cb_span value,
                                   struct jsm_job_view *out);
/* Returns true if the records were those of a state with that digest. */
CB_MUST_USE bool jsm_stream_done(struct jsm_stream *s, uint64_t digest);

#endif
