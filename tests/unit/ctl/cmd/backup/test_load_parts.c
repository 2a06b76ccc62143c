/* Random loads of random backups into a model of the cluster's records. The loads have any
 * selection, are interrupted, overlap, or follow the rules of 0.9.0. No job or pause may arrive
 * twice or without being selected, and a load that succeeds has all of its selection in place. */
#include "unit/ctl/archive/sample.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_rng.h"
#include "ctl/cmd/backup/load_parts.h"

#define SEEDS 3000
#define LOADS 8
#define ITEMS 24
#define RECORDS 128
#define TUBES 6

static const char *const names[TUBES] = {"mail",      "sms",      "failed",
                                         "shop/mail", "shop/sms", "shop/failed"};

struct item {
    const char *tube, *origin; /* "": no origin */
    bool is_pause;
    unsigned loads;
};

struct world {
    uint64_t seed;
    struct cb_rng rng;
    struct item items[ITEMS]; /* the pauses come first, as in a backup */
    size_t n;
    uint64_t tags[RECORDS]; /* 0: no record */
    uint64_t position;
};

struct run {
    struct load_parts parts;
    struct backup_run options;
    struct world *w;
    bool is_old, is_calm, may_overlap;
};

static unsigned old_loads_after_dead_letters, overlaps;

#define CHECK(w, condition)                                                                        \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("seed %ju: %s", (uintmax_t)(w)->seed, #condition);                            \
        }                                                                                          \
    } while (0)

static const char *any_tube(struct world *w)
{
    return names[cb_rng_below(&w->rng, TUBES)];
}

static void make_backup(struct world *w)
{
    size_t pauses = cb_rng_below(&w->rng, 3);
    w->n = pauses + 1 + cb_rng_below(&w->rng, ITEMS - pauses);
    for (size_t i = 0; i < w->n; i++) {
        bool has_origin = i >= pauses && cb_rng_chance(&w->rng, 1, 2);
        w->items[i] = (struct item){.tube = any_tube(w), .is_pause = i < pauses};
        w->items[i].origin = has_origin ? any_tube(w) : "";
    }
}

static void pour(const struct world *w, bool has_origins, struct archive_sink *sink)
{
    struct cb_buf bytes = CB_BUF_NULL;
    size_t i = 0;
    for (; w->items[i].is_pause; i++) {
        archive_pause_add(&bytes, &(struct archive_pause){.tube = cb_span_str(w->items[i].tube)});
    }
    assert_true(sink->begin(sink, &(struct archive_head){.pauses = cb_buf_span(&bytes)}));
    for (; i < w->n; i++) {
        const struct cb_extras x = {.origin = cb_span_str(has_origins ? w->items[i].origin : "")};
        cb_buf_clear(&bytes);
        cb_extras_put(&bytes, &x, UINT32_MAX);
        assert_true(sink->job(sink, &(struct archive_job){.id = i + 1,
                                                          .state = CB_STATE_READY,
                                                          .tube = cb_span_str(w->items[i].tube),
                                                          .extras = cb_buf_span(&bytes)}));
    }
    assert_true(sink->end(sink, true));
    cb_buf_fini(&bytes);
}

static bool wants(const struct run *r, const struct item *item)
{
    const struct cb_option_list *tubes = &r->options.tubes;
    bool is_named = tubes->len == 0;
    for (size_t i = 0; i < tubes->len; i++) {
        is_named |= strcmp(tubes->items[i], item->tube) == 0 ||
                    (!r->is_old && strcmp(tubes->items[i], item->origin) == 0);
    }
    return is_named && cb_namespace_contains(r->options.ns, cb_span_str(item->tube));
}

static bool load(struct run *r);

/* Comes before each request. Another load may run meanwhile. Returns false for an interruption. */
static bool proceed(const struct run *r)
{
    if (r->may_overlap && cb_rng_chance(&r->w->rng, 1, 10)) {
        overlaps++;
        (void)load(&(struct run){.w = r->w});
    }
    return r->is_calm || !cb_rng_chance(&r->w->rng, 1, 20);
}

