/* The leader's states, and the order of the work in a turn and after an applied entry. */
#include "node/proposer/term/term.h"

#include "node/proposer/term/term_internal.h"

/* How long a new leader waits for the proxies. They retry within 300 ms. */
#define REATTACH_NS (400 * CB_NS_PER_MS)

#define TO(state) (1U << TERM_##state)

/* A term can end in any state. */
static const unsigned transitions[] = {
    [TERM_RESUMING] = TO(AWAITING_CLOCK),
    [TERM_AWAITING_CLOCK] = TO(SERVING) | TO(AWAITING_PROXIES),
    [TERM_AWAITING_PROXIES] = TO(SERVING),
    [TERM_SERVING] = 0,
};

static void set_state(struct term *t, enum term_state next)
{
    CB_ASSERT(transitions[t->state] & 1U << next);
    t->state = next;
}

struct term *term_create(struct prop_context *ctx, struct cb_list *streams)
{
    struct term *t = cb_malloc(sizeof(*t));
    *t = (struct term){.ctx = ctx, .state = TERM_RESUMING};
    t->deadline_ns = prop_now_ns(ctx) + PROP_CLOCK_WAIT_NS;
    t->pipeline = pipeline_create(ctx);
    t->settings = settings_create(ctx, t->pipeline);
    t->sessions = sessions_create(ctx, t->pipeline, t->settings);
    t->reads = reads_create(ctx, t->pipeline, t->sessions);
    const struct streams_layers below = {t->pipeline, t->settings, t->sessions, t->reads};
    t->streams = streams_create(ctx, &below, streams);
    return t;
}

void term_destroy(struct term *t)
{
    streams_destroy(t->streams);
    reads_destroy(t->reads);
    sessions_destroy(t->sessions);
    settings_destroy(t->settings);
    pipeline_destroy(t->pipeline);
    cb_free(t);
}

/* Makes this node's clock the cluster's. Returns false if it must wait for other members. */
static bool start_clock(struct term *t)
{
    struct prop_context *ctx = t->ctx;
    uint64_t now_ns = prop_now_ns(ctx);
    uint64_t wall_ns = cb_clock_wall_ns(ctx->env.clock);
    uint64_t moved_ns;
    switch (prop_clock_lead(&ctx->clock, now_ns < t->deadline_ns, now_ns, wall_ns, &moved_ns)) {
    case PROP_CLOCK_WAITS:
        return false;
    case PROP_CLOCK_RUNS:
        prop_update_clock(ctx, ctx->term, PROP_CLOCK_OWN); /* it continues from RESUME */
        return true;
    case PROP_CLOCK_FROM_WALL:
        if (moved_ns > PROP_CLOCK_LOG_NS) {
            prop_log(ctx, PROPOSER_LOG_CLOCK_FROM_WALL, "", moved_ns / CB_NS_PER_S);
        }
        prop_check_wall_clock(ctx);
        break;
    case PROP_CLOCK_STANDS:
        prop_log(ctx, PROPOSER_LOG_CLOCK_STANDS, "", 0);
        break;
    case PROP_CLOCK_UNCONFIRMED:
        break;
    }
    t->restarts_clock = true;
    return true;
}

static void try_to_serve(struct term *t)
{
    if (!start_clock(t)) {
        return;
    }
    settings_load(t->settings);
    /* A resent put must not get ahead of the first one, which another proxy may have (ADR 26). */
    set_state(t, sessions_are_ordered(t->sessions) ? TERM_AWAITING_PROXIES : TERM_SERVING);
    t->deadline_ns = prop_now_ns(t->ctx) + REATTACH_NS;
    t->ctx->env.serving(t->ctx->env.data, true);
    prop_log(t->ctx, PROPOSER_LOG_SERVES, "", t->ctx->term);
    streams_serve(t->streams);
}

void term_applied(struct term *t, const struct entry_header *header)
{
    bool is_own = header->term == t->ctx->term && header->proposer == t->ctx->config.self;
    prop_update_clock(t->ctx, header->term,
                      is_own && term_is_serving(t) ? PROP_CLOCK_OWN : PROP_CLOCK_LEADING);
    if (is_own) {
        pipeline_applied(t->pipeline, header);
        sessions_answer_calls(t->sessions);
        term_background_applied(t);
    }
    if (is_own && t->state == TERM_RESUMING) {
        set_state(t, TERM_AWAITING_CLOCK);
        try_to_serve(t);
    }
    if (term_is_serving(t)) {
        streams_applied(t->streams);
        reads_wake(t->reads);
    }
}

uint64_t term_turn(struct term *t)
{
    if (t->state == TERM_AWAITING_CLOCK) {
        try_to_serve(t);
    }
    streams_begin_turn(t->streams);
    uint64_t now_ns = prop_now_ns(t->ctx);
    if (t->state == TERM_AWAITING_PROXIES &&
        (streams_have_all_resent(t->streams) || now_ns >= t->deadline_ns)) {
        set_state(t, TERM_SERVING);
    }
    term_background_check(t, now_ns);
    term_propose(t, now_ns);
    if (!reads_confirm(t->reads, now_ns)) {
        term_propose(t, now_ns);
    }
    sessions_sample_delay(t->sessions, term_needs_entry(t, now_ns), now_ns);
    streams_flush(t->streams);
    return cb_min(term_next_entry_ns(t),
                  cb_min(reads_next_ns(t->reads), streams_next_ns(t->streams)));
}
