/* What term.c needs of term_entry.c. */
#ifndef CB_NODE_PROPOSER_TERM_TERM_INTERNAL_H
#define CB_NODE_PROPOSER_TERM_TERM_INTERNAL_H

#include "node/proposer/term/term.h"

/* Proposes entries, for as long as one is needed and the pipeline allows it. */
void term_propose(struct term *t, uint64_t now_ns);
bool term_needs_entry(const struct term *t, uint64_t now_ns);
/* Returns when there will be something to propose if nothing else happens, or JSM_NEVER. */
uint64_t term_next_entry_ns(const struct term *t);

#endif
