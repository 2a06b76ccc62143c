#include "ctl/cmd/health/doctor_rolling.h"

#include <string.h>

#include "ctl/client/ctl_change.h"

#define INSTALL "apt install ./coolbeans*.deb"

static enum doctor_stop
count_others(const struct ctl_status *s, const struct ctl_member *stopped, struct cb_buf *why)
{
    unsigned voters = 0;
    unsigned left = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        voters += m->voter;
        left += m->voter && m != stopped && ctl_status_doubt(s, m) == NULL;
    }
    unsigned needed = voters / 2 + 1;
    if (stopped->voter && voters == needed) {
        cb_buf_printf(why, "a cluster of %u needs every member, so clients wait while %s is down",
                      voters, stopped->name);
        return DOCTOR_STOP_NEVER;
    }
    cb_buf_printf(why, "without %s the cluster has %u of its %u members, and it needs %u",
                  stopped->name, left, voters, needed);
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (m->voter && m != stopped && ctl_status_doubt(s, m) != NULL) {
            cb_buf_printf(why, "; %s is unhealthy (%s)", m->name, ctl_status_doubt(s, m));
        }
    }
    if (ctl_status_problem(s)[0] != '\0') {
        cb_buf_printf(why, "; puts are already refused or held back: %s", ctl_status_problem(s));
    }
    return left >= needed ? DOCTOR_STOP_SAFE : DOCTOR_STOP_NOT_NOW;
}

enum doctor_stop doctor_can_stop(const struct ctl_status *s, const char *name, struct cb_buf *why)
{
    const struct ctl_member *m = ctl_find_member(s, name);
    for (unsigned i = 0; i < s->n_strangers; i++) {
        if (!s->strangers[i].is_member) {
            cb_buf_printf(why, "%s belongs to another cluster: give the nodes of only one cluster",
                          s->strangers[i].grpc);
            return DOCTOR_STOP_NOBODY;
        }
    }
    if (ctl_status_leader(s) == NULL) {
        cb_buf_append_str(why, "no leader replies to this host; see 'coolbeans doctor'");
        return DOCTOR_STOP_NOT_NOW;
    }
    if (m == NULL) {
        cb_buf_printf(why, "there is no member %s; see 'coolbeans members'", name);
        return DOCTOR_STOP_NOBODY;
    }
    uint64_t leased = ctl_status_value(ctl_status_leader(s), "maintenance_member");
    enum doctor_stop stop = count_others(s, m, why);
    if (stop == DOCTOR_STOP_SAFE && leased != 0 && leased != m->id) {
        cb_buf_append_str(why, ", but ");
        ctl_status_describe_lease(
            s, leased, ctl_status_value(ctl_status_leader(s), "maintenance_left_s"), why);
        return DOCTOR_STOP_NOT_NOW;
    }
    if (stop == DOCTOR_STOP_SAFE && m->pending.config_error[0] != '\0') {
        cb_buf_printf(why, ", but %s would not start again: %s", name, m->pending.config_error);
    }
    return stop;
}

/* ---- an upgrade ---- */

/* Who is of no use anyway goes first, and the leader last, so that it changes only once. */
enum turn { TURN_IN_DOUBT, TURN_FOLLOWER, TURN_LEADER, TURN_END };

static enum turn turn_of(const struct ctl_status *s, const struct ctl_member *m)
{
    if (ctl_status_doubt(s, m) != NULL) {
        return TURN_IN_DOUBT;
    }
    return m == ctl_status_leader(s) ? TURN_LEADER : TURN_FOLLOWER;
}

static bool is_due(const char *runs, const char *version)
{
    return version == NULL || strcmp(runs, version) != 0;
}

static const char *or_unknown(const char *version)
{
    return version[0] != '\0' ? version : "unknown";
}

/* False: the step cannot be taken now. */
static bool plan_member(const struct ctl_status *s,
                        const struct ctl_member *m,
                        const char *nodes,
                        struct cb_buf *out)
{
    struct cb_buf why = CB_BUF_NULL;
    enum doctor_stop stop = doctor_can_stop(s, m->name, &why);
    cb_buf_printf(out, "On the host of %s (%s, %s, version %s):\n", m->name, m->grpc,
                  ctl_status_role(m), or_unknown(m->version));
    cb_buf_printf(out, "     " INSTALL " && coolbeans stop-safely %s --restart%s", m->name,
                  stop == DOCTOR_STOP_NEVER ? " --force" : "");
    if (nodes != NULL) {
        cb_buf_printf(out, " --nodes %s", nodes);
    }
    if (stop != DOCTOR_STOP_SAFE) {
        cb_buf_append_str(out, "\n   Currently, ");
        cb_buf_append(out, cb_buf_span(&why).ptr, cb_buf_len(&why));
    }
    cb_buf_append_str(out, "\n");
    cb_buf_fini(&why);
    return stop == DOCTOR_STOP_SAFE || stop == DOCTOR_STOP_NEVER;
}

bool doctor_plan(const struct doctor_facts *f,
                 const char *version,
                 const char *nodes,
                 struct cb_buf *out,
                 json_t *steps)
{
    const struct ctl_status *s = &f->status;
    unsigned step = 0;
    bool can_begin = true;
    for (enum turn turn = 0; turn < TURN_END; turn++) {
        for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
            if (m->is_member && turn_of(s, m) == turn && is_due(m->version, version)) {
                cb_buf_printf(out, "%u. ", ++step);
                json_array_append_new(steps, json_pack("{s:s, s:s, s:s}", "member", m->name,
                                                       "address", m->grpc, "version", m->version));
                bool is_possible = plan_member(s, m, nodes, out);
                can_begin = step == 1 ? is_possible : can_begin;
            }
        }
    }
    for (uint32_t i = 0; i < f->n_proxies; i++) {
        const struct wire_proxy *p = &f->proxies[i];
        char label[DOCTOR_LABEL_MAX];
        if (is_due(p->version, version)) {
            json_array_append_new(steps, json_pack("{s:s, s:s, s:s}", "proxy", p->name, "host",
                                                   p->host, "version", p->version));
            cb_buf_printf(out, "%u. On the host of the proxy %s (version %s), unless done above:\n",
                          ++step, doctor_label_of(p, label), or_unknown(p->version));
            cb_buf_append_str(out, "     " INSTALL "\n");
        }
    }
    cb_buf_append_str(
        out, step > 0 ? "Finish each step before starting the next, then run 'coolbeans doctor'.\n"
                      : "Nothing is left to upgrade.\n");
    return can_begin;
}
