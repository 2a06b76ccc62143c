/* Proves which nodes a proxy looks for at its start: those that it is told of, and those that it
 * remembers while it is told the same. */
#include "proxy/identity/proxy_identity.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct proxy_identity p;

/* With --nodes a:1, b:1, ...; it remembers c:1 and z:1. */
static void look_for(uint32_t n_nodes, bool is_same)
{
    static const char *const nodes[] = {"a:1", "b:1", "c:1", "d:1", "e:1", "f:1", "g:1"};
    p = (struct proxy_identity){.state = {.members = {"c:1", "z:1"}, .n_members = 2}};
    p.state.nodes = proxy_state_digest(nodes, n_nodes) + !is_same;
    proxy_identity_find_nodes(&p, nodes, n_nodes);
}

static bool looks_for(const char *node)
{
    for (uint32_t i = 0; i < p.n_nodes; i++) {
        if (strcmp(p.nodes[i], node) == 0) {
            return true;
        }
    }
    return false;
}

static void members_are_remembered(void **state)
{
    (void)state;
    look_for(1, true);
    assert_int_equal(p.n_nodes, 3);
    assert_true(looks_for("a:1") && looks_for("c:1") && looks_for("z:1"));
    look_for(7, true);
    assert_int_equal(p.n_nodes, CB_CLUSTER_NODES_MAX);
    assert_true(looks_for("a:1") && looks_for("z:1"));
}

static void another_list_of_nodes_may_mean_another_cluster(void **state)
{
    (void)state;
    look_for(2, false);
    assert_int_equal(p.n_nodes, 2);
    assert_false(looks_for("z:1"));
}

static void members_of_another_cluster_than_the_fixed_one_are_forgotten(void **state)
{
    (void)state;
    static const char *const nodes[] = {"a:1"};
    look_for(1, true);
    p = (struct proxy_identity){.state = p.state, .fixed_cluster = 7};
    proxy_identity_find_nodes(&p, nodes, 1);
    assert_false(looks_for("z:1"));
    assert_int_equal(p.state.cluster, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_are_remembered),
        cmocka_unit_test(another_list_of_nodes_may_mean_another_cluster),
        cmocka_unit_test(members_of_another_cluster_than_the_fixed_one_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
