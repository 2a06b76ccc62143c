#include "ctl/cmd/health/doctor_rolling.h"

#include <string.h>

#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_change.h"
#include "ctl/client/ctl_repair.h"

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
        ctl_repair_explain_no_leader(s, why);
        return DOCTOR_STOP_NOT_NOW;
    }
    if (m == NULL) {
        cb_buf_printf(why, "there is no member %s; see 'coolbeans member list'", name);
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

#define TITLE_MAX (2 * DOCTOR_LABEL_MAX + 128)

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

/* Returns the newest version that runs, or NULL if no daemon runs an older one. */
static const char *unfinished_version(const struct doctor_facts *f)
{
    const char *newest = ctl_status_leader(&f->status)->version;
    bool is_mixed = false;
    for (size_t i = 0; i < f->status.n + f->n_proxies; i++) {
        const char *runs =
            i < f->status.n ? f->status.members[i].version : f->proxies[i - f->status.n].version;
        is_mixed = is_mixed || (runs[0] != '\0' && strcmp(runs, newest) != 0);
        newest = strverscmp(runs, newest) > 0 ? runs : newest;
    }
    return is_mixed ? newest : NULL;
}

struct plan {
    const struct doctor_facts *facts;
    struct cb_buf *out;
    json_t *steps;
    unsigned step;
    bool has_helm_step, is_assumed;
};

/* Returns false for a pod after the first one, because one `helm upgrade` replaces them all. */
static bool begin_step(struct plan *p, const struct cb_advice *a, const char *title)
{
    bool is_pod = a->kind == CB_INSTALLATION_KUBERNETES;
    if (is_pod && p->has_helm_step) {
        return false;
    }
    p->has_helm_step = p->has_helm_step || is_pod;
    p->is_assumed = p->is_assumed || a->kind == CB_INSTALLATION_UNKNOWN;
    cb_buf_printf(p->out, "%u. %s:\n", ++p->step,
                  is_pod ? "Upgrade the Helm release, which restarts its pods in turn" : title);
    cb_advice_append_lines(p->out, a, "{upgrade}");
    return !is_pod;
}

/* Returns false if the step cannot be taken now. */
static bool plan_member(struct plan *p, const struct ctl_member *m)
{
    const struct ctl_status *s = &p->facts->status;
    char title[TITLE_MAX];
    struct cb_buf why = CB_BUF_NULL;
    struct cb_advice a = ctl_repair_subject(s, m);
    enum doctor_stop stop = doctor_can_stop(s, m->name, &why);
    a.needs_force = stop == DOCTOR_STOP_NEVER;
    json_array_append_new(p->steps, json_pack("{s:s, s:s, s:s}", "member", m->name, "address",
                                              m->grpc, "version", m->version));
    (void)snprintf(title, sizeof(title), "On the host of %s (%s, %s, version %s)", m->name, m->grpc,
                   ctl_status_role(m), or_unknown(m->version));
    if (begin_step(p, &a, title)) {
        cb_advice_append_lines(p->out, &a, "{restart node}");
    }
    if (stop != DOCTOR_STOP_SAFE) {
        cb_buf_printf(p->out, "   Currently, %.*s\n", CTL_TEXT(cb_buf_span(&why)));
    }
    cb_buf_fini(&why);
    return stop == DOCTOR_STOP_SAFE || stop == DOCTOR_STOP_NEVER;
}

/* The packages restart the proxy, and `serve` restarts it together with the node. */
static void plan_proxy(struct plan *p, const struct wire_proxy *proxy)
{
    char label[DOCTOR_LABEL_MAX];
    char title[TITLE_MAX];
    const struct cb_advice a = doctor_proxy_subject(p->facts, proxy->host, proxy->installation);
    bool is_package = a.kind == CB_INSTALLATION_UNKNOWN || a.kind == CB_INSTALLATION_PACKAGES;
    json_array_append_new(p->steps, json_pack("{s:s, s:s, s:s}", "proxy", proxy->name, "host",
                                              proxy->host, "version", proxy->version));
    (void)snprintf(title, sizeof(title),
                   "On the host of the proxy %s (version %s), skipping what was done above",
                   doctor_label_of(proxy, label), or_unknown(proxy->version));
    if (a.kind != CB_INSTALLATION_SERVE && begin_step(p, &a, title) && !is_package) {
        cb_advice_append_lines(p->out, &a, "{restart proxy}");
    }
}

bool doctor_plan(const struct doctor_facts *f,
                 const char *version,
                 struct cb_buf *out,
                 json_t *steps)
{
    const struct ctl_status *s = &f->status;
    struct plan p = {.facts = f, .out = out, .steps = steps};
    bool can_begin = true;
    if (version == NULL && (version = unfinished_version(f)) != NULL) {
        cb_buf_printf(out, "These steps finish the upgrade to %s. For another version, use --to.\n",
                      version);
    }
    for (enum turn turn = 0; turn < TURN_END; turn++) {
        for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
            if (m->is_member && turn_of(s, m) == turn && is_due(m->version, version)) {
                bool is_first = p.step == 0;
                bool is_possible = plan_member(&p, m);
                can_begin = is_first ? is_possible : can_begin;
            }
        }
    }
    for (uint32_t i = 0; i < f->n_proxies; i++) {
        if (is_due(f->proxies[i].version, version)) {
            plan_proxy(&p, &f->proxies[i]);
        }
    }
    if (p.is_assumed) {
        cb_buf_append_str(out, "These daemons do not report how they were installed. Without the "
                               "packages, see operations/upgrade.md.\n");
    }
    cb_buf_append_str(
        out, p.step > 0
                 ? "Finish each step before starting the next, then run 'coolbeans doctor'.\n"
                 : "Nothing is left to upgrade.\n");
    return can_begin;
}
