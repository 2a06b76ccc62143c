/* The record of a gate. It is stored right behind its tube, so that a backup has read all pauses
 * before it writes the first job. */
#include "node/jsm/features/gate.h"

static const struct jsm_gate *as_gate(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_gate, stored);
}

static struct jsm_record_key gate_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){as_gate(s)->tube->id, as_gate(s)->id};
}

static void encode_gate(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_gate *gate = as_gate(s);
    cb_put_bytes(out, jsm_gate_name(gate));
    cb_put_varint(out, gate->state.pause_until_ns);
    cb_put_varint(out, gate->state.backoff_until_ns);
    cb_put_varint(out, gate->state.released_ns);
    jsm_grants_encode(&gate->state.grants, out);
}

struct cb_span jsm_gate_fields_read(struct cb_reader *r, struct jsm_gate_state *state)
{
    struct cb_span name = cb_get_bytes(r, CB_GROUP_NAME_MAX);
    *state = (struct jsm_gate_state){.pause_until_ns = cb_get_varint_max(r, JSM_NEVER - 1)};
    state->backoff_until_ns = cb_get_varint_max(r, JSM_NEVER - 1);
    state->released_ns = cb_get_varint_max(r, JSM_NEVER - 1);
    jsm_grants_decode(&state->grants, r);
    return cb_reader_done(r) && jsm_gate_is_needed(state) ? name : CB_SPAN_NULL;
}

static bool load_gate(struct jsm_load *l)
{
    struct jsm_gate_state state;
    struct jsm_tube *t = cb_map_get(&l->m->tubes_by_id, l->a);
    struct cb_span name = jsm_gate_fields_read(&l->r, &state);
    if (t == NULL || t->groups != NULL || name.len == 0 || l->b >= l->m->next_seq ||
        jsm_gate_find(t, name) != NULL) {
        return false;
    }
    struct jsm_gate *gate = jsm_gate_create(t, name, l->b);
    gate->state = state;
    jsm_gate_index(gate);
    jsm_record_loaded(l, &gate->stored);
    return true;
}

const struct jsm_record_type jsm_gate_record = {
    .key = gate_key, .fixed_size = 256, .encode = encode_gate, .load = load_gate};
