#include "ctl/dashboard/monitor/dashboard_history.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

#define STEPS DASHBOARD_HISTORY_STEPS

struct dashboard_series {
    uint32_t values[STEPS]; /* a ring */
    uint64_t last_step;     /* with a value other than 0 */
    size_t name_len;
    char name[];
};

/* Returns the series or NULL. `*at` gets the place where it belongs. */
static struct dashboard_series *
find(const struct dashboard_history *h, struct cb_span name, size_t *at)
{
    *at = 0;
    for (size_t end = h->n; *at < end;) {
        size_t middle = (*at + end) / 2;
        struct dashboard_series *s = h->series[middle];
        int order = memcmp(s->name, name.ptr, cb_min(s->name_len, name.len));
        if (order == 0 && s->name_len == name.len) {
            return s;
        }
        if (order < 0 || (order == 0 && s->name_len < name.len)) {
            *at = middle + 1;
        } else {
            end = middle;
        }
    }
    return NULL;
}

static void enter_next_step(struct dashboard_history *h)
{
    size_t kept = 0;
    h->step++;
    h->is_sampled[h->step % STEPS] = false;
    for (size_t i = 0; i < h->n; i++) {
        struct dashboard_series *s = h->series[i];
        s->values[h->step % STEPS] = 0;
        if (h->step - s->last_step < STEPS) {
            h->series[kept++] = s;
        } else {
            cb_free(s);
        }
    }
    h->n = kept;
}

void dashboard_history_begin(struct dashboard_history *h, uint64_t now_s)
{
    while (h->step < now_s / DASHBOARD_HISTORY_STEP_S) {
        enter_next_step(h);
    }
    h->is_first_sample = !h->is_sampled[h->step % STEPS];
    h->is_sampled[h->step % STEPS] = true;
}

static struct dashboard_series *insert(struct dashboard_history *h, struct cb_span name, size_t at)
{
    struct dashboard_series *s = cb_calloc(1, sizeof(*s) + name.len);
    s->name_len = name.len;
    memcpy(s->name, name.ptr, name.len);
    if (h->series == NULL) {
        h->series = cb_calloc(DASHBOARD_HISTORY_SERIES_MAX, sizeof(void *));
    }
    memmove(h->series + at + 1, h->series + at, (h->n++ - at) * sizeof(void *));
    h->series[at] = s;
    return s;
}

void dashboard_history_add(struct dashboard_history *h, struct cb_span name, uint64_t value)
{
    size_t at;
    struct dashboard_series *s = find(h, name, &at);
    if (value == 0 || (s == NULL && h->n == DASHBOARD_HISTORY_SERIES_MAX)) {
        return;
    }
    s = s != NULL ? s : insert(h, name, at);
    s->last_step = h->step;
    s->values[h->step % STEPS] = (uint32_t)cb_clamp(value, s->values[h->step % STEPS], UINT32_MAX);
}

void dashboard_history_add_low(struct dashboard_history *h, struct cb_span name, uint64_t value)
{
    size_t at;
    struct dashboard_series *s = find(h, name, &at);
    if (h->is_first_sample) {
        dashboard_history_add(h, name, value);
    } else if (s != NULL) {
        s->values[h->step % STEPS] = (uint32_t)cb_min(s->values[h->step % STEPS], value);
    }
}

json_t *dashboard_history_json(const struct dashboard_history *h, struct cb_span name)
{
    size_t at;
    const struct dashboard_series *s = find(h, name, &at);
    bool is_known = s != NULL || h->n < DASHBOARD_HISTORY_SERIES_MAX;
    json_t *values = json_array();
    for (uint64_t i = 1; is_known && i <= STEPS; i++) {
        size_t slot = (h->step + i) % STEPS;
        if (h->is_sampled[slot]) {
            json_array_append_new(values, json_integer(s != NULL ? s->values[slot] : 0));
        } else if (json_array_size(values) > 0) {
            json_array_append_new(values, json_null());
        }
    }
    return values;
}

void dashboard_history_fini(struct dashboard_history *h)
{
    for (size_t i = 0; i < h->n; i++) {
        cb_free(h->series[i]);
    }
    cb_free(h->series);
}
