#include "ctl/client/ctl_expiry.h"

#include <inttypes.h>
#include <stdio.h>

#include "ctl/cli/ctl_text.h"

enum { DAY_S = 86400, NAME_WIDTH = 32 };

struct certificate {
    const char *holder;
    struct cb_span name;
    uint64_t expires_s, renew_by_s;
};

static void add(struct ctl_expiry *e, const struct certificate *c, uint64_t now_s)
{
    bool is_due = c->renew_by_s != 0 && now_s >= c->renew_by_s;
    if (!is_due || (e->warning[0] != '\0' && e->expires_s <= c->expires_s)) {
        return;
    }
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_printf(&text, "A certificate of %s ", c->holder);
    (void)ctl_text_escape(&text, c->name, NAME_WIDTH);
    if (c->expires_s <= now_s) {
        cb_buf_append_str(&text, " has expired");
    } else {
        uint64_t days = (c->expires_s - now_s - 1) / DAY_S + 1;
        cb_buf_printf(&text, " expires within %" PRIu64 " day%s", days, ctl_text_plural(days));
    }
    e->expires_s = c->expires_s;
    (void)snprintf(e->warning, sizeof(e->warning), "%.*s. 'coolbeans doctor' prints the fix.",
                   CTL_TEXT(cb_buf_span(&text)));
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

void ctl_expiry_add(struct ctl_expiry *e, const struct wire_status *status)
{
    const uint64_t now_s = status->wall_ms / 1000;
    const struct certificate own = {"the node", status->name,
                                    counter(status, "certificate_expires_s"),
                                    counter(status, "certificate_renew_by_s")};
    add(e, &own, now_s);
    for (uint32_t i = 0; i < status->n_proxies; i++) {
        const struct wire_proxy *p = &status->proxies[i];
        const struct certificate its = {"the proxy on", cb_span_str(p->host),
                                        p->certificate_expires_s, p->certificate_renew_by_s};
        add(e, &its, now_s);
    }
}
