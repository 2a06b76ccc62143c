/* Linearizable reads for a reader that has no stream. It waits for the same entry, or the same
 * round of confirmation, as the reads of sessions do (prop_confirm.c). */
#include "node/proposer/prop_internal.h"

struct proposer_ticket proposer_ticket_take(struct proposer *p)
{
    if (!p->is_serving) {
        return (struct proposer_ticket){.term = 0};
    }
    p->reads_batch = p->batch + 1;
    p->reads_round = p->round;
    return (struct proposer_ticket){
        .term = p->term,
        .batch = p->reads_batch,
        .round = p->reads_round,
        .notes = prop_notes_want(p),
        .since_ns = prop_clock_now(&p->clock, prop_boottime(p)),
    };
}

enum proposer_ticket_state proposer_ticket_check(const struct proposer *p,
                                                 const struct proposer_ticket *t,
                                                 struct proposer_reading *out)
{
    if (!p->is_serving || t->term != p->term) {
        return PROPOSER_TICKET_VOID;
    }
    const struct prop_read r = {
        .batch = t->batch, .round = t->round, .since_ns = t->since_ns, .notes = t->notes};
    if (!prop_confirm_covers(p, &r)) {
        return PROPOSER_TICKET_WAITS;
    }
    *out = (struct proposer_reading){.machine = p->machine, .elapsed_ns = prop_read_elapsed_ns(p)};
    return PROPOSER_TICKET_VALID;
}

enum proposer_body
proposer_body_get(struct proposer *p, const struct proposer_body_ask *ask, struct cb_span *out)
{
    return p->env.body(p->env.data, ask, out);
}
