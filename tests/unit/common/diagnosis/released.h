/* The diagnosis of 0.7.0, as the measure for false and missed trouble.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_TESTS_UNIT_COMMON_DIAGNOSIS_RELEASED_H
#define CB_TESTS_UNIT_COMMON_DIAGNOSIS_RELEASED_H

#include "common/wire/wire_jobs.h"

struct released_verdict {
    bool is_trouble;
    bool warns; /* in `doctor --tubes` */
};

struct released_verdict released_diagnose(const struct wire_tube_row *t);

#endif
