/* What members tell each other, to and from the parts of the core that it concerns. The rule for
 * the clock stands in prop_clock.h. */
#include <inttypes.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* Of this node's log; while it leads, as it was when it began: its own entries say nothing yet. */
static uint64_t newest_term(const struct core *c)
{
    bool leads = c->view.role == REPLICA_LEADER && c->view.term == c->led_term;
    return leads ? c->led_log_term : replica_appended(c->replica).term;
}

bool core_wants_word(const struct core *c)
{
    return !proposer_clock_is_synced(c->proposer);
}

static void clock_heard(struct core *c, uint64_t id, const struct prop_clock_word *word)
{
    proposer_clock_heard(c->proposer, id, word, newest_term(c));
    if (!core_wants_word(c)) {
        cb_log(CB_LOG_INFO, "clock.settled", "member=%" PRIu64, id);
    }
}

void core_heard(struct core *c, uint64_t id, const struct core_word *word, uint64_t age_ns)
{
    CB_ASSERT(id != 0 && id != c->config.self && word->n_checkpoints <= CB_DIGESTS_TOLD);
    if (core_wants_word(c) && age_ns <= CORE_CLOCK_LATE_NS) {
        clock_heard(c, id, &word->clock);
    }
    core_level_heard(c, id, word->level_max);
    core_space_heard(c, id, word->free);
    core_digest_heard(c, id, word);
}

void core_tell(const struct core *c, struct core_word *out)
{
    out->clock = proposer_clock_tell(c->proposer);
    out->free = core_free_space(c);
    out->level_max = c->config.level_max;
    core_digest_tell(c, out);
}
