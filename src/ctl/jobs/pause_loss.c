#include "ctl/jobs/pause_loss.h"

#include <inttypes.h>

#include "ctl/cli/ctl_text.h"

/* Returns the path that gives the tube's new jobs their group, or an empty span. */
static struct cb_span group_path(const struct ctl_policies *all, struct cb_span tube)
{
    if (!ctl_policies_have(all, tube, CB_POLICY_GROUP)) {
        return CB_SPAN_NULL;
    }
    return ctl_policies_source(all, tube, CB_POLICY_GROUP)->values[CB_POLICY_GROUP].text;
}

void pause_loss_warn(struct ctl_queue *q, const struct ctl_policy_change *c)
{
    const struct ctl_policies after = {.set = c->after, .inherited = c->before.inherited};
    struct ctl_tubes tubes = {0};
    if (cb_span_eq(cb_buf_span(&c->before.set.bytes), cb_buf_span(&c->after.bytes)) ||
        !(cb_policies_have(&c->before.set, CB_POLICY_GROUP) ||
          cb_policies_have(&c->before.inherited, CB_POLICY_GROUP))) {
        return;
    }
    if (!ctl_queue_tubes(q, NULL, &tubes)) {
        fprintf(stderr, "note: cannot check for paused groups: %.*s\n",
                CTL_TEXT(cb_buf_span(q->error)));
        cb_buf_clear(q->error);
    }
    for (size_t i = 0; i < tubes.n; i++) {
        const struct wire_tube_row *t = &tubes.rows[i];
        struct cb_span was = t->groups.paused > 0 ? group_path(&c->before, t->name) : CB_SPAN_NULL;
        if (was.len > 0 && !cb_span_eq(was, group_path(&after, t->name))) {
            fprintf(stderr,
                    "warning: %.*s has %" PRIu64 " paused group%s, but this change %s. Existing "
                    "jobs stay paused; see: coolbeans policy show '%.*s'%s\n",
                    CTL_TEXT(t->name), t->groups.paused, ctl_text_plural(t->groups.paused),
                    group_path(&after, t->name).len > 0
                        ? "groups new jobs by another field. They wait only if that field names a "
                          "paused group"
                        : "gives new jobs no group, so they run despite the pause",
                    CTL_TEXT(t->name), ctl_text_target_flags());
        }
    }
    ctl_tubes_fini(&tubes);
}
