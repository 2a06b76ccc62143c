/* Replies about the job that a client has just reserved, without a trip to the leader (ADR 35).
 *
 * A job's statistics come with it. They stay true while the reservation lasts, because only the
 * holder changes a reserved job. The same makes the outcome of its `delete` known in advance. */
#include "proxy/engine/client/client.h"

/* Limits how long a stats-job can miss an operator's --force. */
#define STATS_NS (100 * CB_NS_PER_MS)
/* The part of the TTR that must be left for an early DELETED. It covers a failover. */
#define DELETE_MARGIN_NS (2 * CB_NS_PER_S)

struct client_grant {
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

void grant_keep(struct engine_client *c, const struct wire_result *r)
{
    c->grant = c->grant != NULL ? c->grant : cb_malloc(sizeof *c->grant);
    struct client_grant *g = c->grant;
    /* A later request may have changed the job. */
    g->stats = c->conn.last_request == r->request ? r->stats : (struct cb_job_stats){0};
    g->stats.tube = copy_name(g->tube, g->stats.tube);
    g->stats.origin = copy_name(g->origin, g->stats.origin);
    g->received_ns = client_now(c);
    /* The leader read the statistics after it got the confirmed message. Its clock may be fast. */
    g->held_until_ns = session_renewed_ns(c->engine->session) + g->stats.left_ns / 10 * 9;
    g->is_followed = false;
}

static bool is_about(const struct client_grant *g, const struct bs_command *command)
{
    return g != NULL && g->stats.id != 0 && command->id == g->stats.id;
}

bool grant_has_stats(const struct engine_client *c, const struct bs_command *command)
{
    const struct client_grant *g = c->grant;
    return is_about(g, command) && !g->is_followed && client_now(c) - g->received_ns <= STATS_NS &&
           client_now(c) < g->held_until_ns;
}

bool grant_allows_early_delete(const struct engine_client *c, const struct bs_command *command)
{
    return c->engine->deletes_early && is_about(c->grant, command) && client_may_reply_early(c) &&
           client_is_applied(c) && client_now(c) + DELETE_MARGIN_NS <= c->grant->held_until_ns;
}

void grant_follow(struct engine_client *c, const struct bs_command *command)
{
    struct client_grant *g = c->grant;
    if (is_about(g, command) && command->op != BS_OP_TOUCH && command->op != BS_OP_STATS_JOB) {
        g->stats.id = 0;
    }
    if (g != NULL) {
        g->is_followed = true;
    }
}

void grant_reply_stats(struct engine_client *c, struct client_slot *s)
{
    uint64_t passed_ns = client_now(c) - c->grant->received_ns;
    struct wire_read_result r = {
        .found = true, .stats_kind = WIRE_STATS_JOB, .stats.job = c->grant->stats};
    r.stats.job.age_ns += passed_ns;
    r.stats.job.left_ns = cb_excess(r.stats.job.left_ns, passed_ns);
    reply_read(c, s, &r);
}
