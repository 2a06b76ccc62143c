/* Proves where a node listens that is told of itself by a host's name, for all that the name may
 * stand for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/options/node_listen.h"

/* getopt does not write to them. */
#define ARG(s) ((char *)(uintptr_t)(s))

static struct node_options o;
static char sentence[512];

/* "here" and "near" are this host, "far" is another, others are unknown. */
static enum node_host lookup(const struct cb_addr *a, char first[static CB_ADDRESS_MAX])
{
    bool is_here = strcmp(a->host, "here") == 0 || strcmp(a->host, "near") == 0;
    (void)snprintf(first, CB_ADDRESS_MAX, "%s", is_here ? "127.0.1.1" : "192.0.2.1");
    return is_here ? NODE_HOST_LOOPBACK
                   : (strcmp(a->host, "far") == 0 ? NODE_HOST_OUTSIDE : NODE_HOST_UNKNOWN);
}

static bool choose(const char *cluster, bool insecure)
{
    char *argv[] = {ARG("coolbeans-node"), ARG("--data-dir"), ARG("/d"),
                    ARG("--name"),         ARG("a"),          ARG("--cluster"),
                    ARG(cluster),          ARG("--insecure")};
    struct cb_buf text = CB_BUF_NULL;
    assert_int_equal(node_options_parse(&o, insecure ? 8 : 7, argv, &text), CB_OPTIONS_OK);
    bool ok = node_listen_choose(&o, lookup, &text);
    cb_buf_append(&text, "", 1);
    (void)snprintf(sentence, sizeof sentence, "%s", (const char *)cb_buf_span(&text).ptr);
    cb_buf_fini(&text);
    return ok;
}

static void debians_line_in_the_hosts_file(void **state)
{
    (void)state;
    static const char *const lists[] = {"a=here:1,b=far:1", "a=here:1,b=192.0.2.7:1",
                                        "a=here:1,b=near:1,c=nobody:1"};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        assert_true(choose(lists[i], true));
        assert_string_equal(o.listen_grpc, "[::]:1");
        assert_string_equal(o.listen_raft, "[::]:2");
        assert_false(choose(lists[i], false));
        assert_non_null(strstr(sentence, "127.0.1.1 here"));
        assert_non_null(strstr(sentence, "--insecure"));
    }
}

static void a_cluster_on_one_host(void **state)
{
    (void)state;
    assert_true(choose("a=here:1,b=near:3,c=127.0.0.1:5", false));
    assert_string_equal(o.listen_grpc, "here:1");
    assert_true(choose("a=here:1", false));
    assert_string_equal(o.listen_raft, "here:2");
}

static void the_first_of_a_cluster_that_grows(void **state)
{
    (void)state;
    assert_true(choose("a=here:1", true));
    assert_string_equal(o.listen_raft, "[::]:2");
}

static void a_name_that_others_reach(void **state)
{
    (void)state;
    assert_true(choose("a=far:1,b=here:1", true));
    assert_string_equal(o.listen_grpc, "far:1");
    assert_false(choose("a=far:1,b=here:1", false));
    assert_non_null(strstr(sentence, "far:1 is not a loopback address"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(debians_line_in_the_hosts_file),
        cmocka_unit_test(a_cluster_on_one_host),
        cmocka_unit_test(the_first_of_a_cluster_that_grows),
        cmocka_unit_test(a_name_that_others_reach),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
