/* The status exchange with earlier releases. Release 0.1.0 has no Cluster.Exchange: it returns the
 * same values from four calls, and makes those calls itself. */
#include "node/peers/peers.h"

#include <stdio.h>

#include "common/wire/wire_cluster.h"
#include "node/core/core.h"

static enum wire_error decode_status(struct wire_exchange_reply *to, struct cb_span bytes)
{
    struct wire_status s = {0};
    enum wire_error e = wire_status_decode(&s, bytes);
    to->term = s.term;
    to->is_serving = s.serving;
    to->n_members = s.n_members;
    for (uint32_t i = 0; i < s.n_members; i++) {
        struct wire_place *place = &to->members[i];
        place->id = s.members[i].id;
        (void)snprintf(place->name, sizeof(place->name), "%.*s", (int)s.members[i].name.len,
                       (const char *)s.members[i].name.ptr);
        (void)snprintf(place->grpc, sizeof(place->grpc), "%.*s", (int)s.members[i].grpc.len,
                       (const char *)s.members[i].grpc.ptr);
    }
    wire_status_fini(&s);
    return e;
}

enum wire_error
peers_decode_answer(enum peers_method method, struct wire_exchange_reply *to, struct cb_span bytes)
{
    switch (method) {
    case PEERS_EXCHANGE:
        return wire_exchange_reply_decode(to, bytes);
    case PEERS_IDENTIFY:
        return wire_identify_reply_decode(&to->who, bytes);
    case PEERS_STATUS:
        return decode_status(to, bytes);
    case PEERS_DIGESTS:
        return wire_digests_reply_decode(&to->digests, bytes);
    case PEERS_CLOCK:
        return wire_clock_reply_decode(&to->clock, bytes);
    case PEERS_STATE:
        break;
    }
    CB_UNREACHABLE("method of an exchange");
}

bool peers_older_is_of_one_node(const struct wire_exchange_reply *m)
{
    return m->clock.cluster == m->who.cluster && m->clock.id == m->who.id &&
           m->digests.cluster == m->who.cluster && m->digests.id == m->who.id;
}

bool peers_older_is_0_1_0(const struct wire_identify_reply *who)
{
    return who->incarnation == 0;
}

bool peers_older_omits_expiry(const struct wire_identify_reply *who)
{
    return who->level_max < JSM_LEVEL_OPERATOR;
}

enum wire_error peers_decode_question(enum peers_method method,
                                      struct wire_exchange_request *q,
                                      struct cb_span bytes)
{
    q->n_members = 0;
    return method == PEERS_EXCHANGE ? wire_exchange_request_decode(q, bytes)
                                    : wire_identify_request_decode(&q->who, bytes);
}

void peers_encode_answer(enum peers_method method,
                         const struct wire_exchange_reply *reply,
                         struct cb_buf *out)
{
    switch (method) {
    case PEERS_EXCHANGE:
        wire_exchange_reply_encode(reply, out);
        return;
    case PEERS_IDENTIFY:
        wire_identify_reply_encode(&reply->who, out);
        return;
    case PEERS_DIGESTS:
        wire_digests_reply_encode(&reply->digests, out);
        return;
    case PEERS_CLOCK:
        wire_clock_reply_encode(&reply->clock, out);
        return;
    case PEERS_STATUS:
    case PEERS_STATE:
        break;
    }
    CB_UNREACHABLE("part of an exchange");
}
