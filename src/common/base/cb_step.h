/* The steps in the history of a job, and its limits (docs/reference/history.md).
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_BASE_CB_STEP_H
#define CB_COMMON_BASE_CB_STEP_H

#include <stdint.h>

/* Limits what a history keeps of a body, and of an error text. */
#define CB_HISTORY_TEXT_MAX 4096
/* A put to this tube attaches an error text to a job. */
#define CB_ERRORS_TUBE "coolbeans.errors"

enum cb_step {
    CB_STEP_NONE,
#define CB_STEP(symbol, name, text) CB_STEP_##symbol,
#include "common/base/cb_step.def"
    CB_STEP_END
};

/* Returns true if the step gives the job a tube. A move has a text only if it does. */
static inline bool cb_step_sets_tube(uint32_t step, bool has_text)
{
    return step == CB_STEP_DEAD_LETTERED || step == CB_STEP_REDRIVEN ||
           (step == CB_STEP_MOVED && has_text);
}

/* Returns true if the job no longer exists after this step. */
static inline bool cb_step_is_last(uint32_t step)
{
    return step >= CB_STEP_DELETED && step <= CB_STEP_MISSED_END;
}

#endif
