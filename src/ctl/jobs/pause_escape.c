#include "ctl/jobs/pause_escape.h"

#include <inttypes.h>

#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"

#define SINGLE_READS_MAX 16 /* more tubes are cheaper to list than to ask for */

enum pause { PAUSE_NONE, PAUSE_OF_TUBE, PAUSE_OF_GROUP, PAUSE_UNKNOWN };

/* Returns true if the tube's pause outlasts that of each pattern which holds `to`. The row may have
 * been read up to `skew_ms` before the patterns. */
static bool is_paused_longer(const struct ctl_tubes *tubes,
                             const struct wire_tube_row *row,
                             const char *to,
                             uint64_t skew_ms)
{
    const struct wire_pattern_pause *p = ctl_tubes_pattern_pause(tubes, cb_span_str(to));
    return row->pause_left_ms > (p != NULL ? p->left_ms + skew_ms : 0);
}

/* Returns true for a tube whose pause a job would leave. Otherwise returns a pair: an object whose
 * keys are the paused groups, and whether there are more. */
static json_t *pauses_json(const struct ctl_tubes *one, const char *to)
{
    if (one->n > 0 && is_paused_longer(one, one->rows, to, 0)) {
        return json_true();
    }
    json_t *names = json_object();
    for (uint32_t i = 0; i < one->pages[0].n_closed_groups; i++) {
        const struct wire_group_row *g = &one->pages[0].closed_groups[i];
        if (g->gate == CB_GATE_PAUSE) {
            json_object_setn_new_nocheck(names, (const char *)g->name.ptr, g->name.len,
                                         json_true());
        }
    }
    bool has_more = one->n > 0 && one->rows[0].groups.paused > json_object_size(names);
    return json_pack("[o,b]", names, has_more);
}

/* At most one request for each tube, because a selection can have a million groups. */
static const json_t *
read_pauses(struct pause_escape *e, struct ctl_queue *q, struct cb_span tube, const char *to)
{
    json_t *pauses = json_object_getn(e->tubes, (const char *)tube.ptr, tube.len);
    if (pauses != NULL) {
        return pauses;
    }
    char name[CB_TUBE_NAME_MAX + 1];
    struct ctl_tubes one = {0};
    (void)snprintf(name, sizeof(name), "%.*s", CTL_TEXT(tube));
    if (ctl_queue_tubes(q, name, &one)) {
        pauses = pauses_json(&one, to);
        json_object_set_new_nocheck(e->tubes, name, pauses);
    }
    ctl_tubes_fini(&one);
    return pauses;
}

static enum pause pause_of(const json_t *pauses, struct cb_span group)
{
    if (json_is_true(pauses)) {
        return PAUSE_OF_TUBE;
    }
    if (group.len == 0) {
        return PAUSE_NONE;
    }
    if (json_object_getn(json_array_get(pauses, 0), (const char *)group.ptr, group.len) != NULL) {
        return PAUSE_OF_GROUP;
    }
    return json_is_true(json_array_get(pauses, 1)) ? PAUSE_UNKNOWN : PAUSE_NONE;
}

static bool list_all(struct pause_escape *e, struct ctl_queue *q)
{
    uint64_t start_ns = cb_clock_monotonic_ns(cb_clock_system());
    bool ok = ctl_queue_tubes(q, NULL, &e->all);
    e->listing_ms = (cb_clock_monotonic_ns(cb_clock_system()) - start_ns) / CB_NS_PER_MS + 1;
    return ok;
}

bool pause_escape_add(struct pause_escape *e,
                      struct ctl_queue *q,
                      struct cb_span from,
                      struct cb_span group,
                      const char *to)
{
    if (cb_span_eq(from, cb_span_str(to))) {
        return true;
    }
    if (e->tubes == NULL) {
        e->tubes = json_object();
    }
    if (json_object_size(e->tubes) >= SINGLE_READS_MAX) {
        if (e->all.n_pages == 0 && !list_all(e, q)) {
            return false;
        }
        /* The list has the number of a tube's paused groups, but not their names. */
        const struct wire_tube_row *row = ctl_tubes_find(&e->all, from);
        bool leaves_pause = row != NULL && is_paused_longer(&e->all, row, to, e->listing_ms);
        if (row == NULL || leaves_pause || row->groups.paused == 0) {
            e->of_tube += leaves_pause;
            return true;
        }
    }
    const json_t *pauses = read_pauses(e, q, from, to);
    if (pauses == NULL) {
        return false;
    }
    enum pause pause = pause_of(pauses, group);
    e->of_tube += pause == PAUSE_OF_TUBE;
    e->of_group += pause == PAUSE_OF_GROUP;
    e->unsure += pause == PAUSE_UNKNOWN;
    return true;
}

void pause_escape_print(struct cb_buf *out,
                        const struct pause_escape *e,
                        const char *prefix,
                        const char *to)
{
    const struct {
        uint64_t n;
        const char *what;
    } lines[] = {{e->of_tube, "will leave a paused tube"},
                 {e->of_group, "will leave a paused group"},
                 {e->unsure, "may leave a pause (too many groups are paused to tell)"}};
    for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
        if (lines[i].n > 0) {
            cb_buf_printf(out, "%s%" PRIu64 " job%s %s. That pause does not apply in %s.\n", prefix,
                          lines[i].n, ctl_text_plural(lines[i].n), lines[i].what, to);
        }
    }
}

void pause_escape_fini(struct pause_escape *e)
{
    json_decref(e->tubes);
    e->tubes = NULL;
    ctl_tubes_fini(&e->all);
}
