/* A sink that asserts what restore and import rely on, and reads every byte of every job. */
#ifndef CB_TESTS_FUZZ_STRICT_SINK_H
#define CB_TESTS_FUZZ_STRICT_SINK_H

#include "common/base/cb_extras.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_list.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_tube_name.h"
#include "ctl/archive/archive.h"

struct strict_sink {
    struct archive_sink sink;
    uint64_t last_id, next_id, digest;
};

static inline bool strict_sink_begin(struct archive_sink *sink, const struct archive_head *head)
{
    CB_ASSERT(head->next_id > 0 && head->next_id <= CB_ID_MAX + 1);
    CB_CONTAINER(sink, struct strict_sink, sink)->next_id = head->next_id;
    return true;
}

static inline bool strict_sink_job(struct archive_sink *sink, const struct archive_job *job)
{
    struct strict_sink *s = CB_CONTAINER(sink, struct strict_sink, sink);
    CB_ASSERT(job->id > s->last_id && job->id < s->next_id && job->ttr_s > 0);
    CB_ASSERT(job->state >= CB_STATE_READY && job->state <= CB_STATE_BURIED);
    CB_ASSERT(cb_tube_name_is_valid(job->tube) && job->body.len <= CB_JOB_SIZE_MAX);
    struct cb_extras extras;
    CB_ASSERT(job->extras.len <= CB_EXTRAS_SIZE_MAX && cb_extras_decode(job->extras, &extras));
    s->last_id = job->id;
    s->digest += cb_hash(job->body.ptr, job->body.len);
    return true;
}

static inline bool strict_sink_policies(struct archive_sink *sink, struct cb_span bytes)
{
    struct cb_policies set = {0};
    CB_ASSERT(cb_policies_decode(&set, bytes) == CB_POLICIES_OK);
    cb_policies_fini(&set);
    CB_CONTAINER(sink, struct strict_sink, sink)->last_id = UINT64_MAX; /* no job may follow */
    return true;
}

#define STRICT_SINK                                                                                \
    ((struct strict_sink){.sink = {.begin = strict_sink_begin,                                     \
                                   .job = strict_sink_job,                                         \
                                   .policies = strict_sink_policies}})

#endif
