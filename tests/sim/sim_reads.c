/* Reads are linearizable (design D5): the machine that answers one has applied everything that any
 * node had applied when the read was sent. And a reserve that is answered without the log is
 * answered as the model would have. */
#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "model/model.h"
#include "sim/sim.h"

struct sim_read {
    uint64_t read;
    uint64_t conn;
    uint64_t index; /* the newest applied anywhere when it was sent */
    uint32_t kind;
    struct cb_buf tubes;
};

void sim_reads_asked(struct sim *s, struct sim_reads *r, const struct wire_to_node *m)
{
    for (uint32_t i = 0; i < m->n_reads; i++) {
        if (r->n == r->cap) {
            r->cap = r->cap == 0 ? 16 : 2 * r->cap;
            r->asked = cb_realloc(r->asked, r->cap * sizeof r->asked[0]);
        }
        struct sim_read *asked = &r->asked[r->n++];
        *asked = (struct sim_read){.read = m->reads[i].read,
                                   .conn = m->reads[i].conn,
                                   .index = sim_oracle_index(s->oracle),
                                   .kind = m->reads[i].kind};
        cb_buf_append(&asked->tubes, m->reads[i].tubes.ptr, m->reads[i].tubes.len);
        s->counters.tubes_noted += asked->kind == WIRE_READ_SET_TUBES;
    }
}

/* Takes it out. */
static struct sim_read *find(struct sim_reads *r, uint64_t read)
{
    for (size_t i = 0; i < r->n; i++) {
        if (r->asked[i].read == read) {
            struct sim_read found = r->asked[i];
            r->asked[i] = r->asked[--r->n];
            r->asked[r->n] = found;
            return &r->asked[r->n];
        }
    }
    return NULL;
}

/* The model is at the newest index: an answer may be as of an earlier one, which another node has
 * gone beyond while it was made. */
static void check_reserve(const struct sim_node *n,
                          uint64_t session,
                          const struct sim_read *asked,
                          uint32_t outcome)
{
    uint64_t conn = asked->conn;
    const struct model *m = sim_oracle_model(n->sim->oracle);
    const struct prop_clock_word clock = proposer_clock_tell(core_proposer(n->core));
    if (outcome == 0 || core_applied(n->core)->index != sim_oracle_index(n->sim->oracle) ||
        !clock.knows) { /* it guesses until its next entry, and does not tell what */
        return;
    }
    /* What is left over of an entry is due at its stamp. */
    uint64_t due = jsm_is_settling(core_machine(n->core)) ? m->now : model_next_due_ns(m);
    uint64_t at = due < clock.now_ns ? due : clock.now_ns;
    struct cb_tube_list tubes;
    at = at > m->now ? at : m->now;
    enum jsm_outcome expected = cb_tube_list_parse(cb_buf_span(&asked->tubes), &tubes)
                                    ? model_read_reserve_in(m, session, conn, &tubes, at)
                                    : model_read_reserve(m, session, conn, at);
    n->sim->counters.reserves_compared++;
    if (outcome != (uint32_t)expected) {
        sim_fail(n->sim, "D5",
                 "node %" PRIu64 " answers a reserve of connection %" PRIu64
                 " with outcome %u; it is %d",
                 n->id, conn, outcome, (int)expected);
    }
}

void sim_reads_answered(const struct sim_node *n,
                        struct sim_reads *r,
                        const struct wire_to_proxy *m)
{
    if (m->has_attached) {
        r->session = m->attached.session;
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        struct sim_read *asked = find(r, m->reads[i].read);
        uint64_t index = core_applied(n->core)->index;
        if (asked == NULL) {
            sim_fail(n->sim, "D5", "node %" PRIu64 " answers read %" PRIu64 ", which nobody asked",
                     n->id, m->reads[i].read);
        }
        n->sim->counters.reads_compared++;
        /* A note reads nothing, and a poll that finds a job becomes a request. */
        bool is_reply = asked->kind != WIRE_READ_SET_TUBES &&
                        (asked->kind != WIRE_READ_RESERVE || m->reads[i].outcome != 0);
        if (!m->reads[i].again && is_reply && index < asked->index) {
            sim_fail(n->sim, "D5",
                     "node %" PRIu64 " answers read %" PRIu64 " with what was at index %" PRIu64
                     ", but index %" PRIu64 " was applied before the read was sent",
                     n->id, m->reads[i].read, index, asked->index);
        }
        check_reserve(n, r->session, asked, m->reads[i].outcome);
        cb_buf_fini(&asked->tubes);
    }
}

void sim_reads_fini(struct sim_reads *r)
{
    for (size_t i = 0; i < r->n; i++) {
        cb_buf_fini(&r->asked[i].tubes);
    }
    cb_free(r->asked);
    *r = (struct sim_reads){0};
}
