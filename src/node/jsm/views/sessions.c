/* Sessions and their pending results, for the leader that sends them. */
#include "node/jsm/queue/queue.h"

struct jsm_session *jsm_session_get(const struct jsm *m, uint64_t id)
{
    return cb_map_get(&m->sessions_by_id, id);
}

struct jsm_session *jsm_session_find(const struct jsm *m, struct cb_span name)
{
    struct jsm_session *s = jsm_session_next(m, NULL);
    while (s != NULL && !cb_span_eq(jsm_session_name(s), name)) {
        s = jsm_session_next(m, s);
    }
    return s;
}

struct jsm_session *jsm_session_next(const struct jsm *m, const struct jsm_session *after)
{
    const struct cb_list *at = after == NULL ? &m->sessions : &after->link;
    return at->next == &m->sessions ? NULL : CB_CONTAINER(at->next, struct jsm_session, link);
}

uint64_t jsm_session_id(const struct jsm_session *s)
{
    return s->id;
}

struct cb_span jsm_session_name(const struct jsm_session *s)
{
    return cb_span(s->name, s->name_len);
}

struct cb_span jsm_session_address(const struct jsm_session *s)
{
    return cb_span(s->address, s->address_len);
}

struct jsm_incarnation jsm_session_incarnation(const struct jsm_session *s)
{
    return s->incarnation;
}

uint64_t jsm_session_last_request(const struct jsm_session *s)
{
    return s->last_request;
}

uint64_t jsm_session_last_result(const struct jsm_session *s)
{
    return s->last_result;
}

uint64_t jsm_session_acked_result(const struct jsm_session *s)
{
    return s->acked_result;
}

uint32_t jsm_session_tag(const struct jsm_session *s)
{
    return s->tag;
}

bool jsm_session_is_suspended(const struct jsm_session *s)
{
    return s->is_suspended;
}

bool jsm_session_is_detached(const struct jsm_session *s)
{
    return s->is_detached;
}

bool jsm_session_result(const struct jsm_session *s, uint64_t number, struct jsm_result *out)
{
    const struct jsm_pending_result *k = jsm_session_pending(s, number);
    if (k == NULL) {
        return false;
    }
    *out = (struct jsm_result){
        .number = number,
        .request = k->request,
        .conn = k->conn,
        .outcome = (enum jsm_outcome)k->outcome,
        .id = k->id,
        .count = k->count,
        .body = k->body != NULL ? jsm_body_span(k->body) : CB_SPAN_NULL,
        .is_away = k->body != NULL && k->body->is_evicted,
    };
    return true;
}
