/* The messages of Jobs.ListNamespaces (proto/jobs.proto).
 *
 * Owns:     a page owns its array and, once decoded, its names. Zeroed, it is empty.
 * Threads:  one per message. */
#ifndef CB_COMMON_WIRE_WIRE_NAMESPACES_H
#define CB_COMMON_WIRE_WIRE_NAMESPACES_H

#include "common/wire/wire_jobs.h"

#define WIRE_JOBS_LIST_NAMESPACES "/coolbeans.v1.Jobs/ListNamespaces"
#define WIRE_NAMESPACE_ROWS_MAX 16384 /* keeps a page with the longest names below 3 MiB */

struct wire_namespace_query {
    uint64_t cluster;
    char name[CB_NAMESPACE_NAME_MAX + 1];
};

struct wire_namespace_row {
    struct cb_span name;
    uint64_t jobs, bytes, max_jobs, max_bytes;
    uint64_t tubes, watches, connections, remembered_puts;
    bool idle;
};

struct wire_namespace_page {
    struct wire_namespace_row *namespaces;
    uint32_t n_namespaces, cap_namespaces;
    uint64_t omitted;
    struct wire_arena *arena;
};

void wire_namespace_query_encode(const struct wire_namespace_query *m, struct cb_buf *out);
CB_MUST_USE enum wire_error wire_namespace_query_decode(struct wire_namespace_query *m,
                                                        struct cb_span bytes);

struct wire_namespace_row *wire_namespace_page_add(struct wire_namespace_page *m);
void wire_namespace_page_encode(const struct wire_namespace_page *m, struct cb_buf *out);
/* Replaces what the page held. */
CB_MUST_USE enum wire_error wire_namespace_page_decode(struct wire_namespace_page *m,
                                                       struct cb_span bytes);
void wire_namespace_page_fini(struct wire_namespace_page *m);

#endif
