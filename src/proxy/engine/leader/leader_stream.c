/* Opens the stream, and chooses the next node when it fails. */
#include "proxy/engine/leader/leader_internal.h"

/* Pauses between attempts once every node has been tried: an election takes about half a second. */
#define RETRY_MIN_NS (50 * CB_NS_PER_MS)
#define RETRY_JITTER_NS (150 * CB_NS_PER_MS)
/* Hundreds of proxies that retry at a fixed rate can keep overloaded nodes from ever electing a
 * leader. The pauses therefore grow to this share of the outage so far, up to this limit. */
#define BACKOFF_SHARE 8
#define BACKOFF_MAX_NS (2 * CB_NS_PER_S)

void leader_listen(struct leader *l, const struct leader_events *events, void *ctx)
{
    l->events = events;
    l->ctx = ctx;
}

void leader_log(const struct leader *l, enum engine_note what, uint64_t number, const char *text)
{
    l->env->ops.note(l->env->ops.ctx, what, l->node, number, text);
}

uint32_t leader_node(const struct leader *l)
{
    return l->node;
}

bool leader_has_stream(const struct leader *l, uint32_t node)
{
    return l->stream != LEADER_NO_STREAM && l->node == node;
}

/* ---- opening ---- */

static uint64_t connect_ns(const struct leader *l)
{
    bool may_connect = l->stream == LEADER_NO_STREAM && l->has_cluster && !l->is_stopped;
    return may_connect ? l->retry_ns : ENGINE_NEVER;
}

void leader_connect(struct leader *l)
{
    if (l->env->now_ns >= connect_ns(l)) {
        l->stream = LEADER_OPENED;
        l->failing_ns = l->attempts++ == 0 ? l->env->now_ns : l->failing_ns;
        l->events->opened(l->ctx);
        l->env->ops.stream_open(l->env->ops.ctx, l->node);
    }
}

void leader_stop(struct leader *l)
{
    l->is_stopped = true;
}

uint64_t leader_wake_ns(const struct leader *l)
{
    uint64_t wake = l->has_cluster ? connect_ns(l) : l->choose_ns;
    for (const struct leader_node *n = l->nodes; n < l->nodes + l->n_nodes; n++) {
        wake = !n->is_watched && leader_is_tried(n) ? cb_min(wake, n->retry_ns) : wake;
    }
    return cb_min(wake, leader_reach_wake_ns(l));
}

bool leader_refuse(struct leader *l, const struct wire_attached *a)
{
    /* A deposed leader lacks what the cluster has done since. */
    if (a->term < l->led_term || leader_is_other_cluster(l, a->cluster)) {
        leader_abandon(l, ENGINE_NOTE_STREAM_LEFT, l->led_term);
    } else if (leader_is_older_list(l, a->members_index)) {
        leader_abandon(l, ENGINE_NOTE_OLDER_MEMBERS, 0);
    }
    return l->stream == LEADER_NO_STREAM;
}

void leader_accept(struct leader *l, const struct wire_attached *a)
{
    CB_ASSERT(l->stream == LEADER_OPENED);
    leader_track_outage(l);
    l->stream = LEADER_ACCEPTED;
    l->led_term = l->attached_term = a->term;
    l->cluster = a->cluster != 0 ? a->cluster : l->cluster;
    l->attempts = l->hints = 0;
}

/* ---- closing ---- */

static void note_closed(struct leader *l)
{
    CB_ASSERT(l->stream != LEADER_NO_STREAM);
    l->stream = LEADER_NO_STREAM;
    l->retry_ns = l->env->now_ns;
    l->events->closed(l->ctx);
}

static void close_stream(struct leader *l)
{
    l->env->ops.stream_close(l->env->ops.ctx, l->node);
    note_closed(l);
}

uint64_t leader_backoff_ns(struct leader *l, uint64_t since_ns, uint64_t first_ns)
{
    uint64_t share_ns = (l->env->now_ns - since_ns) / BACKOFF_SHARE;
    return cb_rng_below(&l->rng, cb_clamp(share_ns, first_ns, BACKOFF_MAX_NS));
}

/* Pauses after all nodes were tried, so that a cluster without a leader is not asked in a loop. */
static void try_next(struct leader *l, uint32_t node)
{
    l->node = node;
    if (l->attempts >= leader_count(l)) {
        l->hints = 0;
        l->retry_ns += RETRY_MIN_NS + leader_backoff_ns(l, l->failing_ns, RETRY_JITTER_NS);
    }
}

void leader_abandon(struct leader *l, enum engine_note why, uint64_t number)
{
    if (l->stream != LEADER_NO_STREAM) {
        leader_log(l, why, number, "");
        close_stream(l);
        try_next(l, leader_next(l));
    }
}

void leader_follow(struct leader *l, uint32_t node, uint64_t term)
{
    if (leader_has_stream(l, node)) {
        return;
    }
    if (l->stream != LEADER_NO_STREAM) {
        leader_log(l, ENGINE_NOTE_STREAM_LEFT, term, "");
        close_stream(l);
    }
    l->node = node;
    l->retry_ns = l->env->now_ns;
    leader_connect(l);
}

void leader_note_reset(struct leader *l)
{
    l->events->cluster_reset(l->ctx);
    l->attached_term = 0;
    if (l->stream != LEADER_NO_STREAM) {
        close_stream(l);
        try_next(l, l->node);
    }
}

void leader_stream_closed(struct leader *l, const char *text, const char *hint)
{
    uint32_t hinted = hint != NULL ? leader_find(l, hint) : l->n_nodes;
    if (!l->is_stopped) {
        leader_log(l, ENGINE_NOTE_STREAM_ENDED, l->stream == LEADER_ACCEPTED, text);
    }
    note_closed(l);
    if (hinted < l->n_nodes && hinted != l->node && l->hints < leader_count(l)) {
        l->hints++;
        l->node = hinted;
    } else {
        try_next(l, leader_next(l));
    }
    leader_connect(l);
}
