/* Clusters store the digest of a source, so it must stay the same in later releases. It depends on
 * the jobs and their order, but not on what a restart of beanstalkd or the time changes. */
#include "unit/ctl/archive/sample.h"

#include "ctl/cmd/backup/survey.h"
#include "ctl/cmd/backup/tally.h"

static const struct cb_option_list all_tubes;

static uint64_t digest_of(struct archive_head head, struct archive_job job)
{
    struct tally tally;
    struct survey s;
    struct archive_sink *sink = survey_sink(&s, tally_sink(&tally, &all_tubes, NULL));
    assert_true(sink->end(sink, sink->begin(sink, &head) && sink->job(sink, &job)));
    survey_fini(&s);
    return s.digest;
}

static void stored_ids_stay_the_same(void **state)
{
    (void)state;
    struct tally tally;
    struct survey s;
    sample_pour(survey_sink(&s, tally_sink(&tally, &all_tubes, NULL)));
    uint64_t mail = survey_key(cb_span_str("mail"), CB_SPAN_NULL);
    assert_int_equal(mail, UINT64_C(0x3ba69ecfcd2dbc3f));
    assert_int_equal(survey_record_id(&s, NULL, 0), UINT64_C(0x5f0a312f37c78b25));
    assert_int_equal(survey_record_id(&s, "again", 1), UINT64_C(0xb2cb293fae7be92d));
    assert_int_equal(survey_namespace_key(cb_span_str("shop")), UINT64_C(0xd107bc34fc986f3a));
    assert_int_equal(survey_key(cb_span_str("failed"), cb_span_str("mail")),
                     UINT64_C(0xe20675baf3aba01d));
    assert_int_equal(survey_subset(&s, mail)->jobs, 3);
    assert_int_equal(survey_subset(&s, mail)->first_digest, UINT64_C(0x7e38f35db31e2f45));
    survey_fini(&s);
}

static void only_the_content_counts(void **state)
{
    (void)state;
    const struct archive_head head = {.next_id = 1};
    struct archive_job same = sample_job(2);
    uint64_t digest = digest_of(head, same);
    same.state = CB_STATE_READY;
    same.counts[ARCHIVE_BURIES]++;
    assert_int_equal(digest_of((struct archive_head){.taken_ns = 5, .next_id = 9}, same), digest);

    struct archive_job other[] = {same, same, same, same, same};
    other[0].id++;
    other[1].created_ns++;
    other[2].tube.len--;
    other[3].body.ptr++;
    other[4].state = CB_STATE_BURIED;
    for (size_t i = 0; i < sizeof(other) / sizeof(other[0]); i++) {
        assert_int_not_equal(digest_of(head, other[i]), digest);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stored_ids_stay_the_same),
        cmocka_unit_test(only_the_content_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
