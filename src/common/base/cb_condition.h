/* Which jobs count as failed or retrying. `expire` depends on cb_condition_of_body, so a change
 * of its results needs a feature level.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_CONDITION_H
#define CB_COMMON_BASE_CB_CONDITION_H

#include "common/base/cb_types.h"

enum cb_condition {
    CB_CONDITION_NONE,
    CB_CONDITION_FAILED,   /* buried, or ready as a dead letter */
    CB_CONDITION_RETRYING, /* delayed after a failed attempt */
    CB_CONDITION_END
};

/* Why a job was last set back, with or without a policy. It continues enum cb_failure, whose
 * values are causes too. 0 is unknown. The numbers are stored. */
enum cb_cause {
    CB_CAUSE_BURY = 16,
    CB_CAUSE_POSTPONED,       /* a release that count-releases makes no failure */
    CB_CAUSE_EXCEPTION,       /* see cb_condition_of_body */
    CB_CAUSE_CONNECTION_LOST, /* the cluster closed its worker's connection; no failed attempt */
};

/* Returns NULL for a value that names no failure. */
const char *cb_condition_name(uint32_t condition);
const char *cb_cause_name(uint32_t cause);

/* Symfony Messenger does not release a job that fails. It puts a stamped copy, into the same tube
 * or into its failure transport, and deletes the original. Returns what the stamps indicate. */
enum cb_condition cb_condition_of_body(struct cb_span body);

#endif
