/* The mixes of operations in random logs. */
#include "model/lockstep_log.h"

/* clang-format off */
#define NAMESPACES                                                                                 \
    [CB_OP_NAMESPACE_OPEN] = 1, [CB_OP_RESERVE_JOB_IN] = 2, [CB_OP_DELETE_IN] = 3,                 \
    [CB_OP_KICK_JOB_IN] = 2

#define MOVES [CB_OP_MOVE] = 6, [CB_OP_MOVE_IN] = 1, [CB_OP_JOB_MOVE] = 6

#define USUAL                                                                                      \
    .weights = {[CB_OP_CONN_OPEN] = 4, [CB_OP_CONN_HALF_CLOSE] = 1, [CB_OP_CONN_CLOSE] = 3,     \
                [CB_OP_PUT] = 30, [CB_OP_PUT_REJECTED] = 1, [CB_OP_USE] = 8,                    \
                [CB_OP_WATCH] = 8, [CB_OP_IGNORE] = 6, [CB_OP_RESERVE] = 14,                    \
                [CB_OP_RESERVE_WITH_TIMEOUT] = 14, [CB_OP_RESERVE_JOB] = 5,                      \
                [CB_OP_DELETE] = 12, [CB_OP_RELEASE] = 9, [CB_OP_BURY] = 6, [CB_OP_TOUCH] = 6, \
                [CB_OP_KICK] = 4, [CB_OP_KICK_JOB] = 4, [CB_OP_PAUSE_TUBE] = 2,                    \
                [CB_OP_DELETE_IF] = 2, [CB_OP_KICK_IF] = 2, [CB_OP_BURY_IF] = 2,                   \
                [CB_OP_LOAD_BEGIN] = 1, [CB_OP_LOAD_JOB] = 3, [CB_OP_CONN_ABORT] = 2, NAMESPACES}

#define POLICIES                                                                                   \
    .weights = {[CB_OP_CONN_OPEN] = 4, [CB_OP_CONN_CLOSE] = 4, [CB_OP_CONN_ABORT] = 2,             \
                [CB_OP_CONN_DROP] = 3, [CB_OP_CONN_SET] = 10, [CB_OP_PUT] = 40, [CB_OP_USE] = 3,   \
                [CB_OP_WATCH] = 4, [CB_OP_IGNORE] = 2, [CB_OP_RESERVE] = 10,                       \
                [CB_OP_RESERVE_WITH_TIMEOUT] = 14, [CB_OP_RESERVE_AHEAD] = 10,                     \
                [CB_OP_RESERVE_JOB] = 6, [CB_OP_DELETE] = 8, [CB_OP_RELEASE] = 20,                 \
                [CB_OP_BURY] = 8, [CB_OP_BURY_IF] = 6, [CB_OP_KICK] = 4, [CB_OP_KICK_JOB] = 2,     \
                [CB_OP_PAUSE_TUBE] = 1, [CB_OP_LOAD_BEGIN] = 1, [CB_OP_LOAD_JOB] = 3,              \
                [CB_OP_POLICIES_SET] = 2, [CB_OP_REDRIVE] = 4, [CB_OP_DELETE_HERE] = 3,            \
                [CB_OP_DELETE_HERE_IF] = 3, [CB_OP_SCHEDULES_SET] = 2, [CB_OP_SCHEDULE_STEP] = 12, \
                [CB_OP_JOB_DELETE] = 1, [CB_OP_JOB_BURY] = 1, [CB_OP_JOB_KICK] = 2,                \
                [CB_OP_RESERVE_AGAIN] = 2, [CB_OP_GROUP_PAUSE] = 3, [CB_OP_LOAD_GROUP_PAUSE] = 1,  \
                [CB_OP_JOB_DELETE_REVISION] = 1, [CB_OP_PATTERN_PAUSE] = 1, \
 [CB_OP_LOAD_PATTERN_PAUSE] = 1, NAMESPACES, MOVES}

