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
    bool is_slow = c->view.role == REPLICA_LEADER && c->handover.disk.delay_ms >= HANDOVER_SLOW_MS;
    return !proposer_clock_is_synced(c->proposer) || is_slow || core_space_wants_reports(c);
}

static struct health_report own_report(const struct core *c)
{
    const struct health_row *leader = health_row_of(&c->health, c->view.leader_id);
    return (struct health_report){.free = core_free_space(c),
                                  .disk_delay_ms = core_disk_delay_ms(c),
                                  .job_memory = c->memory.jobs,
                                  .keeps_bodies = c->memory.body_cache == 0,
                                  .is_compacting = c->compaction.phase != CORE_COMPACTION_IDLE,
                                  .has_deleted_files = c->has_deleted_files,
                                  .level_max = c->config.level_max,
                                  .proxies_gained = leader->proxies_lost,
                                  .shunned_ms = handover_shunned_ms(&c->handover, core_now(c)),
                                  .is_certificate_expired = c->is_certificate_expired};
}

void core_set_certificate_expired(struct core *c, bool is_expired)
{
    c->is_certificate_expired = is_expired;
}

void core_check_files(struct core *c, bool is_store_deleted)
{
    bool has_deleted_files =
        is_store_deleted || (c->replica != NULL && replica_has_deleted_files(c->replica));
    if (has_deleted_files && !c->has_deleted_files) {
        cb_log(CB_LOG_ERROR, "disk.files_deleted",
               "dir=%s err=\"the database, identity or Raft log was deleted or moved; keep this "
               "node running, and take a backup now: coolbeans backup FILE\"",
               c->config.data_dir);
    } else if (!has_deleted_files && c->has_deleted_files) {
        cb_log(CB_LOG_INFO, "disk.files_complete", "dir=%s", c->config.data_dir);
    }
    c->has_deleted_files = has_deleted_files;
}

bool core_has_deleted_files(const struct core *c)
{
    return c->has_deleted_files;
}

struct health_table *core_health(struct core *c)
{
    const struct health_report own = own_report(c);
    core_space_heard(c, c->config.self, &own, 0);
    return &c->health;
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
    if (replica_agreement_with(c->replica, id) != REPLICA_DIFFERS) {
        if (!proposer_clock_is_synced(c->proposer) && age_ns <= CORE_CLOCK_LATE_NS) {
            clock_heard(c, id, &word->clock);
        }
        core_flush_redate(c, &word->clock);
    }
    if (id == c->view.leader_id) {
        c->pace.leader_has_short_touches = word->has_short_touches;
    }
    core_schedules_heard(c, id, word->wall_ns, age_ns);
    core_space_heard(c, id, &word->report, age_ns);
    if (c->view.role == REPLICA_LEADER && !c->is_stopped) {
        core_level_turn(c);
    }
    core_digest_heard(c, id, word);
}

void core_tell(const struct core *c, struct core_word *out)
{
    out->clock = proposer_clock_tell(c->proposer);
    out->report = own_report(c);
    out->wall_ns = cb_clock_wall_ns(c->env.clock);
    out->has_short_touches = core_now(c) < c->pace.short_touches_until_ns;
    core_digest_tell(c, out);
}
