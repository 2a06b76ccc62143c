/* The recent grants under a rate, as a sliding window. Grants that are close together share a
 * bucket, which has the stamp of the last of them.
 *
 * Owns:     nothing; a zeroed one is empty.
 * Threads:  one. */
#ifndef CB_NODE_JSM_INDEX_GRANTS_H
#define CB_NODE_JSM_INDEX_GRANTS_H

#include "common/base/cb_bytes.h"

#define JSM_RATE_BUCKETS 18

struct jsm_grants {
    uint32_t n;
    uint64_t sum;
    uint64_t opened_ns; /* of the last bucket */
    struct {
        uint64_t stamp_ns, count;
    } buckets[JSM_RATE_BUCKETS]; /* oldest first */
};

void jsm_grants_add(struct jsm_grants *g, uint64_t now_ns, uint64_t period_ns, uint64_t stamp_ns);
/* Removes the grant that was added with this stamp. Returns false if no bucket can have it. */
bool jsm_grants_refund(struct jsm_grants *g, uint64_t stamp_ns);
/* Frees the first `n` buckets. */
void jsm_grants_free(struct jsm_grants *g, uint32_t n);
void jsm_grants_encode(const struct jsm_grants *g, struct cb_buf *out);
void jsm_grants_decode(struct jsm_grants *g, struct cb_reader *r);

#endif
