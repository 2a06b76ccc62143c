/* A relay between three scripted sides: who is asked what, and what the client is told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/socket.h>
#include <unistd.h>

#include "proxy/migrate/migrate_relay.h"

struct side {
    const char *says, *hears;
};

static void play(void **state)
{
    const struct side *sides = *state; /* client, cluster, old server */
    /* The address is invalid, so beanstalkd stays down once its connection has closed. */
    static struct migrate_shared shared = {.address = "",
                                           .drain_fd = -1,
                                           .job_size_max = 100,
                                           .state = MIGRATE_HAS_JOBS,
                                           .source = 1,
                                           .ids_source = 1,
                                           .ids_from = 10,
                                           .ids_below = 20};
    struct migrate_relay r = {.shared = &shared};
    struct beanstalk *peers[] = {&r.client, &r.cluster, &r.old};
    int pairs[3][2];
    for (size_t i = 0; i < 3; i++) {
        size_t len = strlen(sides[i].says);
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pairs[i]), 0);
        assert_int_equal(write(pairs[i][0], sides[i].says, len), len);
        peers[i]->fd = pairs[i][1];
        if (i == 0 || len == 0) {
            shutdown(pairs[i][0], SHUT_WR);
        }
    }
    migrate_relay_run(&r);
    for (size_t i = 0; i < 3; i++) {
        char heard[512] = "";
        assert_true(read(pairs[i][0], heard, sizeof(heard) - 1) >= 0);
        assert_string_equal(heard, sides[i].hears);
        close(pairs[i][0]);
    }
}

static struct side a_body_is_no_command[] = {
    {"put 0 0 9 7\r\nreserve\r\nwhat\r\n", "INSERTED 1\r\nUNKNOWN_COMMAND\r\n"},
    {"INSERTED 1\r\nUNKNOWN_COMMAND\r\n", "put 0 0 9 7\r\nreserve\r\nwhat\r\n"},
    {"", ""},
};

static struct side an_old_job_keeps_its_deadline[] = {
    {"reserve\r\nreserve\r\nbury 1000000000007 3\r\n",
     "RESERVED 1000000000007 1\r\nx\r\nDEADLINE_SOON\r\nBURIED\r\n"},
    {"OK 8\r\n---\n- t\n\r\nTIMED_OUT\r\n", "list-tubes-watched\r\nreserve-with-timeout 0\r\n"},
    {"OK 14\r\n---\n- default\n\r\nWATCHING 2\r\nWATCHING 1\r\n"
     "NOT_FOUND\r\nRESERVED 7 1\r\nx\r\nNOT_FOUND\r\nDEADLINE_SOON\r\nBURIED\r\n",
     "list-tubes-watched\r\nwatch t\r\nignore default\r\nstats-tube t\r\n"
     "reserve-with-timeout 0\r\nstats-job 7\r\nreserve-with-timeout 0\r\nbury 7 3\r\n"},
};

static struct side nobody_answers_for_a_dead_server[] = {
    {"peek-ready\r\ndelete 1000000000007\r\n", "NOT_FOUND\r\n"},
    {"NOT_FOUND\r\n", "peek-ready\r\n"},
    {"", ""},
};

static struct side an_impossible_reply_is_left_out[] = {
    {"stats\r\n", "OK 4\r\n---\n\r\n"},
    {"OK 4\r\n---\n\r\n", "stats\r\n"},
    {"OK 99999999999\r\n", "stats\r\n"},
};

static struct side a_job_that_moves_meanwhile_is_found[] = {
    {"peek 1000000000012\r\n", "FOUND 1000000000012 1\r\nx\r\n"},
    {"NOT_FOUND\r\nFOUND 12 1\r\nx\r\n", "peek 12\r\npeek 12\r\n"},
    {"NOT_FOUND\r\n", "peek 12\r\n"},
};

#define PLAY(sides) .name = #sides, .test_func = play, .initial_state = (sides)

int main(void)
{
    const struct CMUnitTest tests[] = {
        {PLAY(a_body_is_no_command)},
        {PLAY(an_old_job_keeps_its_deadline)},
        {PLAY(nobody_answers_for_a_dead_server)},
        {PLAY(an_impossible_reply_is_left_out)},
        {PLAY(a_job_that_moves_meanwhile_is_found)},
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
