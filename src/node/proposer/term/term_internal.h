/* What the files of a term share. */
#ifndef CB_NODE_PROPOSER_TERM_TERM_INTERNAL_H
#define CB_NODE_PROPOSER_TERM_TERM_INTERNAL_H

#include "node/proposer/term/term.h"

/* ---- term_entry.c ---- */

/* Proposes entries, for as long as one is needed and the pipeline allows it. */
void term_propose(struct term *t, uint64_t now_ns);
bool term_needs_entry(const struct term *t, uint64_t now_ns);
/* Returns when there will be something to propose if nothing else happens, or JSM_NEVER. */
uint64_t term_next_entry_ns(const struct term *t);

/* ---- term_background.c ---- */

/* Updates the capacity for background work. Call it before a turn's entries. */
void term_background_check(struct term *t, uint64_t now_ns);
/* Returns when the next entry can have an allowance above 0. */
uint64_t term_background_next_ns(const struct term *t);
void term_background_allow(struct term *t, struct draft *d, uint64_t now_ns);
void term_background_applied(struct term *t);

#endif
