/* Proves what `coolbeans status` concludes from the members' answers: who leads, and how many more
 * failures leave a majority. */
#include "ctl/cmd/health/ctl_status_table.h"
#include "ctl/cmd/members/ctl_operate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* `alive` voters of `voters`; the first one serves if `led`. */
static struct ctl_status members(unsigned voters, unsigned alive, bool led)
{
    struct ctl_status s = {.n = voters, .is_judged = true, .survives = alive - voters / 2 - 1};
    for (unsigned i = 0; i < voters; i++) {
        struct ctl_member *m = &s.members[i];
        (void)snprintf(m->name, sizeof(m->name), "n%u", i + 1); /* always fits */
        m->voter = true;
        m->alive = i < alive;
        m->serving = led && i == 0;
        (void)snprintf(m->trouble, sizeof(m->trouble), "%s", m->alive ? "" : "it does not reply");
    }
    ctl_status_conclude(&s);
    return s;
}

static void survives_what_leaves_a_majority(void **state)
{
    (void)state;
    static const struct {
        unsigned voters, alive, survives;
    } rows[] = {{1, 1, 0}, {3, 3, 1}, {3, 2, 0}, {5, 5, 2}, {5, 4, 1}, {5, 3, 0}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct ctl_status s = members(rows[i].voters, rows[i].alive, true);
        assert_int_equal(ctl_status_margin(&s), rows[i].survives);
        assert_string_equal(s.leader, "n1");
    }
}

static void without_a_leader_nothing_is_survived(void **state)
{
    (void)state;
    struct ctl_status s = members(3, 3, false);
    assert_int_equal(s.survives, 0);
    assert_string_equal(s.leader, "");
}

static void only_voters_count(void **state)
{
    (void)state;
    struct ctl_status s = members(3, 3, true);
    s.members[3] = (struct ctl_member){.name = "n4", .alive = true};
    s.n = 4;
    ctl_status_conclude(&s);
    assert_int_equal(ctl_status_margin(&s), 1);
}

/* All of them answer, and one of them does not take part, as the leader knows. */
static struct ctl_status judged(void)
{
    struct ctl_status s = members(3, 3, true);
    s.is_judged = true;
    s.survives = 0;
    (void)snprintf(s.members[2].trouble, CB_WAITS_TEXT_MAX, "Raft does not reach it");
    ctl_status_conclude(&s);
    return s;
}

static void the_word_of_the_leader_counts(void **state)
{
    (void)state;
    struct ctl_status s = judged();
    assert_int_equal(s.survives, 0);
    assert_int_equal(ctl_status_margin(&s), 0);
    assert_int_equal(ctl_status_margin_without(&s, &s.members[1]), -1);
    assert_int_equal(ctl_status_margin_without(&s, &s.members[2]), 0);
}

/* By the leader's; what may come from the way of the answers is none. */
static void clocks_are_compared(void **state)
{
    (void)state;
    struct ctl_status s = members(3, 3, true);
    for (unsigned i = 0; i < 3; i++) {
        s.members[i].clock_known = i != 2;
        s.members[i].clock_ms = 5000 + 1500 * i;
    }
    assert_int_equal(ctl_status_clock_off_ms(&s, &s.members[0]), 0);
    assert_int_equal(ctl_status_clock_off_ms(&s, &s.members[1]), 1500);
    assert_int_equal(ctl_status_clock_off_ms(&s, &s.members[2]), 0);
    s.members[1].clock_doubt_ms = 500;
    assert_int_equal(ctl_status_clock_off_ms(&s, &s.members[1]), 0);
    s.members[1].clock_ms = -5000;
    assert_int_equal(ctl_status_clock_off_ms(&s, &s.members[1]), -10000);
}

/* The table has a row for every member, the dead ones included. */
static void the_table_shows_the_dead(void **state)
{
    (void)state;
    struct ctl_status s = members(3, 2, true);
    char text[4096] = "";
    FILE *f = fmemopen(text, sizeof(text), "w");
    assert_non_null(f);
    ctl_status_print_table(&s, f);
    assert_int_equal(fclose(f), 0);
    assert_non_null(strstr(text, "n3"));
    assert_non_null(strstr(text, "down"));
    assert_non_null(strstr(text, "One more failure stops the cluster"));
}

