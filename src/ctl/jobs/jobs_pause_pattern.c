/* Pauses or resumes all tubes that match a pattern. */
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/jobs_change.h"

bool jobs_pause_pattern(struct ctl_queue *q,
                        const char *pattern,
                        uint32_t seconds,
                        uint64_t *earlier_s)
{
    const struct cb_command command = {
        .op = CB_OP_PATTERN_PAUSE, .pattern = cb_span_str(pattern), .delay = seconds};
    struct cb_reply reply;
    if (!ctl_admin_apply(q->leader, &command, 1, &reply)) {
        return false;
    }
    *earlier_s = reply.count;
    return reply.code == CB_REPLY_DONE || reply.code == CB_REPLY_REPEATED ||
           CB_FAIL(q->error,
                   "cannot pause '%s': the cluster or the namespace is at its limit of paused "
                   "patterns; resume some, which 'coolbeans pauses' lists",
                   pattern);
}

struct holder {
    const char *name;
    bool is_known;
    struct cb_buf text; /* empty if no pattern holds it */
};

static void find_holder(struct ctl_queue *nodes, void *data)
{
    struct holder *h = data;
    struct ctl_tubes one = {0};
    h->is_known = ctl_queue_tubes(nodes, "default", &one);
    const struct wire_pattern_pause *p =
        h->is_known ? ctl_tubes_pattern_pause(&one, cb_span_str(h->name)) : nullptr;
    if (p != nullptr && p->is_inherited) {
        cb_buf_printf(&h->text, "%s, by a pause that the cluster's operator has set",
                      ctl_text_time(p->left_ms).text);
    } else if (p != nullptr) {
        cb_buf_printf(&h->text, "%s, by a pattern; to end that, run: coolbeans pause '%.*s' 0%s",
                      ctl_text_time(p->left_ms).text, CTL_TEXT(p->pattern),
                      ctl_text_target_flags());
    }
    ctl_tubes_fini(&one);
}

/* A proxy shows only the time, and only for a tube that exists. It is asked first, because the
 * nodes may be out of reach. */
static bool check_not_held(
    struct ctl_queue *q, const char *name, bool by_proxy, const char *prefix, const char *suffix)
{
    bool exists = by_proxy && beanstalk_ask(&q->proxy, "stats-tube %s", name) &&
                  beanstalk_said(&q->proxy, "OK");
    uint64_t left_s = exists ? beanstalk_stat_number(&q->proxy, "pause-time-left") : 0;
    cb_buf_clear(q->error);
    if (exists && left_s == 0) {
        return true;
    }
    struct holder h = {.name = name};
    (void)ctl_queue_try_leader(q, find_holder, &h);
    if (!h.is_known && left_s > 0) {
        cb_buf_printf(&h.text, "%s; 'coolbeans pauses' lists the patterns that hold it",
                      ctl_text_time(left_s * 1000).text);
    }
    bool ok = cb_buf_len(&h.text) == 0 || CB_FAIL(q->error, "%s%s%s stays paused for %.*s", prefix,
                                                  name, suffix, CTL_TEXT(cb_buf_span(&h.text)));
    cb_buf_fini(&h.text);
    return ok;
}

bool jobs_check_resumed(struct ctl_queue *q, const char *name, bool by_proxy)
{
    return check_not_held(q, name, by_proxy, "", " has no pause of its own now, but");
}

bool jobs_check_groups_resumed(struct ctl_queue *q, const char *tube)
{
    return check_not_held(q, tube, false,
                          "no named group has a pause of its own now, but the tube ", "");
}
