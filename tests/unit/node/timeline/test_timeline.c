/* Proves that timelines find the fork of two logs, and which claims conflict and who must yield. */
#include "node/timeline/claim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_math.h"
#include "common/base/cb_rng.h"
#include "support/seed.h"

static struct cb_rng rng;

/* Two characters for each entry: its term, then a letter for a command or '-' for libraft's own.
 * Entries before '|' are committed. The members are 1, 2 and 3. */
static struct claim claim_of(const char *log)
{
    struct claim c = {
        .members_index = 1, .members_are_committed = true, .voters = {1, 2, 3}, .n_voters = 3};
    for (const char *p = log; *p != '\0'; p++) {
        if (*p == '|') {
            c.committed = c.timeline.last_index;
        } else if (*p != ' ') {
            c.term = (uint64_t)(*p++ - '0');
            timeline_append(&c.timeline, c.term, *p == '-' ? NULL : &(uint32_t){(uint32_t)*p});
        }
    }
    return c;
}

static uint64_t conflict(const char *a, const char *b)
{
    const struct claim x = claim_of(a), y = claim_of(b);
    assert_int_equal(claim_conflict(&x, &y), claim_conflict(&y, &x));
    return claim_conflict(&x, &y);
}

static void what_raft_repairs_is_no_conflict(void **state)
{
    (void)state;
    assert_int_equal(conflict("", "1a 1b|"), 0);
    assert_int_equal(conflict("1a|", "1a 1b 2- 2c|"), 0);
    assert_int_equal(conflict("1a 2-|", "1a 2- 2c|"), 0);
    assert_int_equal(conflict("1a| 1b 1c", "1a 2d 2e|"), 0);
    assert_int_equal(conflict("1a| 2b", "1a| 3c"), 0);
    /* Figure 8 of the Raft paper: the entry of term 2 was committed in term 4. */
    struct claim x = claim_of("1a 2b|"), y = claim_of("1a| 3c");
    x.term = 4;
    assert_int_equal(claim_conflict(&x, &y), 0);
}

static void what_only_a_reset_explains_is_a_conflict(void **state)
{
    (void)state;
    assert_int_equal(conflict("1a 2b|", "1a 2c|"), 2);
    assert_int_equal(conflict("1a| 2b", "1a| 2c 3d"), 2);    /* a term was used twice */
    assert_int_equal(conflict("1a| 1b 3-", "1a| 3- 3c"), 2); /* and began at two indexes */
    assert_int_equal(conflict("1a| 2b 4-", "1a| 3c 4-"), 2);
    assert_int_equal(conflict("1a 1b 1c|", "1a 2d|"), 2);
    assert_int_equal(conflict("1a 1b|", "1a| 2d"), 2); /* a later leader lacked a committed entry */
}

static void a_new_leader_is_checked_before_its_first_entry(void **state)
{
    (void)state;
    struct claim follower = claim_of("1a 1b|"), leader = claim_of("1a|");
    assert_int_equal(claim_conflict(&follower, &leader), 0);
    timeline_lead(&leader.timeline, 2);
    assert_int_equal(claim_conflict(&follower, &leader), 2);
    timeline_append(&leader.timeline, 1, &(uint32_t){'b'}); /* from the next leader */
    assert_int_equal(claim_conflict(&follower, &leader), 0);
}

/* The state ends with entry 3, of term 2. */
static bool excludes(const char *log, uint64_t its_term, uint64_t current_term)
{
    struct claim c = claim_of(log);
    c.term = its_term;
    return claim_excludes(&c, (struct timeline_entry){.index = 3, .term = 2}, current_term);
}

static void a_state_is_excluded_only_by_entries_that_stay(void **state)
{
    (void)state;
    assert_false(excludes("1a 2a 2b 3a|", 3, 3));
    assert_false(excludes("1a| 2a", 2, 2));
    assert_false(excludes("1a| 1b 1c", 1, 1));
    assert_false(excludes("1a| 3a 3b", 3, 4));
    assert_false(excludes("1a| 3a 3b", 4, 3));
    assert_true(excludes("1a| 3a", 3, 3));
    assert_true(excludes("1a| 1b 1c 2a", 2, 2));
    assert_true(excludes("1a 1b 1c|", 1, 4));
}

/* The state ends with entry 3, of term 2, which is the command 'b'. */
static bool sample_excludes(const char *log, uint32_t sample)
{
    struct claim c = claim_of(log);
    c.sample = (struct claim_sample){3, sample};
    return claim_excludes(&c, (struct timeline_entry){3, 2, 'b'}, 4);
}

static void or_by_another_entry_with_its_index_and_term(void **state)
{
    (void)state;
    assert_false(sample_excludes("1a 2a 2b|", 'b'));
    assert_false(sample_excludes("1a| 3a 3c", 'c'));
    assert_true(sample_excludes("1a| 2a 2c", 'c'));
    assert_true(sample_excludes("1a| 2a 2-", 0));
}

