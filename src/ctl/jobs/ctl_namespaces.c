#include "ctl/jobs/ctl_namespaces.h"

#include <stdlib.h>

#include "common/base/cb_namespace.h"
#include "common/base/cb_schedule.h"
#include "common/base/cb_sort.h"
#include "ctl/cli/ctl_text.h"

void ctl_namespaces_add(const struct ctl_namespaces *n, struct cb_buf *list, struct cb_span tube)
{
    const struct cb_span name = n->only != NULL ? cb_span_str(n->only) : cb_namespace_of(tube);
    cb_buf_append(list, &name, sizeof(name));
}

static int compare(const void *a, const void *b)
{
    return cb_schedule_compare_names(*(const struct cb_span *)a, *(const struct cb_span *)b);
}

/* Returns the number of names. */
static size_t sort(struct cb_buf *list)
{
    size_t n = cb_buf_len(list) / sizeof(struct cb_span);
    cb_sort(list->base, n, sizeof(struct cb_span), compare);
    return n;
}

void ctl_namespaces_finish(struct ctl_namespaces *n, const char *entries, struct cb_buf *out)
{
    size_t n_cluster = sort(&n->in_cluster);
    size_t n_file = sort(&n->in_file);
    const struct cb_span *names = (const void *)n->in_cluster.base;
    for (size_t i = 0; i < n_cluster; i++) {
        if ((i > 0 && cb_span_eq(names[i - 1], names[i])) ||
            (n_file > 0 &&
             bsearch(&names[i], n->in_file.base, n_file, sizeof(*names), compare) != NULL)) {
            continue;
        }
        cb_buf_printf(out, "This removes all %s %s%.*s, because the file has none there.\n",
                      entries, names[i].len > 0 ? "in the namespace " : "outside namespaces",
                      CTL_TEXT(names[i]));
    }
    cb_buf_fini(&n->in_cluster);
    cb_buf_fini(&n->in_file);
}
