#include "node/metrics/metrics_namespaces.h"

#include "common/metrics/metrics.h"
#include "node/jsm/jsm_namespace.h"

#define FIELD(name) offsetof(struct jsm_namespace_usage, name)

static const struct family {
    const char *name, *help;
    size_t offset;
    enum { GAUGE, CAP, COUNTER } kind; /* a cap has no series while it is not set */
} families[] = {
    {"coolbeans_namespace_jobs", "Jobs of a namespace, with its dead letters in other tubes.",
     FIELD(jobs), GAUGE},
    {"coolbeans_namespace_bytes", "Bytes of the bodies of a namespace's jobs.", FIELD(bytes),
     GAUGE},
    {"coolbeans_namespace_max_jobs", "The cap on a namespace's jobs, if it has one.",
     FIELD(max_jobs), CAP},
    {"coolbeans_namespace_max_bytes", "The cap on a namespace's bytes, if it has one.",
     FIELD(max_bytes), CAP},
    {"coolbeans_namespace_tubes", "Tubes of a namespace.", FIELD(tubes), GAUGE},
    {"coolbeans_namespace_watches", "Watches of a namespace's tubes.", FIELD(watches), GAUGE},
    {"coolbeans_namespace_connections", "Connections that use one of a namespace's tubes.",
     FIELD(connections), GAUGE},
    {"coolbeans_namespace_remembered_puts", "A namespace's puts that the windows remember.",
     FIELD(remembered_puts), GAUGE},
    {"coolbeans_namespace_puts_refused_total", "Puts that a namespace's caps have refused.",
     FIELD(puts_refused), COUNTER},
};

enum { ROWS_MAX = 1 + METRICS_NAMESPACES_MAX }; /* with the row of all other tubes */

/* Leaves out idle namespaces only as far as the limit requires, so that series seldom have gaps. */
static uint32_t choose(const struct jsm *m, uint32_t places[static ROWS_MAX])
{
    const uint32_t count = jsm_namespace_usage_count(m);
    uint32_t n = 0;
    for (uint32_t i = 0; i < count && n < ROWS_MAX; i++) {
        const struct jsm_namespace_usage u = jsm_namespace_usage_at(m, i);
        if (count - i <= ROWS_MAX - n || !jsm_namespace_is_idle(m, &u)) {
            places[n++] = i;
        }
    }
    return n;
}

void metrics_namespaces(const struct jsm *m, struct cb_buf *out)
{
    uint32_t places[ROWS_MAX];
    const uint32_t n = choose(m, places);
    for (const struct family *f = families; f < families + sizeof(families) / sizeof(*f); f++) {
        (f->kind == COUNTER ? metrics_counter : metrics_gauge)(out, f->name, f->help);
        for (uint32_t i = 0; i < n; i++) {
            const struct jsm_namespace_usage u = jsm_namespace_usage_at(m, places[i]);
            const struct metrics_label label = {"ns", u.name};
            uint64_t value;
            memcpy(&value, (const char *)&u + f->offset, sizeof(value));
            if (value != 0 || f->kind != CAP) {
                metrics_sample(out, f->name, &label, 1, value);
            }
        }
    }
}