static enum claim_standing
judge(struct claim own, struct claim second, struct claim third, size_t n)
{
    const struct claim_from others[] = {{2, &second, claim_conflict(&own, &second)},
                                        {3, &third, claim_conflict(&own, &third)}};
    return claim_judge(&own, others, n).standing;
}

static void only_a_majority_that_agrees_outvotes(void **state)
{
    (void)state;
    const struct claim a = claim_of("1a 2a|"), b = claim_of("1a 2b|"), c = claim_of("1a 2c|");
    assert_int_equal(judge(a, a, claim_of("1a|"), 2), CLAIM_UNDISPUTED);
    assert_int_equal(judge(a, b, b, 1), CLAIM_DISPUTED);
    assert_int_equal(judge(a, b, a, 2), CLAIM_DISPUTED);
    assert_int_equal(judge(a, b, claim_of("1a|"), 2), CLAIM_DISPUTED);
    assert_int_equal(judge(a, b, c, 2), CLAIM_DISPUTED);
    assert_int_equal(judge(a, b, claim_of("1a 2b 3c|"), 2), CLAIM_OUTVOTED);
}

static void the_newest_list_decides(void **state)
{
    (void)state;
    struct claim alone = claim_of("1- 2a 3b 3c 3d 3e|"), grown = claim_of("1- 2a 2- 2- 2x|");
    alone.n_voters = 1;
    grown.members_index = 4;
    assert_int_equal(judge(alone, grown, grown, 1), CLAIM_OUTDATED);
    assert_int_equal(judge(alone, grown, grown, 2), CLAIM_OUTVOTED);
    assert_int_equal(judge(grown, alone, alone, 1), CLAIM_DISPUTED);
    /* After the fork, the voters tell which list is newer, and its index does not. */
    alone.members_index = 5;
    alone.voters[0] = 2;
    assert_int_equal(judge(grown, alone, alone, 1), CLAIM_DISPUTED);
    assert_int_equal(judge(alone, grown, grown, 2), CLAIM_OUTVOTED);
}

/* The members 2 and 3 were removed, reset, and given a fourth member. */
static void a_list_that_has_shrunk_does_not_yield_to_removed_members(void **state)
{
    (void)state;
    struct claim shrunk = claim_of("1- 2a 2- 2- 2b 2c|"), revived = claim_of("1- 2a 3x 3- 3-|");
    shrunk.n_voters = 1;
    shrunk.members_index = 4;
    shrunk.has_shrunk = true;
    revived.voters[revived.n_voters++] = 4;
    revived.members_index = 5;
    for (uint32_t term = 4; term < 2 * TIMELINE_TERMS_MAX; term++) {
        assert_int_equal(judge(shrunk, revived, revived, 2), CLAIM_DISPUTED);
        timeline_append(&shrunk.timeline, shrunk.term = term, &term);
    }
}

/* The only voter begins a term at each start. */
static void an_old_list_is_outvoted_after_any_number_of_terms(void **state)
{
    (void)state;
    struct claim alone = claim_of("1- 2a|"), grown = claim_of("1- 2a 2- 2- 2x|");
    alone.n_voters = 1;
    grown.members_index = 4;
    const struct claim behind = alone;
    struct claim ahead = grown;
    for (uint32_t term = 3; term < 3 * TIMELINE_TERMS_MAX; term++) {
        timeline_append(&alone.timeline, alone.term = term, &term);
        timeline_append(&ahead.timeline, ahead.term = term, &term);
        alone.committed = alone.timeline.last_index;
        ahead.committed = ahead.timeline.last_index;
        assert_int_equal(judge(alone, grown, grown, 2), CLAIM_OUTVOTED);
        assert_int_equal(judge(grown, alone, grown, 2), CLAIM_DISPUTED);
        assert_int_equal(judge(behind, grown, ahead, 2), CLAIM_UNDISPUTED);
        assert_int_equal(judge(ahead, grown, behind, 2), CLAIM_UNDISPUTED);
    }
}

/* ---- random logs ---- */

#define ENTRIES_MAX 2000

struct log {
    struct {
        uint64_t term;
        uint32_t checksum;
    } at[ENTRIES_MAX + 1];
    uint64_t last;
    struct timeline timeline;
};

/* Each call begins a new term, as a restarted member does. */
static void extend(struct log *l, uint64_t count)
{
    uint64_t term = l->at[l->last].term + 1 + cb_rng_below(&rng, 2);
    while (count-- > 0) {
        l->last++;
        l->at[l->last].term = term;
        l->at[l->last].checksum = (uint32_t)cb_rng_u64(&rng);
        timeline_append(&l->timeline, term, &l->at[l->last].checksum);
        term += cb_rng_chance(&rng, 1, 3);
    }
}

