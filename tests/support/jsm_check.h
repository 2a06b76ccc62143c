/* Checks all invariants of a state machine between two entries: its counts, its indexes, its memory
 * accounts, and that each change was marked. It takes time for every object.
 *
 * The product asserts only transitions and preconditions, because a false assertion would stop all
 * members at once. The simulator, the model tests and the fuzzers call this instead.
 * Owns:     nothing.
 * Threads:  as jsm.h. */
#ifndef CB_TESTS_SUPPORT_JSM_CHECK_H
#define CB_TESTS_SUPPORT_JSM_CHECK_H

#include "node/jsm/jsm.h"

enum jsm_check_scope {
    JSM_CHECK_ALL,
    /* For records that no machine has written: leaves out what only a log guarantees. */
    JSM_CHECK_STRUCTURE,
};

/* Returns NULL, or the file, line and text of the first invariant that does not hold. */
const char *jsm_check(const struct jsm *m, enum jsm_check_scope scope);
/* Fails an assertion with that text. */
void jsm_check_or_die(const struct jsm *m, enum jsm_check_scope scope);

#endif
