/* Begins and ends terms, and has the functions that work in any role. */
#include "node/proposer/proposer.h"

#include "node/proposer/proposer_internal.h"

struct proposer *proposer_create(const struct proposer_config *config,
                                 const struct proposer_env *env,
                                 const struct jsm *machine)
{
    struct proposer *p = cb_calloc(1, sizeof(*p));
    p->ctx = (struct prop_context){.config = *config, .env = *env, .machine = machine};
    if (config->session_queue_bytes == 0) {
        p->ctx.config.session_queue_bytes = CB_SESSION_QUEUE_BYTES_MAX;
    }
    const struct prop_clock_entry last = prop_last_entry(machine, 0);
    prop_clock_init(&p->ctx.clock, &last, config->stamp_wall_ns);
    cb_list_init(&p->streams);
    p->session_memory = CB_SESSIONS_BYTES_MAX;
    p->timer_ns = JSM_NEVER;
    return p;
}

void proposer_destroy(struct proposer *p)
{
    for (struct proposer_stream *st; (st = streams_first(&p->streams)) != NULL;) {
        streams_close(st);
    }
    if (p->term != NULL) {
        term_destroy(p->term);
    }
    cb_free(p);
}

/* The proxies attach to the next leader, and resend all that is dropped here. */
static void step_down(struct proposer *p)
{
    struct term *t = p->term;
    bool was_serving = term_is_serving(t);
    for (struct proposer_stream *st; (st = streams_first(&p->streams)) != NULL;) {
        streams_end(st, PROPOSER_END_NOT_LEADER, p->leader);
    }
    p->term = NULL;
    term_destroy(t);
    if (was_serving) {
        p->ctx.env.serving(p->ctx.env.data, false);
    }
    prop_clock_yield(&p->ctx.clock);
    prop_log(&p->ctx, PROPOSER_LOG_STEPS_DOWN, p->leader, p->ctx.term);
}

void proposer_role(struct proposer *p, bool leading, uint64_t term, const char *leader)
{
    size_t len = strnlen(leader, sizeof(p->leader) - 1);
    memcpy(p->leader, leader, len);
    p->leader[len] = '\0';
    if (p->term != NULL && (!leading || term != p->ctx.term)) {
        step_down(p);
    }
    p->ctx.term = term;
    if (p->term == NULL && leading) {
        p->term = term_create(&p->ctx, &p->streams);
        streams_set_session_memory(p->term->streams, p->session_memory);
    }
}

bool proposer_is_serving(const struct proposer *p)
{
    return p->term != NULL && term_is_serving(p->term);
}

void proposer_applied(struct proposer *p, const struct entry_header *header, bool live)
{
    if (p->term != NULL) {
        term_applied(p->term, header);
    } else {
        prop_update_clock(&p->ctx, header->term, live ? PROP_CLOCK_LIVE : PROP_CLOCK_REPLAYED);
    }
}

void proposer_turn(struct proposer *p)
{
    uint64_t next_ns = p->term != NULL ? term_turn(p->term) : JSM_NEVER;
    if (next_ns != p->timer_ns) {
        p->timer_ns = next_ns;
        p->ctx.env.set_timer(p->ctx.env.data, next_ns);
    }
}

/* ---- streams ---- */

struct proposer_stream *proposer_stream_open(struct proposer *p, void *owner)
{
    return streams_open(&p->ctx, &p->streams, owner);
}

bool proposer_hears_proxy(const struct proposer *p)
{
    return streams_any_is_live(&p->streams);
}

bool proposer_stream_message(struct proposer *p,
                             struct proposer_stream *st,
                             const struct wire_to_node *message)
{
    if (p->term == NULL) {
        streams_end(st, PROPOSER_END_NOT_LEADER, p->leader);
        return false;
    }
    return streams_receive(p->term->streams, st, message);
}

void proposer_stream_writable(struct proposer_stream *st)
{
    streams_send(st);
}

void proposer_stream_closed(struct proposer_stream *st)
{
    streams_close(st);
}

/* ---- the context ---- */

void proposer_set_machine(struct proposer *p, const struct jsm *machine)
{
    CB_ASSERT(p->term == NULL);
    p->ctx.machine = machine;
    prop_update_clock(&p->ctx, 0, PROP_CLOCK_REPLAYED);
}

void proposer_set_self(struct proposer *p, uint64_t id)
{
    CB_ASSERT(p->term == NULL);
    p->ctx.config.self = id;
}

void proposer_member_levels(struct proposer *p, const struct wire_levels *levels)
{
    prop_levels_set_members(&p->ctx, levels);
}

const struct jsm *proposer_machine(const struct proposer *p)
{
    return p->ctx.machine;
}

const struct proposer_counters *proposer_counters_get(const struct proposer *p)
{
    return &p->ctx.counters;
}

const struct histogram *proposer_commit_times(const struct proposer *p)
{
    return &p->ctx.commit_times;
}

enum proposer_body
proposer_body_get(struct proposer *p, const struct proposer_body_ask *ask, struct cb_span *out)
{
    return p->ctx.env.body(p->ctx.env.data, ask, out);
}

struct prop_clock_word proposer_clock_tell(const struct proposer *p)
{
    return prop_clock_tell(&p->ctx.clock, prop_now_ns(&p->ctx), cb_clock_wall_ns(p->ctx.env.clock));
}

void proposer_clock_set_anchor(struct proposer *p, const struct prop_clock_anchor *anchor)
{
    prop_clock_set_anchor(&p->ctx.clock, anchor);
}

void proposer_members(struct proposer *p, const uint64_t *others, uint32_t count)
{
    prop_clock_members(&p->ctx.clock, others, count);
}

void proposer_clock_heard(struct proposer *p,
                          uint64_t id,
                          const struct prop_clock_word *word,
                          uint64_t log_term)
{
    if (proposer_is_serving(p)) {
        return; /* the cluster's clock is this one */
    }
    if (prop_clock_heard(&p->ctx.clock, id, word, log_term, prop_now_ns(&p->ctx))) {
        prop_check_wall_clock(&p->ctx);
    }
}

bool proposer_clock_is_synced(const struct proposer *p)
{
    return prop_clock_is_synced(&p->ctx.clock);
}
