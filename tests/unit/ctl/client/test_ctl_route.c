/* Proves the route for every combination of work, caller, known nodes and leader. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "ctl/client/ctl_route.h"

/* The three columns: no node is known; only --proxy names the cluster; the nodes are selected.
 * The four letters: no leader, an unreachable one, a migration, a current leader.
 * N is the nodes, P a proxy, and w waiting. */
/* clang-format off */
static const char *const routes[CTL_WORK_OPERATION + 1][CTL_AS_NAMESPACE + 1][3] = {
    [CTL_WORK_PUT] = {
        [CTL_AS_ANYONE]    = {"PPPP", "PPPP", "PPPP"},
        [CTL_AS_OPERATOR]  = {"PPPP", "PPPP", "PPPP"},
        [CTL_AS_NAMESPACE] = {"PPPP", "PPPP", "PPPP"},
    },
    [CTL_WORK_SHOW] = {
        [CTL_AS_ANYONE]    = {"PPPP", "PPPP", "PPPP"},
        [CTL_AS_OPERATOR]  = {"PPPP", "PPPP", "PPPP"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
    [CTL_WORK_PLAIN] = {
        [CTL_AS_ANYONE]    = {"PPPP", "PPPP", "PPPP"},
        [CTL_AS_OPERATOR]  = {"PPPP", "PPPP", "wPPN"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
    [CTL_WORK_FORCE] = {
        [CTL_AS_ANYONE]    = {"PPPP", "wPPN", "wPPN"},
        [CTL_AS_OPERATOR]  = {"PPPP", "wPPN", "wPPN"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
    [CTL_WORK_DASHBOARD] = {
        [CTL_AS_ANYONE]    = {"PPPP", "wwPN", "wwPN"},
        [CTL_AS_OPERATOR]  = {"PPPP", "wwPN", "wwPN"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
    [CTL_WORK_CLEAR] = {
        [CTL_AS_ANYONE]    = {"PPPP", "wwNN", "wwNN"},
        [CTL_AS_OPERATOR]  = {"PPPP", "wwNN", "wwNN"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
    [CTL_WORK_OPERATION] = {
        [CTL_AS_ANYONE]    = {"PPPP", "NNNN", "NNNN"},
        [CTL_AS_OPERATOR]  = {"PPPP", "NNNN", "NNNN"},
        [CTL_AS_NAMESPACE] = {"PPPP", "NNNN", "NNNN"},
    },
};
/* clang-format on */

static void every_combination_has_its_route(void **state)
{
    (void)state;
    struct ctl_route_facts f;
    for (f.work = 0; f.work <= CTL_WORK_OPERATION; f.work++) {
        for (f.caller = 0; f.caller <= CTL_AS_NAMESPACE; f.caller++) {
            for (f.nodes = 0; f.nodes <= CTL_NODES_SELECTED; f.nodes++) {
                char chosen[CTL_LEADER_CURRENT + 2] = "";
                for (f.leader = 0; f.leader <= CTL_LEADER_CURRENT; f.leader++) {
                    chosen[f.leader] = "wNP"[ctl_route_choose(f)];
                }
                assert_string_equal(chosen, routes[f.work][f.caller][f.nodes]);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_combination_has_its_route)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
