/* A few jobs as a source, and a sink that expects them. */
#ifndef CB_TESTS_UNIT_CTL_ARCHIVE_SAMPLE_H
#define CB_TESTS_UNIT_CTL_ARCHIVE_SAMPLE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/archive/archive.h"

#define SAMPLE_JOBS 4
#define SAMPLE_NS (1000000000 * CB_NS_PER_S) /* in 2001 */

static inline struct archive_job sample_job(uint32_t i)
{
    static const enum cb_state states[] = {CB_STATE_BURIED, CB_STATE_READY, CB_STATE_DELAYED,
                                           CB_STATE_BURIED};
    static const uint64_t ranks[] = {2, 0, 0, 1};
    return (struct archive_job){
        .id = 5 + ((uint64_t)i << 33),
        .state = states[i],
        .pri = UINT32_MAX - i,
        .delay_s = i,
        .ttr_s = 60 + i,
        .created_ns = SAMPLE_NS - i,
        .due_ns = states[i] == CB_STATE_DELAYED ? 4 * SAMPLE_NS : 0,
        .rank = ranks[i],
        .counts = {1, 2, 3, 4, 5 + i},
        .tube = cb_span_str(i == 1 ? "default" : "mail"),
        .body = cb_span(
            "\0\r\n is in a body that is long enough to leave the memory of a job machine", 24 * i),
    };
}

static inline void sample_pour(struct archive_sink *sink)
{
    assert_true(sink->begin(
        sink, &(struct archive_head){.taken_ns = SAMPLE_NS, .next_id = UINT64_C(1) << 40}));
    for (uint32_t i = 0; i < SAMPLE_JOBS; i++) {
        const struct archive_job job = sample_job(i);
        assert_true(sink->job(sink, &job));
    }
    assert_true(sink->end(sink, true));
}

static uint32_t sample_seen;

static inline bool sample_on_begin(struct archive_sink *s, const struct archive_head *head)
{
    (void)s;
    assert_true(head->next_id > sample_job(SAMPLE_JOBS - 1).id);
    sample_seen = 0;
    return true;
}

static inline bool sample_on_job(struct archive_sink *s, const struct archive_job *got)
{
    (void)s;
    assert_true(sample_seen < SAMPLE_JOBS);
    const struct archive_job job = sample_job(sample_seen++);
    assert_memory_equal(got, &job, offsetof(struct archive_job, counts) + sizeof(job.counts));
    assert_true(cb_span_eq(got->tube, job.tube) && cb_span_eq(got->body, job.body));
    return true;
}

#define SAMPLE_EXPECT (&(struct archive_sink){.begin = sample_on_begin, .job = sample_on_job})

/* And empties it. */
static inline void sample_assert_says(struct cb_buf *error, const char *text)
{
    cb_buf_append(error, "", 1);
    if (strstr((const char *)error->base, text) == NULL) {
        fail_msg("'%s' is not in '%s'", text, error->base);
    }
    cb_buf_fini(error);
    cb_buf_init(error);
}

#endif
