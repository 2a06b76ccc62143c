#include "ctl/dashboard/monitor/dashboard_probe.h"

#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_status.h"

int64_t dashboard_now_ms(void)
{
    return (int64_t)(cb_clock_boottime_ns(cb_clock_system()) / CB_NS_PER_MS);
}

int64_t dashboard_wall_offset_ms(void)
{
    const struct cb_clock *clock = cb_clock_system();
    return ((int64_t)cb_clock_wall_ns(clock) - (int64_t)cb_clock_boottime_ns(clock)) /
           (int64_t)CB_NS_PER_MS;
}

static bool is_silent(const struct ctl_member *m)
{
    return !m->alive && !m->is_loading;
}

static bool has_silent(const struct ctl_status *s, const char *name)
{
    bool found = false;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        found |= is_silent(m) && name[0] != '\0' && strcmp(m->name, name) == 0;
    }
    return found;
}

static void name_silent(const struct ctl_status *s, struct cb_buf *text)
{
    unsigned n = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (is_silent(m)) {
            cb_buf_printf(text, "%s%s", n++ > 0 ? ", " : " No reply came from ",
                          m->name[0] != '\0' ? m->name : m->grpc);
        }
    }
    cb_buf_append_str(text, n > 0 ? "." : "");
}

/* Returns a label, and writes only what this host has seen: it may be the one that is cut off. */
static const char *describe_silence(const struct ctl_status *s, struct cb_buf *text)
{
    const struct ctl_member *witness;
    const struct ctl_member *hidden = ctl_status_hidden_leader(s, &witness);
    unsigned n_alive = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        n_alive += !is_silent(m);
    }
    if (hidden != NULL) {
        cb_buf_printf(text, "%s followed the leader %s, which did not reply to the dashboard.",
                      witness->name, hidden->name);
        return "unreachable";
    }
    if (n_alive == 0) {
        cb_buf_append_str(text, "No node replied. The nodes were down, or the dashboard could not "
                                "reach them.");
        return "unreachable";
    }
    cb_buf_printf(text, "%u of %u nodes replied, and had no leader.", n_alive, s->n);
    name_silent(s, text);
    return "no leader";
}

bool dashboard_probe_leader(struct dashboard_events *all,
                            struct ctl_leader *leader,
                            struct cb_span error)
{
    struct dashboard_probe probe = {0};
    struct cb_buf text = CB_BUF_NULL;
    struct ctl_status members;
    char name[CB_NODE_NAME_MAX + 1];
    const struct wire_status *s = ctl_leader_status(leader);
    bool serves = s != NULL && s->serving;
    bool is_in_doubt = !serves || (all->leader[0] != '\0' && s->term != all->term);
    if (is_in_doubt) {
        ctl_leader_ask_members(leader, &members);
    }
    if (serves) {
        (void)snprintf(name, sizeof(name), "%.*s", CTL_TEXT(s->name));
        probe = (struct dashboard_probe){.leader = name, .term = s->term, .status = s};
    } else {
        const struct ctl_member *m = ctl_status_leader(&members);
        if (m != NULL) {
            probe = (struct dashboard_probe){.leader = m->name, .term = m->term};
        } else {
            probe.label = describe_silence(&members, &text);
        }
    }
    bool has_leader = probe.leader != NULL;
    if (has_leader && error.len > 0) {
        probe = (struct dashboard_probe){.label = "unreachable"};
        cb_buf_printf(&text, "The dashboard could not list the tubes: %.*s.", CTL_TEXT(error));
    }
    probe.is_last_leader_silent = is_in_doubt && has_silent(&members, all->leader);
    cb_buf_append(&text, "", 1);
    probe.text = (const char *)text.base;
    dashboard_events_probe(all, dashboard_now_ms(), &probe);
    cb_buf_fini(&text);
    return has_leader && (!serves || error.len > 0);
}
