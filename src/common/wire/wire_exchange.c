#include "common/wire/wire_exchange.h"

#include "cluster.pb-c.h"
#include "common/wire/wire_table.h"

/* ---- the parts ---- */

static const struct wire_field identify_request_fields[] = {
    [1] = WIRE_FIELD(wire_identify_request, cluster),
    [2] = WIRE_FIELD(wire_identify_request, id),
    [3] = WIRE_FIELD(wire_identify_request, incarnation),
    [4] = WIRE_FIELD(wire_identify_request, is_starting),
};
static const struct wire_table identify_request =
    WIRE_TABLE(identify_request, identify_request_fields, NULL);
WIRE_DEFINE_VALUE(wire_identify_request, identify_request)

static enum wire_error check_identify_reply(const void *decoded)
{
    const struct wire_identify_reply *m = decoded;
    if (m->state == 0 || m->state >= WIRE_IDENTIFY_STATE_END) {
        return WIRE_BAD_OP;
    }
    return m->id == 0 ? WIRE_BAD_RANGE : WIRE_OK;
}

static const struct wire_field identify_reply_fields[] = {
    [1] = WIRE_FIELD(wire_identify_reply, state),
    [2] = WIRE_FIELD(wire_identify_reply, cluster),
    [3] = WIRE_FIELD(wire_identify_reply, id),
    [4] = WIRE_FIELD(wire_identify_reply, name),
    [5] = WIRE_FIELD(wire_identify_reply, is_gone),
    [6] = WIRE_FIELD(wire_identify_reply, free_known),
    [7] = WIRE_FIELD(wire_identify_reply, free),
    [8] = WIRE_FIELD(wire_identify_reply, level_max),
    [9] = WIRE_FIELD(wire_identify_reply, founding),
    [10] = WIRE_FIELD(wire_identify_reply, incarnation),
    [11] = WIRE_FIELD(wire_identify_reply, other),
    [12] = WIRE_FIELD(wire_identify_reply, other_was_reached),
};
static const struct wire_table identify_reply =
    WIRE_TABLE(identify_reply, identify_reply_fields, check_identify_reply);
WIRE_DEFINE_VALUE(wire_identify_reply, identify_reply)

static enum wire_error check_clock_reply(const void *decoded)
{
    const struct wire_clock_reply *m = decoded;
    bool has_entry = m->index != 0 && m->term != 0;
    bool is_whole = m->knows ? has_entry && m->begun <= m->index : m->term == 0 && m->begun == 0;
    return m->now_ns <= CB_CLUSTER_CLOCK_MAX && is_whole ? WIRE_OK : WIRE_BAD_RANGE;
}

static const struct wire_field clock_reply_fields[] = {
    [1] = WIRE_FIELD(wire_clock_reply, cluster), [2] = WIRE_FIELD(wire_clock_reply, id),
    [3] = WIRE_FIELD(wire_clock_reply, knows),   [4] = WIRE_FIELD(wire_clock_reply, now_ns),
    [5] = WIRE_FIELD(wire_clock_reply, index),   [6] = WIRE_FIELD(wire_clock_reply, term),
    [7] = WIRE_FIELD(wire_clock_reply, begun),
};
static const struct wire_table clock_reply =
    WIRE_TABLE(clock_reply, clock_reply_fields, check_clock_reply);

static enum wire_error check_digests_reply(const void *decoded)
{
    const struct wire_digests_reply *m = decoded;
    for (uint32_t i = 0; i < m->n; i++) {
        if (m->index[i] <= (i > 0 ? m->index[i - 1] : 0)) {
            return WIRE_BAD_RANGE;
        }
    }
    return WIRE_OK;
}

static const struct wire_field digests_reply_fields[] = {
    [1] = WIRE_FIELD(wire_digests_reply, cluster),
    [2] = WIRE_FIELD(wire_digests_reply, id),
    [3] = WIRE_LIST(wire_digests_reply, index, n, .shares_count = false),
    [4] = WIRE_LIST(wire_digests_reply, digest, n, .shares_count = true),
};
static const struct wire_table digests_reply =
    WIRE_TABLE(digests_reply, digests_reply_fields, check_digests_reply);

/* ---- the exchange ---- */

static enum wire_error check_place(const void *decoded)
{
    const struct wire_place *m = decoded;
    return m->id != 0 && m->move <= WIRE_MOVE_MAX ? WIRE_OK : WIRE_BAD_RANGE;
}

static const struct wire_field place_fields[] = {
    [1] = WIRE_FIELD(wire_place, id),
    [2] = WIRE_FIELD(wire_place, name),
    [3] = WIRE_FIELD(wire_place, grpc),
    [4] = WIRE_FIELD(wire_place, move),
};
static const struct wire_table place = WIRE_TABLE(place, place_fields, check_place);

static const struct wire_field exchange_request_fields[] = {
    [1] = WIRE_MESSAGE(wire_exchange_request, who, identify_request),
    [2] = WIRE_LIST(wire_exchange_request, members, n_members, .table = &place),
};
static const struct wire_table exchange_request =
    WIRE_TABLE(exchange_request, exchange_request_fields, NULL);
WIRE_DEFINE_VALUE(wire_exchange_request, exchange_request)

static enum wire_error check_exchange_reply(const void *decoded)
{
    const struct wire_exchange_reply *m = decoded;
    return m->who.id != 0 ? WIRE_OK : WIRE_BAD_RANGE; /* it was left out */
}

static const struct wire_field exchange_reply_fields[] = {
    [1] = WIRE_MESSAGE(wire_exchange_reply, who, identify_reply),
    [2] = WIRE_MESSAGE(wire_exchange_reply, clock, clock_reply),
    [3] = WIRE_MESSAGE(wire_exchange_reply, digests, digests_reply),
    [4] = WIRE_LIST(wire_exchange_reply, members, n_members, .table = &place),
    [5] = WIRE_FIELD(wire_exchange_reply, term),
    [6] = WIRE_FIELD(wire_exchange_reply, is_serving),
    [7] = WIRE_FIELD(wire_exchange_reply, trouble),
    [8] = WIRE_FIELD(wire_exchange_reply, is_ready),
    [9] = WIRE_FIELD(wire_exchange_reply, disk_delay_ms),
    [10] = WIRE_FIELD(wire_exchange_reply, job_memory),
    [11] = WIRE_FIELD(wire_exchange_reply, keeps_bodies),
    [12] = WIRE_FIELD(wire_exchange_reply, is_compacting),
    [13] = WIRE_FIELD(wire_exchange_reply, is_certificate_expired),
    [14] = WIRE_LIST(wire_exchange_reply, unreached, n_unreached, .shares_count = false),
    [15] = WIRE_FIELD(wire_exchange_reply, wall_ns),
    [16] = WIRE_FIELD(wire_exchange_reply, members_index),
    [17] = WIRE_FIELD(wire_exchange_reply, has_deleted_files),
    [18] = WIRE_FIELD(wire_exchange_reply, proxies_gained),
    [19] = WIRE_FIELD(wire_exchange_reply, shunned_ms),
    [20] = WIRE_FIELD(wire_exchange_reply, has_short_touches),
};
static const struct wire_table exchange_reply =
    WIRE_TABLE(exchange_reply, exchange_reply_fields, check_exchange_reply);
WIRE_DEFINE_VALUE(wire_exchange_reply, exchange_reply)
