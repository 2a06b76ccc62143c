/* Replies about the job that a client has just reserved, without a trip to the leader (ADR 35).
 *
 * A job's statistics come with it. They stay true while the reservation lasts, because only the
 * holder changes a reserved job. The same makes the outcome of its `delete` known in advance. */
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "proxy/engine/engine_internal.h"
#include "proxy/engine/engine_report.h"

/* Limits how long a stats-job can miss an operator's --force. */
#define STATS_NS (100 * CB_NS_PER_MS)
/* The part of the TTR that must be left for an early DELETED. It covers a failover. */
#define DELETE_MARGIN_NS (2 * CB_NS_PER_S)

struct engine_grant {
    struct cb_job_stats stats; /* id 0: the job is no longer known to be held */
    uint64_t received_ns;
    uint64_t held_until_ns;
    bool is_followed; /* by another command */
    uint8_t tube[CB_TUBE_NAME_MAX], origin[CB_TUBE_NAME_MAX];
};

static struct cb_span copy_name(uint8_t *to, struct cb_span name)
{
    return name.len > 0 ? cb_span(memcpy(to, name.ptr, name.len), name.len) : name;
}

void engine_grant_keep(struct engine_client *c, const struct wire_result *r)
{
    const struct engine *e = c->engine;
    c->grant = c->grant != NULL ? c->grant : cb_malloc(sizeof *c->grant);
    struct engine_grant *g = c->grant;
    /* A later request may have changed the job. */
    g->stats = c->last_request == r->request ? r->stats : (struct cb_job_stats){0};
    g->stats.tube = copy_name(g->tube, g->stats.tube);
    g->stats.origin = copy_name(g->origin, g->stats.origin);
    g->received_ns = e->now_ns;
    /* The leader read the statistics after it got the confirmed message. Its clock may be fast. */
    g->held_until_ns = e->link.confirmed_ns + g->stats.left_ns / 10 * 9;
    g->is_followed = false;
}

static void answer_stats(struct engine_client *c, uint64_t passed_ns)
{
    struct wire_read_result r = {
        .found = true, .stats_kind = WIRE_STATS_JOB, .stats.job = c->grant->stats};
    r.stats.job.age_ns += passed_ns;
    r.stats.job.left_ns = cb_excess(r.stats.job.left_ns, passed_ns);
    engine_count(c->engine, WIRE_CMD_STATS_JOB);
    engine_answer_read(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, BS_OP_STATS_JOB), &r);
}

static bool may_delete_early(const struct engine_client *c)
{
    const struct engine *e = c->engine;
    return e->deletes_early && engine_may_reply_early(e) && engine_client_is_applied(c) &&
           e->now_ns + DELETE_MARGIN_NS <= c->grant->held_until_ns;
}

enum engine_grant_use engine_grant_take(struct engine_client *c, const struct bs_command *command)
{
    struct engine_grant *g = c->grant;
    if (g == NULL) {
        return ENGINE_GRANT_UNUSED;
    }
    uint64_t now_ns = c->engine->now_ns;
    bool is_first = !g->is_followed;
    g->is_followed = true;
    if (g->stats.id == 0 || command->id != g->stats.id || command->op == BS_OP_TOUCH) {
        return ENGINE_GRANT_UNUSED;
    }
    if (command->op == BS_OP_STATS_JOB) {
        if (!is_first || now_ns - g->received_ns > STATS_NS || now_ns >= g->held_until_ns) {
            return ENGINE_GRANT_UNUSED;
        }
        answer_stats(c, now_ns - g->received_ns);
        return ENGINE_GRANT_ANSWERED;
    }
    g->stats.id = 0;
    return command->op == BS_OP_DELETE && may_delete_early(c) ? ENGINE_GRANT_DELETE_EARLY
                                                              : ENGINE_GRANT_UNUSED;
}

/* ---- early deletes that may have failed ---- */

struct early_delete {
    uint64_t request, job;
};

void engine_grant_note_delete(struct engine *e, uint64_t request, uint64_t job)
{
    cb_buf_append(&e->early.deletes, &(struct early_delete){request, job},
                  sizeof(struct early_delete));
}

static void report_doubt(const struct engine *e, const struct early_delete *d)
{
    e->ops.note(e->ops.ctx, ENGINE_NOTE_DELETE_IN_DOUBT, e->link.node, d->job, "");
}

void engine_grant_note_result(struct engine *e, const struct wire_result *r)
{
    const struct early_delete *d;
    while ((d = (const void *)cb_buf_span(&e->early.deletes).ptr) != NULL &&
           d->request <= r->request) {
        if (d->request == r->request && r->outcome != WIRE_DELETED) {
            report_doubt(e, d);
        }
        cb_buf_consume(&e->early.deletes, sizeof(*d));
    }
}

void engine_report_early_deletes(const struct engine *e)
{
    const struct early_delete *all = (const void *)cb_buf_span(&e->early.deletes).ptr;
    for (size_t i = 0; all != NULL && i < cb_buf_len(&e->early.deletes) / sizeof(*all); i++) {
        if (all[i].request >= e->queue.first) {
            report_doubt(e, &all[i]);
        }
    }
}
