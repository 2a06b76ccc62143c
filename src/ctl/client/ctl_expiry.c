#include "ctl/client/ctl_expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/sys/cb_clock.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_installed.h"

#define ASK_DOCTOR "'coolbeans doctor' prints the fix."

enum { DAY_S = 86400, NAME_WIDTH = 32 };
#define WARNING_DAYS 30 /* for releases that do not report a renewal date */

struct ctl_expiry_verdict ctl_expiry_check(uint64_t expires_s, uint64_t renew_by_s, uint64_t now_s)
{
    if (expires_s == 0) {
        return (struct ctl_expiry_verdict){.is_due = false};
    }
    if (expires_s <= now_s) {
        return (struct ctl_expiry_verdict){
            .is_due = true, .has_expired = true, .text = "has expired"};
    }
    uint64_t left_s = expires_s - now_s;
    uint64_t days = (left_s - 1) / DAY_S + 1;
    struct ctl_expiry_verdict v = {.is_due = renew_by_s != 0 ? now_s >= renew_by_s
                                                             : left_s / DAY_S < WARNING_DAYS};
    (void)snprintf(v.text, sizeof(v.text), "expires within %" PRIu64 " day%s", days,
                   ctl_text_plural(days));
    return v;
}

struct certificate {
    const char *holder;
    struct cb_span name;
    uint64_t expires_s, renew_by_s;
    const char *advice;
};

static void add(struct ctl_expiry *e, const struct certificate *c, uint64_t now_s)
{
    const struct ctl_expiry_verdict v = ctl_expiry_check(c->expires_s, c->renew_by_s, now_s);
    if (!v.is_due || (e->warning[0] != '\0' && e->expires_s <= c->expires_s)) {
        return;
    }
    struct cb_buf text = CB_BUF_NULL;
    if (c->expires_s == ctl_installed_certificate().ca_expires_s) {
        cb_buf_printf(&text, "The CA %s. See \"Changing the CA\" in operations/tls.md.", v.text);
    } else {
        cb_buf_printf(&text, "A certificate of %s ", c->holder);
        (void)ctl_text_escape(&text, c->name, NAME_WIDTH);
        cb_buf_printf(&text, " %s. %s", v.text, c->advice);
    }
    e->expires_s = c->expires_s;
    (void)snprintf(e->warning, sizeof(e->warning), "%.*s", CTL_TEXT(cb_buf_span(&text)));
    cb_buf_fini(&text);
}

static uint64_t counter(const struct wire_status *s, const char *name)
{
    for (uint32_t i = 0; i < s->n_counters; i++) {
        if (cb_span_eq(s->counters[i].name, cb_span_str(name))) {
            return s->counters[i].value;
        }
    }
    return 0;
}

bool ctl_expiry_has_certificate(const struct wire_status *status)
{
    return counter(status, "certificate_expires_s") != 0;
}

static void add_identity(struct ctl_expiry *e, uint64_t now_s)
{
    /* A team cannot run `doctor`. */
    const struct ctl_certificate own = ctl_installed_certificate();
    const struct certificate tool = {"this tool's identity", cb_span_str(own.name), own.expires_s,
                                     own.renew_by_s, "Renew it with 'coolbeans cluster renew'."};
    add(e, &tool, now_s);
}

void ctl_expiry_add(struct ctl_expiry *e, const struct wire_status *status)
{
    const uint64_t now_s = status->wall_ms / 1000;
    const struct certificate node = {"the node", status->name,
                                     counter(status, "certificate_expires_s"),
                                     counter(status, "certificate_renew_by_s"), ASK_DOCTOR};
    add(e, &node, now_s);
    for (uint32_t i = 0; i < status->n_proxies; i++) {
        const struct wire_proxy *p = &status->proxies[i];
        const struct certificate its = {"the proxy on", cb_span_str(p->host),
                                        p->certificate_expires_s, p->certificate_renew_by_s,
                                        ASK_DOCTOR};
        add(e, &its, now_s);
    }
    add_identity(e, now_s);
}

void ctl_expiry_warn_of_identity(void)
{
    static bool has_warned;
    struct ctl_expiry e = {0};
    add_identity(&e, cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_S);
    if (e.warning[0] != '\0' && !has_warned) {
        has_warned = true;
        fprintf(stderr, "warning: %s\n", e.warning);
    }
}
