/* Scores the diagnosis on applications that have one incident each.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_UNIT_COMMON_DIAGNOSIS_SCORE_H
#define CB_TESTS_UNIT_COMMON_DIAGNOSIS_SCORE_H

#include "unit/common/diagnosis/workload.h"

struct incident_score {
    double played, trouble_in_5_min, warning_in_20_min;
};

struct noise_score {
    double played, red_looks, ever_warned; /* `red_looks` adds up each tube's share */
};

/* The last element of each array is the sum of the others. */
struct scores {
    struct incident_score incidents[ALL_INCIDENTS + 1];
    struct noise_score noise[SHAPES + 1];
};

/* With MAX_WAIT, the tube declares twice its worst earlier wait, and at least a minute. */
enum column { NOTHING_DECLARED, MAX_WAIT, COLUMNS };

/* Plays a seed, and adds its results. */
void score_play(struct scores all[static COLUMNS], uint64_t seed, bool is_verbose);
void score_print(const struct scores all[static COLUMNS]);

#endif
