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

/* The keys of tubes and namespaces have the first of these bits, and those of dead letters have
 * only the second. No key is therefore 0 or SURVEY_ALL_TUBES. */
#define TUBE_BIT UINT64_C(2)
#define DEAD_LETTER_BIT UINT64_C(4)

uint64_t survey_key(struct cb_span tube, struct cb_span origin)
{
    uint64_t key = mix_bytes(0, tube) | TUBE_BIT;
    return origin.len > 0 ? (mix_bytes(key, origin) & ~TUBE_BIT) | DEAD_LETTER_BIT : key;
}

bool survey_is_dead_letter_key(uint64_t tag)
{
    return (tag & (TUBE_BIT | DEAD_LETTER_BIT)) == DEAD_LETTER_BIT;
}

uint64_t survey_namespace_key(struct cb_span ns)
{
    return ns.len > 0 ? mix(survey_key(ns, CB_SPAN_NULL), 0) | TUBE_BIT : SURVEY_ALL_TUBES;
}

struct survey_subset *survey_subset(const struct survey *s, uint64_t key)
{
    return cb_map_get(&s->by_key, key);
}

uint64_t survey_record_id(const struct survey *s, const char *label, uint64_t n)
{
    return mix(label != NULL ? mix_bytes(s->digest, cb_span_str(label)) : s->digest, n) | 1;
}

static struct survey_subset *
find_or_add(struct survey *s, struct cb_span name, struct cb_span origin)
{
    uint64_t key = survey_key(name, origin);
    struct survey_subset *t = survey_subset(s, key);
    if (t == NULL) {
        t = cb_calloc(1, sizeof(*t));
        t->key = key;
        t->tube_key = survey_key(name, CB_SPAN_NULL);
        t->namespace_key = survey_namespace_key(cb_namespace_of(name));
        memcpy(t->tube, name.ptr, name.len);
        if (origin.len > 0) {
            memcpy(t->origin, origin.ptr, origin.len);
        }
        cb_list_init(&t->link);
        cb_list_push_back(&s->subsets, &t->link);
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
        find_or_add(s, pause.tube, CB_SPAN_NULL)->pauses++;
        s->pauses++;
    }
    return s->next->begin(s->next, head);
}

/* The digest covers what identifies a job and what determines its place in a load. It leaves out
 * what changes with time or when beanstalkd restarts: ready or delayed, counters, the next id. */
static bool on_job(struct archive_sink *sink, const struct archive_job *job)
{
    struct survey *s = CB_CONTAINER(sink, struct survey, sink);
    struct survey_subset *t = find_or_add(s, job->tube, archive_job_origin(job));
    s->digest = mix(mix(mix(s->digest, job->id), job->created_ns), t->tube_key);
    s->digest = mix(s->digest, job->state == CB_STATE_BURIED ? job->rank + 1 : 0);
    s->digest = mix_bytes(s->digest, job->body);
    struct cb_extras x;
    if (cb_extras_decode(job->extras, &x) && x.group.len > 0) {
        s->digest = mix(s->digest, x.place);
        t->has_last_job |= x.is_last != 0;
    }
    if (t->jobs++ == 0) {
        /* A cluster's creation times differ slightly between its backups, but its ids are
         * unique. */
        t->first_id = job->id;
        t->first_digest =
            mix(mix(t->tube_key, job->id), s->cluster != 0 ? s->cluster : job->created_ns) | 1;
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
        (void)find_or_add(s, one.tube,
                          CB_SPAN_NULL); /* so that it can be selected without having jobs */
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
    cb_list_init(&s->subsets);
    cb_map_init(&s->by_key);
    return &s->sink;
}

void survey_fini(struct survey *s)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &s->subsets)
    {
        cb_free(CB_CONTAINER(it, struct survey_subset, link));
    }
    cb_map_fini(&s->by_key);
    cb_buf_fini(&s->policies);
    cb_buf_fini(&s->schedules);
}

bool survey_is_listed(const char *tube, const struct cb_option_list *tubes)
{
    for (size_t i = 0; tube[0] != '\0' && i < tubes->len; i++) {
        if (strcmp(tubes->items[i], tube) == 0) {
            return true;
        }
    }
    return false;
}

bool survey_is_selected(const struct survey_subset *t,
                        struct cb_span ns,
                        const struct cb_option_list *tubes)
{
    return cb_namespace_contains(ns, cb_span_str(t->tube)) &&
           (tubes->len == 0 || survey_is_listed(t->tube, tubes) ||
            survey_is_listed(t->origin, tubes));
}

bool survey_is_selected_by_origin(const struct survey_subset *t,
                                  struct cb_span ns,
                                  const struct cb_option_list *tubes)
{
    return tubes->len > 0 && survey_is_selected(t, ns, tubes) && !survey_is_listed(t->tube, tubes);
}

const struct survey_subset *
survey_oldest(const struct survey *s, struct cb_span ns, const struct cb_option_list *tubes)
{
    const struct survey_subset *oldest = NULL;
    CB_LIST_FOREACH(it, &s->subsets)
    {
        const struct survey_subset *t = CB_CONTAINER(it, struct survey_subset, link);
        if (t->jobs > 0 && survey_is_selected(t, ns, tubes) &&
            (oldest == NULL || t->first_id < oldest->first_id)) {
            oldest = t;
        }
    }
    return oldest;
}
