#include "node/health/reach.h"

#include <string.h>

#include "common/base/cb_mem.h"

/* A report expires when this many further ones should have arrived. */
#define MISSED_MAX 3

void reach_fini(struct reach_list *l)
{
    cb_free(l->entries);
}

void reach_record(struct reach_list *l, const struct wire_reach *m, bool is_local, uint64_t now_ns)
{
    size_t i = 0;
    while (i < l->n && strcmp(l->entries[i].report.proxy.name, m->proxy.name) != 0) {
        i++;
    }
    if (i == CB_SESSIONS_MAX) {
        return;
    }
    if (i == l->n) {
        l->entries = cb_realloc(l->entries, ++l->n * sizeof *l->entries);
    }
    uint64_t lifetime_ns = MISSED_MAX * wire_reach_interval_ns(m->stalled_on != 0);
    l->entries[i] = (struct reach_entry){*m, is_local, now_ns + lifetime_ns};
}

/* A proxy on this host proves nothing about the host's network, so it does not count. */
static bool is_lost_to(const struct reach_entry *e, uint64_t self, uint64_t other)
{
    return !e->is_local && wire_reach_has(&e->report, self) && !wire_reach_has(&e->report, other);
}

void reach_update(struct reach_list *l, struct health_table *t)
{
    for (size_t i = l->n; i > 0; i--) {
        if (t->now_ns >= l->entries[i - 1].expires_ns) {
            l->entries[i - 1] = l->entries[--l->n];
        }
    }
    for (struct health_row *row = t->rows; row < t->rows + t->n; row++) {
        row->proxies_lost = 0;
        for (size_t i = 0; i < l->n; i++) {
            /* What a proxy reported to a former leader is no complaint about the present one. */
            const struct reach_entry *e = &l->entries[i];
            row->proxies_lost += is_lost_to(e, t->self, row->progress.id) &&
                                 (t->led_term != 0 || reach_is_stranded(e, row->progress.id));
        }
    }
}
