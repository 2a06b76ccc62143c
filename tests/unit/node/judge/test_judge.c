/* Proves for each way in which a member can be of no use that it does not count, that the sentence
 * names the cause, and how many further failures the rest survives. */
#include "node/judge/judge.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_limits.h"

/* One with which all is well. */
static const struct judge_member well = {
    .name = "n3",
    .grpc = "c:11301",
    .raft = "c:11302",
    .is_voter = true,
    .election_ms = 500,
    .silent_ms = 90,
    .late_ms = 180,
    .behind = 3,
    .word = JUDGE_WORD_ITS,
    .free_known = true,
    .free = 300 * CB_MIB,
    .reserve = 256 * CB_MIB,
};

static void expect(const struct judge_member *m, enum judge_verdict verdict, const char *says)
{
    struct cb_buf text = CB_BUF_NULL;
    assert_int_equal(judge_member(m), verdict);
    judge_say(m, verdict, &text);
    cb_buf_append(&text, "", 1);
    if (strstr((const char *)cb_buf_span(&text).ptr, says) == NULL) {
        fail_msg("no \"%s\" in \"%s\"", says, (const char *)cb_buf_span(&text).ptr);
    }
    cb_buf_fini(&text);
}

static void one_that_gets_along_counts(void **state)
{
    (void)state;
    struct judge_member m = well;
    expect(&m, JUDGE_COUNTS, "");
    m.word = JUDGE_WORD_UNKNOWN; /* a leader that is new, or keeps no space free */
    m.free_known = false;
    m.reserve = 0;
    expect(&m, JUDGE_COUNTS, "");
    m = (struct judge_member){
        .is_self = true, .is_voter = true, .election_ms = 500, .silent_ms = JUDGE_NEVER};
    expect(&m, JUDGE_COUNTS, "");
}

static void one_without_a_vote_does_not(void **state)
{
    (void)state;
    struct judge_member m = well;
    m.is_voter = false;
    expect(&m, JUDGE_NO_VOTE, "not a voter yet");
}

static void silence_has_a_cause(void **state)
{
    (void)state;
    struct judge_member m = well;
    m.silent_ms = 1500;
    expect(&m, JUDGE_CUT_OFF, "over Raft at c:11302");
    m.free = 2 * CB_MIB; /* it can't open its log */
    expect(&m, JUDGE_FULL, "2 MiB free");
    m.word = JUDGE_WORD_OTHER; /* its directory was wiped, or it waits to join */
    expect(&m, JUDGE_REPLACED, "coolbeans replace n3 n3=");
    m.word = JUDGE_WORD_NONE; /* its process is dead, or stopped */
    expect(&m, JUDGE_DOWN, "not reply at c:11301 or at c:11302");
    m.word = JUDGE_WORD_UNKNOWN;
    m.silent_ms = JUDGE_NEVER;
    expect(&m, JUDGE_CUT_OFF, "over Raft");
}

static void one_that_does_not_follow_does_not_count(void **state)
{
    (void)state;
    struct judge_member m = well;
    m.late_ms = 3000;
    m.behind = 1234;
    expect(&m, JUDGE_LATE, "1234 entries behind");
    m.free = 0;
    expect(&m, JUDGE_FULL, "disk is full");
    m.is_fetching = true;
    expect(&m, JUDGE_FETCHES, "is fetching the state");
    m = well;
    m.is_log_full = true;
    expect(&m, JUDGE_FULL, "disk is full");
}

static void one_that_could_not_stand_in_does_not_count(void **state)
{
    (void)state;
    struct judge_member m = well;
    m.free = 255 * CB_MIB;
    expect(&m, JUDGE_LOW, "255 MiB free, and puts need 256 MiB (see --reserve-space)");
    m = well;
    m.word = JUDGE_WORD_NONE;
    m.missed = JUDGE_MISSED - 1;
    expect(&m, JUDGE_COUNTS, "");
    m.missed++;
    expect(&m, JUDGE_UNREACHED, "over gRPC at c:11301");
}

static void partial_failures_are_named(void **state)
{
    (void)state;
    struct judge_member m = well;
    m.unreached_name = "n3";
    expect(&m, JUDGE_APART, "cannot reach n3");
    assert_true(judge_is_ready(JUDGE_APART));
    m.stalled_ms = 7000;
    expect(&m, JUDGE_STALLED, "waited 7 s");
    m.is_certificate_expired = true;
    expect(&m, JUDGE_EXPIRED, "certificate has expired");
    m.silent_ms = JUDGE_NEVER;
    m.word = JUDGE_WORD_NONE;
    m.handshake_error = "TLS handshake failed: unknown CA";
    expect(&m, JUDGE_HANDSHAKE, "unknown CA");
    assert_false(judge_is_ready(JUDGE_STALLED));
    assert_true(judge_is_ready(JUDGE_LOW));
}

static void refused_and_delayed_puts_are_a_problem(void **state)
{
    (void)state;
    static const struct {
        struct judge_service service;
        const char *text;
    } rows[] = {{{.is_short = true}, "--reserve-space"},
                {{.is_short = true, .lacks_memory = "n2"}, "n2 has no memory"},
                {{.is_at_limits = true}, "--max-jobs"},
                {{.delay_ms = 4000}, "waited 4 s"}};
    struct cb_buf text = CB_BUF_NULL;
    judge_say_problem(&(struct judge_service){.delay_ms = 500}, &text);
    assert_int_equal(cb_buf_len(&text), 0);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        judge_say_problem(&rows[i].service, &text);
        cb_buf_append(&text, "", 1);
        assert_non_null(strstr((const char *)cb_buf_span(&text).ptr, rows[i].text));
        cb_buf_fini(&text);
    }
}

static void the_majority_is_that_of_all_voters(void **state)
{
    (void)state;
    static const struct {
        size_t voters, bad, waiting;
        unsigned survives;
    } rows[] = {{1, 0, 0, 0}, {2, 0, 0, 0}, {3, 0, 0, 1}, {3, 1, 0, 0}, {3, 2, 0, 0}, {3, 0, 2, 1},
                {4, 0, 0, 1}, {4, 1, 0, 0}, {5, 0, 0, 2}, {5, 1, 1, 1}, {5, 4, 0, 0}, {7, 1, 0, 2}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct judge_member m[8];
        size_t n = rows[i].voters + rows[i].waiting;
        for (size_t k = 0; k < n; k++) {
            m[k] = well;
            m[k].is_voter = k < rows[i].voters;
            m[k].silent_ms = k < rows[i].bad ? JUDGE_NEVER : 0;
        }
        assert_int_equal(judge_survives(m, n), rows[i].survives);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_that_gets_along_counts),
        cmocka_unit_test(one_without_a_vote_does_not),
        cmocka_unit_test(silence_has_a_cause),
        cmocka_unit_test(one_that_does_not_follow_does_not_count),
        cmocka_unit_test(one_that_could_not_stand_in_does_not_count),
        cmocka_unit_test(partial_failures_are_named),
        cmocka_unit_test(refused_and_delayed_puts_are_a_problem),
        cmocka_unit_test(the_majority_is_that_of_all_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
