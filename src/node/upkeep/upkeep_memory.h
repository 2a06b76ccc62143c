/* Limits the memory that libraries keep. malloc keeps freed memory that lies between live blocks,
 * so without a release a node would stay at the size of its largest backlog.
 *
 * Owns:     one work item at a time.
 * Threads:  the loop's; the release runs on a worker.
 * Errors:   none. */
#ifndef CB_NODE_UPKEEP_UPKEEP_MEMORY_H
#define CB_NODE_UPKEEP_UPKEEP_MEMORY_H

#include <stdint.h>

struct uv_loop_s;

/* Zero-initialize. */
struct upkeep_memory {
    bool is_releasing;
    unsigned seconds; /* for which memory has been unused */
};

/* Sets gRPC and malloc up for the node's memory limit. Call it before rpc_create. */
void upkeep_memory_fit_libraries(uint64_t limit);
/* Call once a second with the bytes that the node knows to be in use, and its memory limit. */
void upkeep_memory_check(struct upkeep_memory *m,
                         struct uv_loop_s *loop,
                         uint64_t in_use,
                         uint64_t limit);

#endif
