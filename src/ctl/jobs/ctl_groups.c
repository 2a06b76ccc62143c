#include "ctl/jobs/ctl_groups.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "ctl/cli/cli_table.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"

static const char *blocker_state(const struct wire_group_row *g)
{
    return ctl_text_state((uint32_t)g->blocker_state);
}

const char *ctl_group_gate(const struct wire_group_row *g)
{
    static const char *const names[CB_GATE_END] = {[CB_GATE_PAUSE] = "pause",
                                                   [CB_GATE_BACKOFF] = "group-backoff",
                                                   [CB_GATE_RATE] = "group-rate"};
    return g->gate < CB_GATE_END ? names[g->gate] : "unknown";
}

uint64_t ctl_group_batch_left(const struct wire_group_row *g)
{
    return cb_excess(g->jobs, g->last_jobs);
}

void ctl_group_print(struct cb_buf *out, const struct wire_group_row *g)
{
    ctl_text_escape(out, g->name, SIZE_MAX);
    cb_buf_printf(out, ": %" PRIu64 " job%s", g->jobs, ctl_text_plural(g->jobs));
    if (g->last_jobs > 0) {
        cb_buf_printf(out, ", %" PRIu64 " left before the last", ctl_group_batch_left(g));
    }
    if (g->gate != CB_GATE_OPEN) {
        cb_buf_printf(out, ", closed by %s, opens in %s", ctl_group_gate(g),
                      ctl_text_time(g->gate_left_ms).text);
    }
    if (g->blocker != 0) {
        cb_buf_printf(out, ", blocked for %s by job %" PRIu64 " (%s)",
                      ctl_text_time(g->blocked_ms).text, g->blocker, blocker_state(g));
    }
    cb_buf_append_str(out, "\n");
}

static void
add_rows(struct cb_buf *out, const struct wire_group_row *rows, uint32_t n, bool has_batch)
{
    for (const struct wire_group_row *g = rows; g < rows + n; g++) {
        cb_buf_printf(out, "%" PRIu64 "\t%" PRIu64 "\t%" PRIu64, g->jobs, g->ready, g->reserved);
        if (g->last_jobs > 0) {
            cb_buf_printf(out, "\t%" PRIu64, ctl_group_batch_left(g));
        } else if (has_batch) {
            cb_buf_append_str(out, "\t-");
        }
        if (g->blocker != 0) {
            cb_buf_printf(out, "\t%s\t%" PRIu64 " (%s)\t", ctl_text_time(g->blocked_ms).text,
                          g->blocker, blocker_state(g));
        } else {
            cb_buf_append_str(out, "\t-\t-\t");
        }
        ctl_text_escape(out, g->name, SIZE_MAX); /* last, because its width is unknown */
        cb_buf_append_str(out, "\n");
    }
}

static void
print_table(struct cb_buf *out, const char *title, const struct wire_group_row *rows, uint32_t n)
{
    bool has_batch = false;
    for (uint32_t i = 0; i < n; i++) {
        has_batch |= rows[i].last_jobs > 0;
    }
    struct cli_table table = {.align = has_batch ? ">>>>><" : ">>>><"};
    cb_buf_printf(&table.rows, "JOBS\tREADY\tRESERVED\t%sBLOCKED\tBY JOB\t%s\n",
                  has_batch ? "BATCH LEFT\t" : "", title);
    add_rows(&table.rows, rows, n, has_batch);
    cb_buf_append_str(out, "\n");
    cli_table_flush(&table, out);
}

static void print_closed(struct cb_buf *out, const struct wire_tube_page *page)
{
    struct cli_table table = {.align = "><><"};
    cb_buf_append_str(&table.rows, "READY\tCAUSE\tOPENS IN\tCLOSED GROUPS\n");
    for (uint32_t i = 0; i < page->n_closed_groups; i++) {
        const struct wire_group_row *g = &page->closed_groups[i];
        cb_buf_printf(&table.rows, "%" PRIu64 "\t%s\t%s\t", g->ready, ctl_group_gate(g),
                      ctl_text_time(g->gate_left_ms).text);
        ctl_text_escape(&table.rows, g->name, SIZE_MAX);
        cb_buf_append_str(&table.rows, "\n");
    }
    const struct wire_tube_groups *groups = &page->tubes[0].groups;
    cb_buf_printf(out,
                  "\nClosed groups with ready jobs: %" PRIu64 ". Paused groups: %" PRIu64 ".\n\n",
                  groups->closed, groups->paused);
    cli_table_flush(&table, out);
}

void ctl_groups_print(struct cb_buf *out, const struct wire_tube_page *page)
{
    if (page->n_tubes == 0 || page->n_largest_groups + page->n_closed_groups == 0) {
        return;
    }
    const struct wire_tube_row *t = &page->tubes[0];
    cb_buf_printf(out,
                  "Groups: %" PRIu64 " (%" PRIu64 " blocked). Jobs without a group: %" PRIu64 ".\n",
                  t->groups.count, t->groups.blocked, ctl_tube_jobs(t) - t->groups.jobs);
    if (page->n_largest_groups > 0) {
        print_table(out, "LARGEST GROUPS", page->largest_groups, page->n_largest_groups);
    }
    if (page->n_closed_groups > 0) {
        print_closed(out, page);
    }
    if (page->n_blocked_groups > 0) {
        print_table(out, "BLOCKED GROUPS", page->blocked_groups, page->n_blocked_groups);
        cb_buf_append_str(out, "\nA blocked group continues when that job succeeds or is deleted; "
                               "see 'coolbeans show ID'.\n");
    }
}

json_t *ctl_group_json(const struct wire_group_row *g)
{
    json_t *object = json_object();
    struct cb_buf text = CB_BUF_NULL;
    ctl_text_escape(&text, g->name, SIZE_MAX);
    ctl_json_set_bytes(object, "name", "name_base64", g->name);
    ctl_json_set(object, "text", ctl_json_take_text(&text));
    ctl_json_set_number(object, "jobs", g->jobs);
    ctl_json_set_number(object, "ready", g->ready);
    ctl_json_set_number(object, "reserved", g->reserved);
    if (g->last_jobs > 0) {
        ctl_json_set_number(object, "batch_left", ctl_group_batch_left(g));
    }
    ctl_json_set_number(object, "blocked_ms", g->blocked_ms);
    ctl_json_set(object, "blocker",
                 g->blocker != 0 ? json_pack("{s:I,s:s}", "id", (json_int_t)g->blocker, "state",
                                             blocker_state(g))
                                 : json_null());
    ctl_json_set(object, "closed",
                 g->gate != CB_GATE_OPEN ? json_pack("{s:s,s:I}", "cause", ctl_group_gate(g),
                                                     "left_ms", (json_int_t)g->gate_left_ms)
                                         : json_null());
    return object;
}

static json_t *list_json(const struct wire_group_row *rows, uint32_t n)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < n; i++) {
        json_array_append_new(list, ctl_group_json(&rows[i]));
    }
    return list;
}

json_t *ctl_groups_json(const struct wire_tube_page *page)
{
    return json_pack("{s:o,s:o,s:o}", "largest",
                     list_json(page->largest_groups, page->n_largest_groups), "blocked",
                     list_json(page->blocked_groups, page->n_blocked_groups), "closed",
                     list_json(page->closed_groups, page->n_closed_groups));
}
