/* A log entry's bytes: what is replicated, and what a node of another version must still read.
 *
 *     u32 format version | u32 length | u64 checksum of what follows
 *     u64 stamp_ns | u64 term | u64 proposer | u64 batch | u16 item count
 *     u16 the allowance plus 1, from JSM_LEVEL_ALLOWANCE on; 0 if it is not set
 *     items: u8 kind, then the kind's fields (varints, and bytes with a varint length)
 *
 * The length counts the whole entry; a log may pad it with zero bytes to a multiple of 8. The same
 * content has one form only, so that equal entries have equal bytes.
 * Owns:      the format's constants. cb_command.h encodes the commands.
 * Does not:  know what a command means.
 * Threads:   any. */
#ifndef CB_NODE_ENTRY_ENTRY_H
#define CB_NODE_ENTRY_ENTRY_H

#include <stdint.h>

#include "node/jsm/jsm.h"

#define ENTRY_FORMAT 1u
#define ENTRY_HEADER_SIZE 52u
#define ENTRY_PADDING_MAX 7u /* zero bytes after the entry */

/* Who proposed the entry and when: a node knows its own proposals again by term, proposer and batch
 * (design D5). */
struct entry_header {
    uint64_t stamp_ns;
    uint64_t term;     /* the proposer's, when it proposed */
    uint64_t proposer; /* node id */
    uint64_t batch;    /* rises with each proposal of a term, from an arbitrary start */
    struct jsm_allowance allowance;
};

#endif
