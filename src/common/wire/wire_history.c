#include "common/wire/wire_history.h"

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_tube_name.h"
#include "common/wire/wire_table.h"
#include "jobs.pb-c.h"

static enum wire_error check_query(const void *message)
{
    const struct wire_history_query *m = message;
    if (m->tube[0] != '\0' && !cb_tube_name_is_valid(cb_span_str(m->tube))) {
        return WIRE_BAD_TUBE_NAME;
    }
    bool is_in_range = m->limit <= WIRE_RECORDS_MAX && m->from < INT64_MAX &&
                       m->since_ms <= CB_ID_MAX && m->until_ms <= CB_ID_MAX;
    return is_in_range ? WIRE_OK : WIRE_BAD_RANGE;
}

static enum wire_error check_record(const void *message)
{
    const struct wire_record *m = message;
    return m->n_steps > 0 ? WIRE_OK : WIRE_BAD_LENGTH;
}

/* clang-format off */
static const struct wire_field query_fields[] = {
    [1] = WIRE_FIELD(wire_history_query, cluster),
    [2] = WIRE_LIST(wire_history_query, ids, n_ids, .len_max = 0),
    [3] = WIRE_FIELD(wire_history_query, tube),
    [4] = WIRE_FIELD(wire_history_query, from),
    [5] = WIRE_FIELD(wire_history_query, since_ms),
    [6] = WIRE_FIELD(wire_history_query, until_ms),
    [7] = WIRE_FIELD(wire_history_query, is_oldest_first),
    [8] = WIRE_FIELD(wire_history_query, limit),
    [9] = WIRE_LIST(wire_history_query, texts, n_texts, .len_max = CB_HISTORY_TEXT_MAX),
};
static const struct wire_table query = WIRE_TABLE(history_query, query_fields, check_query);

static const struct wire_field step_fields[] = {
    [1] = WIRE_FIELD(wire_step, kind),
    [2] = WIRE_FIELD(wire_step, at_ms),
    [3] = WIRE_FIELD(wire_step, attempt),
    [4] = WIRE_SPAN(wire_step, text, CB_HISTORY_TEXT_MAX),
    [5] = WIRE_SPAN(wire_step, worker, CB_ADDRESS_MAX),
    [6] = WIRE_SPAN(wire_step, host, CB_ADDRESS_MAX),
    [7] = WIRE_FIELD(wire_step, is_move),
    [8] = WIRE_FIELD(wire_step, priority),
    [9] = WIRE_FIELD(wire_step, left_ms),
};
static const struct wire_table step = WIRE_TABLE(history_step, step_fields, NULL);

static const struct wire_field record_fields[] = {
    [1] = WIRE_FIELD(wire_record, id),
    [2] = WIRE_FIELD(wire_record, position),
    [3] = WIRE_SPAN(wire_record, tube, CB_TUBE_NAME_MAX),
    [4] = WIRE_SPAN(wire_record, group, CB_GROUP_NAME_MAX),
    [5] = WIRE_FIELD(wire_record, priority),
    [6] = WIRE_FIELD(wire_record, put_ms),
    [7] = WIRE_FIELD(wire_record, size),
    [8] = WIRE_SPAN(wire_record, body, CB_HISTORY_TEXT_MAX),
    [9] = WIRE_LIST(wire_record, steps, n_steps, .table = &step),
    [10] = WIRE_FIELD(wire_record, steps_dropped),
};
static const struct wire_table record = WIRE_TABLE(history_record, record_fields, check_record);

static const struct wire_field page_fields[] = {
    [1] = WIRE_GROWING(wire_history_page, records, WIRE_RECORDS_MAX, record),
    [2] = WIRE_FIELD(wire_history_page, next),
    [3] = WIRE_FIELD(wire_history_page, complete_since_ms),
    [4] = WIRE_FIELD(wire_history_page, kept_ms),
    [5] = WIRE_FIELD(wire_history_page, applied_ms),
    [6] = WIRE_FIELD(wire_history_page, trouble),
    [7] = WIRE_FIELD(wire_history_page, keep_changed_ms),
    [8] = WIRE_FIELD(wire_history_page, oldest_open_ms),
    [9] = WIRE_FIELD(wire_history_page, removed_position),
    [10] = WIRE_FIELD(wire_history_page, trimmed_tube),
    [11] = WIRE_FIELD(wire_history_page, trimmed_to_ms),
};
static const struct wire_table page = WIRE_TABLE(history_page, page_fields, NULL);
/* clang-format on */

void wire_record_encode(const struct wire_record *m, struct cb_buf *out)
{
    wire_table_encode(&record, m, out);
}

enum wire_error
wire_record_decode(struct wire_record *m, struct wire_arena **arena, struct cb_span bytes)
{
    *m = (struct wire_record){0};
    return wire_table_decode(&record, m, arena, bytes);
}

void wire_record_arena_destroy(struct wire_arena *arena)
{
    wire_decode_arena_destroy(arena);
}

void wire_record_order_times(struct wire_record *m)
{
    for (uint32_t i = 1; i < m->n_steps; i++) {
        m->steps[i].at_ms = cb_max(m->steps[i].at_ms, m->steps[i - 1].at_ms);
    }
}

void wire_record_insert(struct wire_record *m, uint32_t at, const struct wire_step *added)
{
    enum { FIRST = WIRE_RECORD_FIRST_STEPS };
    if (m->n_steps == WIRE_RECORD_STEPS_MAX) {
        m->n_steps--;
        m->steps_dropped++;
        memmove(&m->steps[FIRST], &m->steps[FIRST + 1], (m->n_steps - FIRST) * sizeof(*added));
        at -= at > FIRST;
    }
    memmove(&m->steps[at + 1], &m->steps[at], (m->n_steps++ - at) * sizeof(*added));
    m->steps[at] = *added;
}

const struct wire_step *wire_record_find(const struct wire_record *m, enum cb_step kind)
{
    for (uint32_t i = m->n_steps; i-- > 0;) {
        if (m->steps[i].kind == kind) {
            return &m->steps[i];
        }
    }
    return NULL;
}

void wire_history_query_encode(const struct wire_history_query *m, struct cb_buf *out)
{
    wire_table_encode(&query, m, out);
}

enum wire_error wire_history_query_decode(struct wire_history_query *m, struct cb_span bytes)
{
    return wire_table_decode(&query, m, &m->arena, bytes);
}

void wire_history_query_fini(struct wire_history_query *m)
{
    wire_decode_arena_destroy(m->arena);
    m->arena = NULL;
}

WIRE_DEFINE_PAGE(wire_history_page, page, records)