static void round_trip(struct timeline *t)
{
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_reader in;
    timeline_encode(t, &bytes);
    memset(t, 0xff, sizeof(*t));
    cb_reader_init(&in, cb_buf_span(&bytes));
    timeline_decode(t, &in);
    assert_true(cb_reader_done(&in));
    cb_buf_fini(&bytes);
}

static void the_fork_of_random_logs_is_found(void **state)
{
    (void)state;
    static struct log a, b;
    for (unsigned round = 0; round < 2000; round++) {
        memset(&a, 0, sizeof(a));
        extend(&a, 1 + cb_rng_below(&rng, 1200)); /* up to more terms than a timeline keeps */
        b = a;
        uint64_t common = b.last = a.last - cb_rng_below(&rng, cb_min(a.last, 50));
        timeline_truncate(&b.timeline, b.last, b.at[b.last].term);
        extend(&a, cb_rng_below(&rng, 3) * cb_rng_below(&rng, 200));
        extend(&b, cb_rng_below(&rng, 3) * cb_rng_below(&rng, 200));
        round_trip(&b.timeline);
        uint64_t expected = a.last > common && b.last > common ? common + 1 : 0;
        assert_int_equal(timeline_compare(&a.timeline, &b.timeline).index, expected);
        assert_int_equal(timeline_compare(&b.timeline, &a.timeline).index, expected);
        assert_int_equal(timeline_term_at(&a.timeline, common), a.at[common].term);
    }
}

static void a_follower_inherits_what_it_has_not_seen(void **state)
{
    (void)state;
    const struct claim leader = claim_of("1a 2b 2c 3- 3d 3e"), rival = claim_of("1a 2x");
    struct timeline t = {0};
    timeline_reset(&t, 4, 3);
    timeline_inherit(&t, &leader.timeline);
    timeline_append(&t, 3, &(uint32_t){'d'});
    assert_int_equal(timeline_compare(&t, &leader.timeline).index, 0);
    assert_int_equal(timeline_compare(&t, &rival.timeline).index, 2);

    timeline_reset(&t, 3, 2);
    timeline_append(&t, 3, NULL);
    assert_int_equal(timeline_compare(&t, &rival.timeline).index, 0);
    timeline_inherit(&t, &leader.timeline);
    assert_int_equal(timeline_compare(&t, &rival.timeline).index, 2);

    /* This claim is from before the term's first command, which the snapshot includes. */
    const struct claim early = claim_of("1a 2b 2c 3-");
    timeline_reset(&t, 5, 3);
    timeline_inherit(&t, &early.timeline);
    timeline_append(&t, 3, &(uint32_t){'e'});
    assert_int_equal(timeline_compare(&t, &leader.timeline).index, 0);
}

/* As 0.4.0 stores it in the log's base. */
static void the_stored_form_is_read(void **state)
{
    (void)state;
    static const uint8_t stored[] = {1, 3, 2, 2, 1, 1, 0, 2, 2, 3, 'b', 0, 0, 0};
    struct claim c = claim_of("1- 2- 2b");
    struct cb_buf bytes = CB_BUF_NULL;
    timeline_encode(&c.timeline, &bytes);
    assert_true(cb_span_eq(cb_buf_span(&bytes), cb_span(stored, sizeof(stored))));
    cb_buf_clear(&bytes);
    c.state = (struct timeline_entry){.index = 7, .term = 4};
    claim_encode(&c, &bytes);
    for (size_t len = 0; len <= cb_buf_len(&bytes); len++) {
        assert_int_equal(claim_decode(&c, cb_span(cb_buf_span(&bytes).ptr, len)),
                         len == cb_buf_len(&bytes));
    }
    assert_int_equal(c.timeline.terms[1].checksum, 'b');
    assert_true(c.state.index == 7 && c.state.term == 4);
    cb_buf_fini(&bytes);
}

int main(int argc, char **argv)
{
    cb_rng_init(&rng, seed_of_test(argc, argv));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_raft_repairs_is_no_conflict),
        cmocka_unit_test(what_only_a_reset_explains_is_a_conflict),
        cmocka_unit_test(a_new_leader_is_checked_before_its_first_entry),
        cmocka_unit_test(a_state_is_excluded_only_by_entries_that_stay),
        cmocka_unit_test(or_by_another_entry_with_its_index_and_term),
        cmocka_unit_test(only_a_majority_that_agrees_outvotes),
        cmocka_unit_test(the_newest_list_decides),
        cmocka_unit_test(a_list_that_has_shrunk_does_not_yield_to_removed_members),
        cmocka_unit_test(an_old_list_is_outvoted_after_any_number_of_terms),
        cmocka_unit_test(the_fork_of_random_logs_is_found),
        cmocka_unit_test(a_follower_inherits_what_it_has_not_seen),
        cmocka_unit_test(the_stored_form_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