static void expect_in_table(const struct ctl_status *s, const char *what, bool is_there)
{
    char text[4096] = "";
    FILE *f = fmemopen(text, sizeof(text), "w");
    assert_non_null(f);
    ctl_status_print_table(s, f);
    assert_int_equal(fclose(f), 0);
    if ((strstr(text, what) != NULL) != is_there) {
        print_message("%s", text);
    }
    assert_int_equal(strstr(text, what) != NULL, is_there);
}

/* Who has how much room, and what follows from it, by the word of the leader. */
static void the_table_shows_room_and_what_is_refused(void **state)
{
    (void)state;
    struct ctl_status s = members(3, 3, true);
    for (unsigned i = 0; i < 3; i++) {
        s.members[i].free_known = i != 2;
        s.members[i].free = (100 + 400 * i) * CB_MIB;
        s.members[i].reserve = 256 * CB_MIB;
    }
    expect_in_table(&s, " 100M ", true);
    expect_in_table(&s, " 500M ", true);
    expect_in_table(&s, " ?  ", true);
    expect_in_table(&s, "OUT_OF_MEMORY", false);
    strcpy(s.members[1].problem, "OUT_OF_MEMORY"); /* it may not know yet that this is over */
    expect_in_table(&s, "OUT_OF_MEMORY", false);
    strcpy(s.members[0].problem, "OUT_OF_MEMORY");
    expect_in_table(&s, "OUT_OF_MEMORY", true);
    expect_in_table(&s, "it waits", false);
    (void)snprintf(s.members[2].waits, sizeof(s.members[2].waits), "it waits for room");
    expect_in_table(&s, "\nn3: it waits for room\n", true);
    s.members[0].free = 3 * 1024 * 1024 * CB_MIB / 2;
    expect_in_table(&s, " 1.5T ", true);
    s.members[0].free = UINT64_MAX;
    expect_in_table(&s, "T ", true);
    s.members[0].free = 0;
    expect_in_table(&s, " 0B ", true);
}

static void the_table_says_what_is_wrong(void **state)
{
    (void)state;
    struct ctl_status s = judged();
    expect_in_table(&s, "n3 is unhealthy: Raft does not reach it.\n", true);
    expect_in_table(&s, "One more failure stops the cluster: repair", true);
    expect_in_table(&s, "--timeout", false);
    struct ctl_status slow = members(1, 0, false);
    slow.members[0].has_timed_out = true;
    expect_in_table(&slow, "--timeout", true);
    expect_in_table(&s, "clock", false);
    s.members[0].clock_known = s.members[1].clock_known = true;
    s.members[1].clock_ms = -4260;
    expect_in_table(&s, "The clock of n2 is 4.2 s behind: ", true);
    expect_in_table(&s, "another cluster", false);
    s.strangers[s.n_strangers++] = (struct ctl_member){.name = "n1", .grpc = "x:1"};
    expect_in_table(&s, "n1 at x:1 belongs to another cluster", true);
    s.members[0].serving = false;
    ctl_status_conclude(&s);
    expect_in_table(&s, "No leader", true);
    s.members[0].alive = false;
    s.members[0].id = s.members[1].leader = 1;
    expect_in_table(&s, "n1 is the leader according to n2, but does not reply", true);
}

static void a_state_transfer_shows_its_bytes(CB_UNUSED void **state)
{
    static const struct ctl_status s = {
        .n = 2,
        .members = {
            {.serving = true, .counters = {{"store_live_bytes", 789 * CB_MIB}}, .n_counters = 1},
            {.alive = true, .counters = {{"state_parts_fetched", 123}}, .n_counters = 1}}};
    char line[200] = "";
    FILE *out = fmemopen(line, sizeof(line), "w");
    ctl_operate_print_progress(&s, &s.members[1], out);
    assert_int_equal(fclose(out), 0);
    assert_true(strstr(line, "123") != NULL && strstr(line, "789") != NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_state_transfer_shows_its_bytes),
        cmocka_unit_test(survives_what_leaves_a_majority),
        cmocka_unit_test(without_a_leader_nothing_is_survived),
        cmocka_unit_test(only_voters_count),
        cmocka_unit_test(the_word_of_the_leader_counts),
        cmocka_unit_test(clocks_are_compared),
        cmocka_unit_test(the_table_shows_the_dead),
        cmocka_unit_test(the_table_shows_room_and_what_is_refused),
        cmocka_unit_test(the_table_says_what_is_wrong),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
