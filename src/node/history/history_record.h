/* How an event changes a job's record. Times are milliseconds of the cluster's clock.
 *
 * Owns:     nothing; a record borrows from the events.
 * Threads:  any. */
#ifndef CB_NODE_HISTORY_HISTORY_RECORD_H
#define CB_NODE_HISTORY_HISTORY_RECORD_H

#include "common/wire/wire_history.h"
#include "node/history/history_batch.h"

struct history_record {
    struct wire_record fields; /* without steps there is no record */
    struct cb_span kept_in;    /* empty: it has only error texts, and ends with its job */
    uint64_t share;            /* as in struct history_item */
};

/* Makes the record empty, without the cost of zeroing its steps. */
void history_record_clear(struct history_record *r);
void history_record_apply(struct history_record *r, const struct history_item *event);
/* Removes the steps that happened outside the namespace. Returns true if the record's last move
 * leads outside. */
bool history_record_confine(struct history_record *r, struct cb_span ns);
/* Removes everything that needs `keep`. */
void history_record_strip(struct history_record *r);

#endif
