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
    return !proposer_clock_is_synced(c->proposer) || core_stall_wants_reports(c) ||
           core_space_wants_reports(c);
}

const struct core_report *core_report_of(const struct core *c, uint64_t id)
{
    for (const struct core_report *r = c->reports; r < c->reports + CB_RAFT_CONF_MAX; r++) {
        if (r->id == id && core_now(c) - r->asked_ns < CORE_SPACE_SILENT_NS) {
            return r;
        }
    }
    return NULL;
}

/* Replaces the member's last report, or else the oldest one. */
static void keep_report(struct core *c, const struct core_report *report)
{
    struct core_report *slot = &c->reports[0];
    for (size_t i = 1; i < CB_RAFT_CONF_MAX && slot->id != report->id; i++) {
        if (c->reports[i].id == report->id || c->reports[i].asked_ns < slot->asked_ns) {
            slot = &c->reports[i];
        }
    }
    *slot = *report;
}

struct core_load core_load(const struct core *c)
{
    return (struct core_load){.disk_delay_ms = core_disk_delay_ms(c),
                              .job_memory = c->memory.jobs,
                              .keeps_bodies = c->memory.body_cache == 0,
                              .is_compacting = c->compaction.phase != CORE_COMPACTION_IDLE};
}

static void clock_heard(struct core *c, uint64_t id, const struct prop_clock_word *word)
{
    proposer_clock_heard(c->proposer, id, word, newest_term(c));
    if (proposer_clock_is_synced(c->proposer)) {
        cb_log(CB_LOG_INFO, "clock.settled", "member=%" PRIu64, id);
    }
}

void core_heard(struct core *c, uint64_t id, const struct core_word *word, uint64_t age_ns)
{
    CB_ASSERT(id != 0 && id != c->config.self && word->n_checkpoints <= CB_DIGESTS_TOLD);
    if (!proposer_clock_is_synced(c->proposer) && age_ns <= CORE_CLOCK_LATE_NS) {
        clock_heard(c, id, &word->clock);
    }
    core_flush_redate(c, &word->clock);
    core_level_heard(c, id, word->level_max);
    keep_report(c, &(struct core_report){id, cb_excess(core_now(c), age_ns), word->load});
    core_space_heard(c, id, word->free, word->load);
    core_digest_heard(c, id, word);
}

void core_tell(const struct core *c, struct core_word *out)
{
    out->clock = proposer_clock_tell(c->proposer);
    out->load = core_load(c);
    out->free = core_free_space(c);
    out->level_max = c->config.level_max;
    core_digest_tell(c, out);
}
