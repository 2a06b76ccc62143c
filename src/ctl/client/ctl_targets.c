#include "ctl/client/ctl_targets.h"

#include "common/sys/cb_addr.h"

static bool add_target(struct ctl_targets *t, const char *text, size_t len, struct cb_buf *error)
{
    struct cb_addr a;
    if (t->n == CB_CLUSTER_NODES_MAX || len >= CB_ADDRESS_MAX) {
        return CB_FAIL(error, "expected at most %d node addresses, each HOST:PORT",
                       CB_CLUSTER_NODES_MAX);
    }
    char *out = t->text[t->n];
    memcpy(out, text, len);
    out[len] = '\0';
    enum cb_addr_result r = cb_addr_parse(&a, out);
    if (r != CB_ADDR_OK || a.port == 0) {
        return CB_FAIL(error, "invalid node address '%s': %s", out,
                       r != CB_ADDR_OK ? cb_addr_strerror(r) : "a port is needed");
    }
    t->v[t->n++] = out;
    return true;
}

bool ctl_targets_add(struct ctl_targets *t, const char *list, struct cb_buf *error)
{
    for (const char *p = list;; p++) {
        size_t len = strcspn(p, ",");
        if (!add_target(t, p, len, error)) {
            return false;
        }
        p += len;
        if (*p == '\0') {
            return true;
        }
    }
}

bool ctl_targets_overlap(const struct ctl_targets *a, const struct ctl_targets *b)
{
    for (unsigned i = 0; i < a->n; i++) {
        for (unsigned k = 0; k < b->n; k++) {
            if (strcmp(a->v[i], b->v[k]) == 0) {
                return true;
            }
        }
    }
    return false;
}
