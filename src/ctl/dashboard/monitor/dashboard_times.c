#include "ctl/dashboard/monitor/dashboard_times.h"

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "ctl/jobs/ctl_json.h"

#define DAY_S 86400
#define PERIOD_S 300 /* JSM_ACTIVITY_PERIOD_NS */
#define READINGS_MAX (DAY_S / PERIOD_S + 2)
#define JITTER_S 15 /* limits how much two readings differ about the start of one window */
#define CELL_S 60   /* segments begin and end at multiples of it */
#define CELLS (DAY_S / CELL_S)

struct reading {
    int32_t from_s, to_s;
    struct dashboard_percentiles of[DASHBOARD_N_TIMES];
};

struct dashboard_readings {
    struct reading list[READINGS_MAX]; /* the oldest first */
    size_t n;
    uint64_t key, runs; /* the runs of the last reading */
    char name[CB_TUBE_NAME_MAX + 1];
};

static uint32_t ms_of(uint64_t us)
{
    return (uint32_t)cb_min((us + 999) / 1000, UINT32_MAX);
}

struct dashboard_percentiles dashboard_percentiles_of(const struct wire_tube_row *t,
                                                      enum dashboard_time kind)
{
    const struct wire_tube_activity *a = &t->activity;
    return kind == DASHBOARD_RUN
               ? (struct dashboard_percentiles){ms_of(a->run_p50_us), ms_of(a->run_p99_us)}
               : (struct dashboard_percentiles){ms_of(a->wait_p50_us), ms_of(a->wait_p99_us)};
}

/* ---- recording ---- */

static bool begin_together(const struct reading *a, const struct reading *b)
{
    return abs(a->from_s - b->from_s) <= JITTER_S;
}

/* The first reading of a complete period stays. Any other gives way to one that covers all that it
 * added; after a restart of the nodes there is none. */
static bool replaces_last(const struct dashboard_readings *t, const struct reading *r)
{
    const struct reading *last = &t->list[t->n - 1];
    if (t->n > 1 && begin_together(last - 1, last)) {
        return r->from_s <= last[-1].to_s + JITTER_S;
    }
    return last->to_s - last->from_s < PERIOD_S && begin_together(last, r);
}

static void add(struct dashboard_readings *t, const struct reading *r, uint64_t runs)
{
    const struct reading *last = t->n > 0 ? &t->list[t->n - 1] : NULL;
    if (last != NULL && begin_together(last, r) && runs == t->runs &&
        memcmp(last->of, r->of, sizeof(r->of)) == 0) {
        return; /* an idle time must not get the figures of the time before it */
    }
    if (last != NULL && replaces_last(t, r)) {
        t->n--;
    } else if (t->n == READINGS_MAX) {
        memmove(t->list, t->list + 1, --t->n * sizeof(*r));
    }
    t->list[t->n++] = *r;
    t->runs = runs;
}

/* Returns NULL at the limit. */
static struct dashboard_readings *readings_of(struct dashboard_times *all, struct cb_span name)
{
    uint64_t key = cb_hash(name.ptr, name.len);
    struct dashboard_readings *t = cb_map_get(&all->by_name, key);
    if (t == NULL && all->n < DASHBOARD_TIMES_TUBES_MAX) {
        t = all->tubes[all->n++] = cb_calloc(1, sizeof(*t));
        t->key = key;
        memcpy(t->name, name.ptr, cb_min(name.len, CB_TUBE_NAME_MAX));
        cb_map_put(&all->by_name, key, t);
    }
    return t;
}

static void forget(struct dashboard_times *all, size_t i)
{
    cb_free(cb_map_remove(&all->by_name, all->tubes[i]->key));
    all->tubes[i] = all->tubes[--all->n];
}

void dashboard_times_sample(struct dashboard_times *all,
                            int64_t now_s,
                            const struct wire_tube_row *tubes,
                            size_t n)
{
    all->now_s = now_s;
    for (size_t i = all->n; i-- > 0;) {
        if (all->tubes[i]->list[all->tubes[i]->n - 1].to_s < now_s - DAY_S) {
            forget(all, i);
        }
    }
    for (const struct wire_tube_row *row = tubes; row < tubes + n; row++) {
        int64_t window_s = (int64_t)cb_min(row->activity.window_ms / 1000, DAY_S);
        struct dashboard_readings *t = window_s > 0 ? readings_of(all, row->name) : NULL;
        if (t != NULL) {
            struct reading r = {.from_s = (int32_t)(now_s - window_s), .to_s = (int32_t)now_s};
            for (enum dashboard_time kind = 0; kind < DASHBOARD_N_TIMES; kind++) {
                r.of[kind] = dashboard_percentiles_of(row, kind);
            }
            add(t, &r, row->activity.runs);
        }
    }
}

void dashboard_times_fini(struct dashboard_times *all)
{
    while (all->n > 0) {
        forget(all, 0);
    }
    cb_map_fini(&all->by_name);
}

/* ---- reading ---- */

struct day {
    int64_t begin_s;
    enum dashboard_time kind;
    struct cell {
        const struct reading *reading;
        const char *tube;
        uint32_t p99_ms;
    } cells[CELLS];
};

static void paint(struct day *d, const struct dashboard_readings *t)
{
    for (const struct reading *r = t->list; r < t->list + t->n; r++) {
        int64_t from_s = r > t->list && begin_together(r - 1, r) ? r[-1].to_s : r->from_s;
        int64_t first = (from_s - d->begin_s + CELL_S / 2) / CELL_S;
        int64_t end = (r->to_s - d->begin_s + CELL_S / 2) / CELL_S;
        first = first < end ? first : end - 1; /* a short reading gets one cell */
        uint32_t p99_ms = r->of[d->kind].p99_ms;
        for (int64_t i = first > 0 ? first : 0; i < end && i < CELLS; i++) {
            if (p99_ms > d->cells[i].p99_ms) {
                d->cells[i] = (struct cell){r, t->name, p99_ms};
            }
        }
    }
}

json_t *dashboard_times_json(const struct dashboard_times *all,
                             struct cb_span tube,
                             enum dashboard_time kind)
{
    struct day d = {.begin_s = (all->now_s / CELL_S + 1) * CELL_S - DAY_S, .kind = kind};
    const struct dashboard_readings *own = cb_map_get(&all->by_name, cb_hash(tube.ptr, tube.len));
    for (size_t i = 0; i < all->n; i++) {
        if (tube.len == 0 || all->tubes[i] == own) {
            paint(&d, all->tubes[i]);
        }
    }
    json_t *segments = json_array();
    for (int64_t first = 0, end = 0; first < CELLS; first = end) {
        const struct reading *r = d.cells[first].reading;
        while (end < CELLS && d.cells[end].reading == r) {
            end++;
        }
        if (r == NULL) {
            continue;
        }
        json_t *segment = json_pack("[I,I,i,i,I,I]", (json_int_t)d.begin_s + first * CELL_S,
                                    (json_int_t)d.begin_s + end * CELL_S, r->from_s, r->to_s,
                                    (json_int_t)r->of[kind].p50_ms, (json_int_t)r->of[kind].p99_ms);
        if (tube.len == 0) {
            json_array_append_new(segment, ctl_json_any_text(cb_span_str(d.cells[first].tube)));
        }
        json_array_append_new(segments, segment);
    }
    return segments;
}
