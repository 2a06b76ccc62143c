/* The time that a stream's bytes take, and what its ends observe of that: the proxy sees progress,
 * and the node sees silence. */
#include "common/base/cb_math.h"
#include "sim/sim_reach.h"
#include "sim/sim_stream_internal.h"

/* As in rpc_conn.c: a proxy samples its socket this often, and ignores fewer bytes. */
#define PROGRESS_NS (100 * CB_NS_PER_MS)
#define PROGRESS_BYTES_MIN 256
#define LARGE_BYTES (32 * CB_KIB)

static void schedule_progress(struct sim_stream *st);

static bool has_moved(const struct sim_stream *st, const struct lane *l)
{
    return sim_now(st->sim) <= l->moves_until_ns + PROGRESS_NS && !sim_lane_is_cut(st, l) &&
           !l->is_broken;
}

static void on_progress(void *arg)
{
    struct sim_stream *st = arg;
    st->events--;
    st->progress_is_due = false;
    if (st->proxy != NULL && (has_moved(st, &st->up) || has_moved(st, &st->down))) {
        st->progress_ns = sim_now(st->sim);
        sim_proxy_progress(st->proxy, st);
    }
    schedule_progress(st);
    sim_stream_release(st);
}

static void schedule_progress(struct sim_stream *st)
{
    uint64_t now = sim_now(st->sim);
    if (st->proxy != NULL && !st->progress_is_due &&
        now < cb_max(st->up.moves_until_ns, st->down.moves_until_ns)) {
        st->progress_is_due = true;
        st->events++;
        fake_at(&st->proxy->process, now + PROGRESS_NS, on_progress, sim_stream_drop_event, st);
    }
}

void sim_lane_transmit(struct sim_stream *st, struct lane *l, struct frame *f)
{
    size_t len = cb_buf_len(&f->bytes);
    if (sim_reach_drops(st, len)) {
        l->last_ns = f->at_ns += 3 * CB_NS_PER_S; /* after the connection has failed */
        return;
    }
    if (len >= LARGE_BYTES && st->proxy != NULL && st->proxy->bytes_per_s == 0) {
        sim_faults_large_message(st->proxy, len);
    }
    uint64_t bytes_per_s = st->proxy != NULL ? st->proxy->bytes_per_s : 0;
    if (bytes_per_s != 0) {
        l->last_ns = f->at_ns += len * CB_NS_PER_S / bytes_per_s;
        sim_calm_not_before(st->sim, f->at_ns); /* others can wait for the memory that it uses */
    }
    /* What a proxy sends counts only while it queues in the kernel. */
    if (len >= PROGRESS_BYTES_MIN && (l == &st->down || bytes_per_s != 0)) {
        l->moves_until_ns = f->at_ns;
        schedule_progress(st);
    }
}

uint64_t sim_stream_progress_ns(const struct sim_stream *st)
{
    return st->progress_ns;
}

/* The kernel of a frozen proxy still sends what it was given. */
uint64_t sim_stream_silent_ns(const struct sim_stream *st)
{
    uint64_t now = sim_now(st->sim);
    uint64_t from_ns = cb_max(st->quiet_from_ns, sim_lane_is_cut(st, &st->up) ? 0 : st->up.last_ns);
    return now < st->quiet_until_ns ? cb_excess(now, from_ns) : 0;
}

void sim_stream_update_silence(struct sim_stream *st)
{
    uint64_t now = sim_now(st->sim);
    st->quiet_from_ns = now < st->quiet_until_ns ? st->quiet_from_ns : now;
    st->quiet_until_ns = sim_lane_is_cut(st, &st->up) ? UINT64_MAX
                         : st->proxy != NULL          ? st->proxy->process.paused_until_ns
                                                      : 0;
}