const struct lockstep_profile lockstep_profiles[] = {
    {"usual", 3, 8, 6, 8, 60, 20, 20, 30, 4, 0, 50, USUAL},
    {"few tubes, many clients", 4, 30, 2, 20, 40, 30, 10, 20, 3, 0, 60, USUAL},
    {"deep pipelines", 2, 4, 3, 200, 80, 60, 30, 30, 1, 0, 80, USUAL},
    {"short times", 3, 10, 3, 4, 40, 3, 3, 80, 3, 0, 50, USUAL},
    {"pauses", 2, 10, 3, 5, 40, 10, 5, 60, 2, 0, 50,
     .weights = {[CB_OP_CONN_OPEN] = 2, [CB_OP_CONN_CLOSE] = 1, [CB_OP_PUT] = 30,
                 [CB_OP_USE] = 8, [CB_OP_WATCH] = 10, [CB_OP_IGNORE] = 5,
                 [CB_OP_RESERVE] = 20, [CB_OP_RESERVE_WITH_TIMEOUT] = 10,
                 [CB_OP_RELEASE] = 8, [CB_OP_DELETE] = 12, [CB_OP_PAUSE_TUBE] = 16,
                 [CB_OP_PAUSE_KEPT] = 4}},
    {"connections come and go", 3, 12, 8, 6, 40, 15, 10, 30, 2, 0, 50,
     .weights = {[CB_OP_CONN_OPEN] = 25, [CB_OP_CONN_HALF_CLOSE] = 12,
                 [CB_OP_CONN_CLOSE] = 20, [CB_OP_PUT] = 25, [CB_OP_PUT_REJECTED] = 2,
                 [CB_OP_USE] = 12, [CB_OP_WATCH] = 12, [CB_OP_IGNORE] = 4,
                 [CB_OP_RESERVE] = 20, [CB_OP_RESERVE_WITH_TIMEOUT] = 8,
                 [CB_OP_RESERVE_JOB] = 4, [CB_OP_DELETE] = 8, [CB_OP_BURY] = 3}},
    {"sessions and leaders", 6, 4, 4, 6, 40, 6, 6, 60, 25, 0, 40, USUAL},
    {"nobody acknowledges", 2, 6, 3, 12, 40, 20, 10, 20, 0, 120, 0, USUAL},
    {"buried and kicked", 2, 6, 3, 8, 80, 30, 30, 15, 1, 0, 60,
     .weights = {[CB_OP_CONN_OPEN] = 1, [CB_OP_PUT] = 30, [CB_OP_USE] = 4,
                 [CB_OP_WATCH] = 4, [CB_OP_RESERVE_JOB] = 30, [CB_OP_RESERVE] = 8,
                 [CB_OP_BURY] = 30, [CB_OP_KICK] = 8, [CB_OP_KICK_JOB] = 8,
                 [CB_OP_DELETE] = 12, [CB_OP_RELEASE] = 8, [CB_OP_KICK_IF] = 8,
                 [CB_OP_DELETE_IF] = 6, [CB_OP_BURY_IF] = 12}},
    {"operators", 2, 6, 4, 10, 60, 10, 10, 30, 3, 0, 30,
     .weights = {[CB_OP_CONN_OPEN] = 2, [CB_OP_CONN_CLOSE] = 2, [CB_OP_PUT] = 6, [CB_OP_USE] = 6,
                 [CB_OP_WATCH] = 6, [CB_OP_IGNORE] = 4, [CB_OP_RESERVE] = 14, [CB_OP_DELETE] = 25,
                 [CB_OP_KICK_IF] = 6, [CB_OP_BURY_IF] = 4, [CB_OP_PAUSE_TUBE] = 2,
                 [CB_OP_RAISE_NEXT_ID] = 1, [CB_OP_LEASE] = 6, [CB_OP_LOAD_FIND] = 2,
                 [CB_OP_LOAD_BEGIN] = 3, [CB_OP_LOAD_PAUSE] = 4, [CB_OP_LOAD_JOB] = 36,
                 [CB_OP_PAUSE_KEPT] = 1}},
    {"policies", 2, 8, 4, 10, 60, 4, 4, 30, 3, 0, 50, POLICIES},
    {"policies, few workers", 2, 3, 2, 40, 80, 20, 3, 15, 2, 0, 50, POLICIES},
    {"many tubes", 3, 5, 30, 20, 60, 4, 4, 20, 6, 0, 50,
     .weights = {[CB_OP_CONN_OPEN] = 2, [CB_OP_CONN_CLOSE] = 1, [CB_OP_PUT] = 20, [CB_OP_USE] = 12,
                 [CB_OP_WATCH] = 60, [CB_OP_IGNORE] = 12, [CB_OP_RESERVE] = 4,
                 [CB_OP_RESERVE_WITH_TIMEOUT] = 12, [CB_OP_RESERVE_JOB] = 8, [CB_OP_DELETE] = 25,
                 [CB_OP_RELEASE] = 3, [CB_OP_PAUSE_TUBE] = 1, [CB_OP_LOAD_BEGIN] = 1,
                 [CB_OP_LOAD_PAUSE] = 1, [CB_OP_LOAD_JOB] = 1, [CB_OP_POLICIES_SET] = 1,
                 [CB_OP_PAUSE_KEPT] = 3, MOVES}},
    {"resends", 3, 4, 2, 12, 60, 3, 3, 5, 12, 0, 50,
     .weights = {[CB_OP_CONN_OPEN] = 4, [CB_OP_CONN_CLOSE] = 8, [CB_OP_CONN_HALF_CLOSE] = 4,
                 [CB_OP_CONN_ABORT] = 2, [CB_OP_CONN_SET] = 3, [CB_OP_PUT] = 4,
                 [CB_OP_PUT_TRACKED] = 60, [CB_OP_CONN_RECEIVED] = 4, [CB_OP_CONN_DOUBT] = 6,
                 [CB_OP_PUT_RECEIVED] = 1, [CB_OP_PUT_LATE] = 12, [CB_OP_CONN_ARRIVED] = 6,
                 [CB_OP_RESERVE] = 6, [CB_OP_RESERVE_WITH_TIMEOUT] = 8, [CB_OP_RESERVE_JOB] = 6,
                 [CB_OP_DELETE] = 12, [CB_OP_RELEASE] = 8, [CB_OP_BURY] = 3, [CB_OP_TOUCH] = 2,
                 [CB_OP_KICK] = 2, [CB_OP_LOAD_JOB] = 1, [CB_OP_POLICIES_SET] = 1,
                 [CB_OP_REDRIVE] = 1, [CB_OP_DELETE_HERE] = 2, MOVES}},
    {"groups", 2, 6, 2, 10, 40, 4, 4, 20, 3, 0, 50, POLICIES, .has_groups = true},
    {"groups, in bulk", 2, 3, 2, 16, 40, 20, 20, 5, 6, 0, 50, .has_groups = true,
     .weights = {[CB_OP_CONN_OPEN] = 4, [CB_OP_CONN_CLOSE] = 4, [CB_OP_CONN_ABORT] = 3,
                 [CB_OP_CONN_SET] = 3, [CB_OP_CONN_HALF_CLOSE] = 2, [CB_OP_PUT] = 25,
                 [CB_OP_PUT_TRACKED] = 25, [CB_OP_RESERVE_WITH_TIMEOUT] = 8,
                 [CB_OP_RESERVE_AHEAD] = 20, [CB_OP_RESERVE_JOB] = 12, [CB_OP_DELETE] = 10,
                 [CB_OP_RELEASE] = 8, [CB_OP_BURY_IF] = 40, [CB_OP_KICK_IF] = 8,
                 [CB_OP_LOAD_BEGIN] = 1, [CB_OP_LOAD_JOB] = 10, [CB_OP_POLICIES_SET] = 2,
                 [CB_OP_REDRIVE] = 4, [CB_OP_CONN_DROP] = 3, [CB_OP_JOB_KICK] = 2,
                 [CB_OP_GROUP_PAUSE] = 2, NAMESPACES, MOVES}},
    {"groups in many tubes", 2, 6, 6, 20, 60, 4, 9, 8, 3, 0, 50, POLICIES, .has_groups = true},
};
/* clang-format on */

const uint32_t lockstep_profile_count = sizeof lockstep_profiles / sizeof *lockstep_profiles;
