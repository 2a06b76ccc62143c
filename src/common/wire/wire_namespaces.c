#include "common/wire/wire_namespaces.h"

#include "common/base/cb_namespace.h"
#include "common/wire/wire_array.h"
#include "common/wire/wire_table.h"
#include "jobs.pb-c.h"

static enum wire_error check_name(struct cb_span name)
{
    return name.len == 0 || cb_namespace_is_valid(name) ? WIRE_OK : WIRE_BAD_TUBE_NAME;
}

static enum wire_error check_query(const void *message)
{
    return check_name(cb_span_str(((const struct wire_namespace_query *)message)->name));
}

static enum wire_error check_row(const void *message)
{
    return check_name(((const struct wire_namespace_row *)message)->name);
}

/* clang-format off */
static const struct wire_field query_fields[] = {
    [1] = WIRE_FIELD(wire_namespace_query, cluster),
    [2] = WIRE_FIELD(wire_namespace_query, name),
};
static const struct wire_table query = WIRE_TABLE(namespace_query, query_fields, check_query);

static const struct wire_field row_fields[] = {
    [1] = WIRE_SPAN(wire_namespace_row, name, CB_NAMESPACE_NAME_MAX),
    [2] = WIRE_FIELD(wire_namespace_row, jobs),
    [3] = WIRE_FIELD(wire_namespace_row, bytes),
    [4] = WIRE_FIELD(wire_namespace_row, max_jobs),
    [5] = WIRE_FIELD(wire_namespace_row, max_bytes),
    [6] = WIRE_FIELD(wire_namespace_row, tubes),
    [7] = WIRE_FIELD(wire_namespace_row, watches),
    [8] = WIRE_FIELD(wire_namespace_row, connections),
    [9] = WIRE_FIELD(wire_namespace_row, remembered_puts),
    [10] = WIRE_FIELD(wire_namespace_row, idle),
};
static const struct wire_table row = WIRE_TABLE(namespace_row, row_fields, check_row);

static const struct wire_field page_fields[] = {
    [1] = WIRE_GROWING(wire_namespace_page, namespaces, WIRE_NAMESPACE_ROWS_MAX, row),
    [2] = WIRE_FIELD(wire_namespace_page, omitted),
};
static const struct wire_table page = WIRE_TABLE(namespace_page, page_fields, NULL);
/* clang-format on */

WIRE_DEFINE_VALUE(wire_namespace_query, query)

struct wire_namespace_row *wire_namespace_page_add(struct wire_namespace_page *m)
{
    return WIRE_ARRAY_ADD(m, namespaces);
}

WIRE_DEFINE_PAGE(wire_namespace_page, page, namespaces)
