#include "ctl/cmd/backup/survey.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_schedule.h"

static uint64_t mix(uint64_t digest, uint64_t number)
{
    uint8_t bytes[8];
    cb_store_le(bytes, number, sizeof(bytes));
    return cb_hash_seeded(bytes, sizeof(bytes), digest);
}

static uint64_t mix_bytes(uint64_t digest, struct cb_span bytes)
{
    return cb_hash_seeded(bytes.len > 0 ? (const void *)bytes.ptr : "", bytes.len, digest);
}

uint64_t survey_key(struct cb_span tube)
{
    return mix_bytes(0, tube) | 2; /* neither 0 nor SURVEY_ALL_TUBES */
}

uint64_t survey_namespace_key(struct cb_span ns)
{
    return ns.len > 0 ? mix(survey_key(ns), 0) | 2 : SURVEY_ALL_TUBES;
}

struct survey_tube *survey_tube(const struct survey *s, uint64_t key)
{
    return cb_map_get(&s->by_key, key);
}

uint64_t survey_record_id(const struct survey *s, const char *label, uint64_t n)
{
    return mix(label != NULL ? mix_bytes(s->digest, cb_span_str(label)) : s->digest, n) | 1;
}

static struct survey_tube *find_or_add(struct survey *s, struct cb_span name)
{
    uint64_t key = survey_key(name);
    struct survey_tube *t = survey_tube(s, key);
    if (t == NULL) {
        t = cb_calloc(1, sizeof(*t));
        t->key = key;
        t->namespace_key = survey_namespace_key(cb_namespace_of(name));
        memcpy(t->name, name.ptr, name.len);
        cb_list_init(&t->link);
        cb_list_push_back(&s->tubes, &t->link);
        cb_map_put(&s->by_key, key, t);
    }
    return t;
}

static bool on_begin(struct archive_sink *sink, const struct archive_head *head)
{
    struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    struct archive_pause pause;
    s->cluster = head->cluster;
    s->digest = mix_bytes(mix(mix(0, head->cluster), head->index), head->pauses);
    for (struct cb_span rest = head->pauses; archive_pause_next(&rest, &pause);) {
        find_or_add(s, pause.tube)->pauses++;
        s->pauses++;
    }
    return s->next->begin(s->next, head);
}

/* The digest covers what identifies a job and what determines its place in a load. It leaves out
 * what changes with time or when beanstalkd restarts: ready or delayed, counters, the next id. */
static bool on_job(struct archive_sink *sink, const struct archive_job *job)
{
    struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    struct survey_tube *t = find_or_add(s, job->tube);
    s->digest = mix(mix(mix(s->digest, job->id), job->created_ns), t->key);
    s->digest = mix(s->digest, job->state == CB_STATE_BURIED ? job->rank + 1 : 0);
    s->digest = mix_bytes(s->digest, job->body);
    struct cb_extras x;
    if (cb_extras_decode(job->extras, &x) && x.group.len > 0) {
        s->digest = mix(s->digest, x.place);
    }
    if (t->jobs++ == 0) {
        /* A cluster's creation times differ slightly between its backups, but its ids are
         * unique. */
        t->first_id = job->id;
        t->first_digest =
            mix(mix(t->key, job->id), s->cluster != 0 ? s->cluster : job->created_ns) | 1;
    }
    t->bytes += job->body.len;
    s->first_id = s->jobs++ == 0 ? job->id : s->first_id;
    s->last_id = job->id;
    return s->next->job(s->next, job);
}

static bool on_policies(struct archive_sink *sink, struct cb_span set)
{
    struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    cb_buf_append(&s->policies, set.ptr, set.len);
    return archive_give_policies(s->next, set);
}

static bool on_schedules(struct archive_sink *sink, struct cb_span list)
{
    struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    struct cb_schedule one;
    for (struct cb_span rest = list; cb_schedule_take(&rest, &one).len > 0;) {
        (void)find_or_add(s, one.tube); /* so that it can be selected without having jobs */
    }
    cb_buf_append(&s->schedules, list.ptr, list.len);
    return archive_give_schedules(s->next, list);
}

static bool on_caps(struct archive_sink *sink, struct cb_span list)
{
    return archive_give_caps(CB_CONTAINER(sink, struct survey, sink)->next, list);
}

static bool on_end(struct archive_sink *sink, bool is_whole)
{
    const struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    return s->next->end(s->next, is_whole);
}

struct archive_sink *survey_sink(struct survey *s, struct archive_sink *next)
{
    *s = (struct survey){.sink = {.begin = on_begin,
                                  .job = on_job,
                                  .end = on_end,
                                  .policies = on_policies,
                                  .schedules = on_schedules,
                                  .caps = on_caps},
                         .next = next};
    cb_list_init(&s->tubes);
    cb_map_init(&s->by_key);
    return &s->sink;
}

void survey_fini(struct survey *s)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->tubes)
    {
        cb_free(CB_CONTAINER(it, struct survey_tube, link));
    }
    cb_map_fini(&s->by_key);
    cb_buf_fini(&s->policies);
    cb_buf_fini(&s->schedules);
}

bool survey_is_selected(const struct survey_tube *t,
                        struct cb_span ns,
                        const struct cb_option_list *tubes)
{
    for (size_t i = 0; i < tubes->len; i++) {
        if (survey_key(cb_span_str(tubes->items[i])) == t->key) {
            return true;
        }
    }
    return tubes->len == 0 && cb_namespace_contains(ns, cb_span_str(t->name));
}

const struct survey_tube *
survey_oldest_tube(const struct survey *s, struct cb_span ns, const struct cb_option_list *tubes)
{
    const struct survey_tube *oldest = NULL;
    CB_LIST_FOREACH(it, &s->tubes)
    {
        const struct survey_tube *t = CB_CONTAINER(it, struct survey_tube, link);
        if (t->jobs > 0 && survey_is_selected(t, ns, tubes) &&
            (oldest == NULL || t->first_id < oldest->first_id)) {
            oldest = t;
        }
    }
    return oldest;
}
