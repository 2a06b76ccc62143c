/* Parts of a state (design D7): what goes wrong with them on their way. */
#include "common/wire/wire_cluster.h"
#include "sim/sim.h"

/* Of the parts that are told, and of those that come: a crash at each would let no copy end. */
#define PARTS_PER_MOMENT 4
/* Who was sent a damaged part begins anew after a second. */
#define ANEW_NS (2 * CB_NS_PER_S)

static void look_for_moment(struct sim_node *n)
{
    if (sim_one_in(n->sim, PARTS_PER_MOMENT)) {
        sim_faults_halfway(n);
    }
}

void sim_state_comes(struct sim_node *n, struct cb_span bytes)
{
    struct wire_state_reply m;
    if (wire_state_reply_decode(&m, bytes) != WIRE_OK) {
        sim_fail(n->sim, "wire", "what a node answers of its state does not parse");
    }
    if (m.result == WIRE_STATE_PART) {
        n->sim->counters.parts_told++;
        look_for_moment(n);
    }
    wire_state_reply_fini(&m);
}

static void flip_bit(struct sim *s, struct cb_buf *bytes)
{
    uint8_t *byte = bytes->base + bytes->start + sim_between(s, 0, cb_buf_len(bytes) - 1);
    *byte ^= (uint8_t)(1u << sim_between(s, 0, 7));
    s->counters.parts_flipped++;
}

/* No network does this, but whoever takes a state over must not rely on that. */
static void damage_some(struct sim *s, const struct sim_node *n, struct cb_buf *bytes)
{
    if (cb_buf_len(bytes) > 0 && sim_between(s, 0, 999) < fake_world_net(s->world)->flipped) {
        sim_trace(s, "a part of n%u's state is damaged", (unsigned)n->id);
        flip_bit(s, bytes);
        sim_calm_not_before(s, sim_now(s) + ANEW_NS);
    }
}

void sim_state_answer(void *data, void *call, const struct core_state_part *part)
{
    struct sim_node *n = data;
    if (call == &n->backup) {
        sim_disk_backup_replied(n, part);
        return;
    }
    struct wire_state_reply m = peers_core_part(n->cluster, n->id, part);
    struct cb_buf bytes = CB_BUF_NULL;
    if (part->result == CORE_STATE_PART) {
        look_for_moment(n);
    }
    cb_buf_append(&bytes, part->bytes.ptr, part->bytes.len);
    damage_some(n->sim, n, &bytes);
    m.bytes = cb_buf_span(&bytes);
    sim_call_answer_state(call, &m);
    cb_buf_fini(&bytes);
}