static bool apply(const struct run *r, uint64_t position, struct item *item)
{
    struct world *w = r->w;
    if (!proceed(r)) {
        return false;
    }
    CHECK(w, position <= w->position + 1);
    if (position > w->position) {
        w->position = position;
        item->loads++;
        CHECK(w, item->loads == 1 && wants(r, item));
    }
    return true;
}

/* ---- the rules of 0.9.0, which know only tubes ---- */

static uint64_t key_of(const char *tube)
{
    return survey_key(cb_span_str(tube), CB_SPAN_NULL);
}

static bool old_tag_has(uint64_t tag, const char *tube)
{
    return tag == SURVEY_ALL_TUBES || tag == key_of(tube) ||
           tag == survey_namespace_key(cb_namespace_of(cb_span_str(tube)));
}

/* Returns the first of the first n records that has the tube, or n. */
static size_t old_part_of(const struct world *w, const char *tube, size_t n)
{
    size_t part = 0;
    while (part < n && !old_tag_has(w->tags[part], tube)) {
        part++;
    }
    return part;
}

static uint64_t old_next_tag(const struct run *r, size_t n)
{
    const struct cb_option_list *tubes = &r->options.tubes;
    for (size_t i = 0; i < tubes->len; i++) {
        if (old_part_of(r->w, tubes->items[i], n) == n) {
            return key_of(tubes->items[i]);
        }
    }
    uint64_t last = n > 0 ? r->w->tags[n - 1] : 0;
    uint64_t rest = survey_namespace_key(r->options.ns);
    return tubes->len == 0 && last != SURVEY_ALL_TUBES && last != rest ? rest : 0;
}

static bool old_load(const struct run *r)
{
    struct world *w = r->w;
    uint64_t position = 0;
    for (size_t n = 0; old_next_tag(r, n) != 0; n++) {
        if (w->tags[n] == 0) {
            if (w->position > position || !proceed(r)) {
                return false;
            }
            old_loads_after_dead_letters += n > 0 && survey_is_dead_letter_key(w->tags[n - 1]);
            w->tags[n] = old_next_tag(r, n);
        }
        uint64_t end = position;
        bool wants_all = true;
        for (size_t i = 0; i < w->n; i++) {
            if (old_part_of(w, w->items[i].tube, n + 1) == n) {
                end++;
                wants_all &= wants(r, &w->items[i]);
            }
        }
        if (w->position < end && !wants_all) {
            return false;
        }
        for (size_t i = 0; i < w->n; i++) {
            if (old_part_of(w, w->items[i].tube, n + 1) == n &&
                !apply(r, ++position, &w->items[i])) {
                return false;
            }
        }
    }
    return true;
}

/* ---- the cluster, as load_parts sees it ---- */

static bool find(struct load_parts *l, uint64_t n, bool *found, struct ctl_source *out)
{
    const struct run *r = CB_CONTAINER(l, const struct run, parts);
    bool ok = proceed(r);
    assert_true(n < RECORDS);
    *found = r->w->tags[n] != 0;
    *out = (struct ctl_source){.position = n == 0 ? r->w->position : 0};
    cb_store_le(out->note, r->w->tags[n], SURVEY_TAG_LEN);
    return ok;
}

static bool claim(struct load_parts *l, uint64_t n, uint64_t tag, struct ctl_source *out)
{
    const struct run *r = CB_CONTAINER(l, const struct run, parts);
    bool found;
    if (!proceed(r)) {
        return false;
    }
    r->w->tags[n] = r->w->tags[n] != 0 ? r->w->tags[n] : tag;
    return find(l, n, &found, out);
}

static bool send_part(struct load_parts *l, const struct load_part *p)
{
    const struct run *r = CB_CONTAINER(l, const struct run, parts);
    uint64_t position = p->before;
    for (struct item *item = r->w->items; item < r->w->items + r->w->n; item++) {
        uint64_t key = survey_key(cb_span_str(item->tube), cb_span_str(item->origin));
        if (survey_subset(&l->survey, key)->part == p->number && !apply(r, ++position, item)) {
            return false;
        }
    }
    CHECK(r->w, position == p->before + p->pauses + p->jobs);
    return true;
}

/* ---- the loads ---- */

static uint64_t count_jobs(const struct run *r, unsigned least_loads)
{
    uint64_t n = 0;
    for (const struct item *item = r->w->items; item < r->w->items + r->w->n; item++) {
        n += !item->is_pause && wants(r, item) && item->loads >= least_loads;
    }
    return n;
}

static bool new_load(struct run *r, bool has_origins)
{
    struct cb_buf error = CB_BUF_NULL;
    struct backup_run *o = &r->options;
    o->error = &error;
    o->operand = "backup";
    r->parts = (struct load_parts){.r = o, .find = find, .claim = claim, .send = send_part};
    pour(r->w, has_origins, survey_sink(&r->parts.survey, backup_run_select(o, NULL)));
    CHECK(r->w, o->tally.jobs == count_jobs(r, 0));
    uint64_t bytes = 0;
    bool ok = load_parts_read(&r->parts, &bytes);
    CHECK(r->w, !ok || r->may_overlap || o->already_loaded == count_jobs(r, 1));
    ok = ok && load_parts_send(&r->parts);
    survey_fini(&r->parts.survey);
    cb_buf_fini(&error);
    o->error = NULL;
    return ok;
}

static bool load(struct run *r)
{
    struct world *w = r->w;
    struct backup_run *o = &r->options;
    o->ns = cb_span_str(cb_rng_chance(&w->rng, 1, 4) ? "shop" : "");
    for (uint64_t n = cb_rng_chance(&w->rng, 1, 8) ? 0 : 1 + cb_rng_below(&w->rng, 2);
         o->tubes.len < n;) {
        const char *tube = any_tube(w);
        if (cb_namespace_contains(o->ns, cb_span_str(tube))) {
            o->tubes.items[o->tubes.len++] = tube;
        }
    }
    bool ok = r->is_old ? old_load(r) : new_load(r, true);
    for (size_t i = 0; ok && i < w->n; i++) {
        CHECK(w, !wants(r, &w->items[i]) || w->items[i].loads == 1);
    }
    return ok;
}

static void each_selected_job_is_loaded_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w = {.seed = seed};
        cb_rng_init(&w.rng, seed);
        make_backup(&w);
        for (unsigned i = 0; i < LOADS; i++) {
            bool is_old = cb_rng_chance(&w.rng, 1, 3);
            bool may_overlap = !is_old && cb_rng_chance(&w.rng, 1, 2);
            (void)load(&(struct run){.w = &w, .is_old = is_old, .may_overlap = may_overlap});
        }
        CHECK(&w, new_load(&(struct run){.w = &w, .is_calm = true}, true));
        for (size_t i = 0; i < w.n; i++) {
            CHECK(&w, w.items[i].loads == 1);
        }
    }
    assert_true(old_loads_after_dead_letters > 0 && overlaps > 0);
}

static void a_copy_without_origins_cannot_continue(void **state)
{
    (void)state;
    struct world w = {
        .items = {{.tube = "failed", .origin = "sms"}, {.tube = "failed", .origin = "mail"}},
        .n = 2};
    w.tags[0] = survey_key(cb_span_str("failed"), cb_span_str("mail"));
    assert_false(new_load(&(struct run){.w = &w, .is_calm = true}, false));
    assert_int_equal(w.position, 0);
    assert_true(new_load(&(struct run){.w = &w, .is_calm = true}, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_selected_job_is_loaded_once),
        cmocka_unit_test(a_copy_without_origins_cannot_continue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
