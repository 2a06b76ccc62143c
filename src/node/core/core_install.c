/* The whole state from another member (design D7): fetched in parts, fed to the store on a worker
 * thread, then loaded there, while the loop goes on. One part is asked for while the one before is
 * fed, so that two are in memory. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

#define RETRY_NS (200 * CB_NS_PER_MS)
#define RETRY_FULL_NS CB_NS_PER_S
/* So long a copy is asked for again where it was begun: as long as it is kept there. */
#define RESUME_NS (CB_STATE_COPY_IDLE_MS * CB_NS_PER_MS)
/* The same without a leader, if the source still replies to status requests. */
#define SLOW_SOURCE_NS (10 * CB_NS_PER_S)
#define STUCK_NS (2 * CB_NS_PER_S)
/* A member whose host is gone does not answer, and one that may not is waited for in vain while
 * this one is needed: not for long at first. */
#define FIRST_LATE_NS CB_NS_PER_S

struct core_install {
    struct core *c;
    struct replica_mark mark;
    uint64_t at_least; /* the state must be at this index or above */
    bool is_own;       /* this member's own state goes as far: nothing is fetched */
    bool is_told;
    bool keeps_old; /* the old state may have jobs of another history (ADR 28) */

    /* What is asked for. */
    uint64_t source;  /* the member */
    uint64_t copy;    /* as it names it; 0: not known yet */
    uint64_t part;    /* the next one */
    bool is_asking;   /* for that one */
    bool is_anew;     /* when nothing is under way any more: from the beginning */
    bool is_waiting;  /* for CORE_TIMER_INSTALL */
    uint64_t came_ns; /* CLOCK_MONOTONIC, the last part */
    uint32_t silent;  /* questions since then that had no answer */
    uint32_t turn;    /* the next of the others */
    bool is_behind;   /* who answered since then has no such state */
    uint64_t behind_ns;
    bool waits_for_room;

    /* What has come. */
    struct cb_buf next; /* a part that waits until the one before is fed */
    bool has_next;
    bool next_is_last;
    struct cb_buf fed; /* the part that is fed: the worker's while is_feeding */
    bool is_feeding;
    bool is_first; /* it is part 0: what was fed before goes */
    bool is_last;
    bool is_whole;

    bool is_loading; /* the worker has what follows */
    struct jsm *old_machine;
    struct jsm *machine;
    struct store_meta meta;
    enum store_result result;
    struct store_error err;
    bool is_sound;
};

/* ---- the last step: a machine ---- */

static bool load_record(void *data, struct cb_span key, struct cb_span value)
{
    return jsm_load_record(((struct core_install *)data)->machine, key, value) == JSM_LOAD_OK;
}

static void load_state(void *arg)
{
    struct core_install *in = arg;
    jsm_destroy(in->old_machine);
    in->old_machine = NULL;
    cb_mem_give_back();
    in->machine = core_make_machine(in->c);
    in->result = store_load_incoming(in->c->store, load_record, in, &in->meta, &in->err);
    in->is_sound = in->result == STORE_OK && jsm_load_done(in->machine) == JSM_LOAD_OK &&
                   jsm_index(in->machine) == in->meta.index && in->meta.index >= in->at_least &&
                   jsm_state_digest(in->machine) == in->meta.state_digest;
}

static void on_loaded(void *arg)
{
    struct core_install *in = arg;
    struct core *c = in->c;
    in->is_loading = false;
    if (!in->is_sound) {
        store_discard_incoming(c->store); /* or the next start would adopt it */
    }
    core_level_check(c, in->machine);
    if (!in->is_sound) {
        core_die(c,
                 "the state that member %" PRIu64
                 " sent cannot be used (%s); restart this node to fetch it again",
                 in->source,
                 in->result == STORE_OK || in->result == STORE_STOPPED
                     ? "its records contradict each other"
                     : in->err.text);
    }
    cb_log(CB_LOG_INFO, "install.loaded", "index=%" PRIu64, in->meta.index);
    replica_install_done(c->replica, (struct timeline_entry){in->meta.index, in->meta.term,
                                                             jsm_entry_checksum(in->machine)});
}

/* Two states would not fit into memory, so the old one goes first. Its database stays until the new
 * one is verified, and the log still has the changes that were not flushed. If the new state is not
 * sound, the node exits and loads the old one at its next start. */
static void begin_load(struct core_install *in)
{
    struct core *c = in->c;
    in->is_loading = true;
    in->old_machine = c->machine;
    c->machine = jsm_create_summary(in->old_machine);
    c->flushes.is_suspended = true;
    proposer_set_machine(c->proposer, c->machine);
    core_bodies_reset(c);
    c->env.work(c->env.data, load_state, on_loaded, in);
}

/* ---- asking ---- */

static void wait_for(struct core_install *in, uint64_t ns)
{
    struct core *c = in->c;
    in->is_waiting = true;
    c->env.set_timer(c->env.data, CORE_TIMER_INSTALL, cb_clock_monotonic_ns(c->env.clock) + ns);
}

static void ask(struct core_install *in)
{
    const struct core *c = in->c;
    const struct core_state_ask q = {
        .copy = in->copy, .part = in->part, .at_least = in->copy == 0 ? in->at_least : 0};
    if (c->is_stopped) {
        return;
    }
    uint64_t late = (1 + in->silent) * FIRST_LATE_NS;
    in->is_asking = true;
    c->env.others.ask_state(c->env.others.data, in->source, &q,
                            late < CORE_STATE_LATE_NS ? late : CORE_STATE_LATE_NS);
}

/* The leader, and each second time another member; when it is gone, the others: this member is
 * needed to elect one, which libraft does not let it do before it has the state. */
static uint64_t next_source(struct core_install *in)
{
    const struct core *c = in->c;
    uint64_t leader = replica_leader(c->replica); /* the view may not tell yet who sent this here */
    bool is_there = leader != 0 && leader != c->config.self && replica_hears_leader(c->replica);
    if (is_there && in->source != leader) {
        return leader;
    }
    if (c->n_others == 0) {
        return leader; /* of a group that this member does not know yet; 0: nobody can be asked */
    }
    uint64_t next = c->others[in->turn++ % c->n_others];
    if (next == in->source) {
        next = c->others[in->turn++ % c->n_others];
    }
    return next;
}

static void begin_anew(struct core_install *in)
{
    in->is_anew = false;
    in->waits_for_room = false;
    in->source = next_source(in);
    in->copy = 0;
    in->part = 0;
    in->has_next = false;
    cb_buf_clear(&in->next);
    enum replica_agreement logs = replica_agreement_with(in->c->replica, in->source);
    const struct core_flushes *s = &in->c->flushes;
    bool awaits_flush = in->keeps_old && s->durable.index < s->applied.index;
    if (awaits_flush) {
        core_flush_want(in->c, s->applied.index);
    }
    if (in->source == 0 || logs == REPLICA_DIFFERS || logs == REPLICA_PENDING || awaits_flush) {
        in->is_anew = true;
        wait_for(in, RETRY_NS);
        return;
    }
    ask(in);
}

void core_install_retry(struct core *c)
{
    struct core_install *in = c->install;
    if (in == NULL || !in->is_waiting) {
        return;
    }
    in->is_waiting = false;
    bool makes_room = in->waits_for_room && core_compaction_is_pending(c);
    if (in->is_asking || (in->is_anew && in->is_feeding) || makes_room) {
        wait_for(in, RETRY_NS);
    } else if (in->is_anew) {
        begin_anew(in);
    } else {
        ask(in);
    }
}

static void fail(struct core_install *in, const char *why, uint64_t ns)
{
    cb_log(CB_LOG_WARN, "install.anew", "from=%" PRIu64 " parts=%" PRIu64 " why=\"%s\"", in->source,
           in->part, why);
    in->is_anew = true;
    wait_for(in, ns);
}

/* The leader may have died when a member that is left did not know, or not any more, that the
 * snapshot's last entry is committed. That one leads, and knows, as soon as this one votes for it;
 * libraft does not vote before it has the state, and after a restart it does. */
static void note_behind(struct core_install *in)
{
    uint64_t now = cb_clock_monotonic_ns(in->c->env.clock);
    bool is_gone = replica_leader_silent_ms(in->c->replica) > STUCK_NS / CB_NS_PER_MS;
    if (replica_hears_leader(in->c->replica)) {
        in->is_behind = false; /* it has the state, or will have it */
    } else if (!in->is_behind) {
        in->is_behind = true;
        in->behind_ns = now;
    } else if (is_gone && now - in->behind_ns > STUCK_NS) {
        core_die(in->c,
                 "cannot fetch the state at log entry %" PRIu64
                 " or later: the leader is gone, and no reachable member has it. Start this node "
                 "again to retry",
                 in->at_least);
    }
}

/* ---- what comes ---- */

static void feed(void *arg)
{
    struct core_install *in = arg;
    struct store *store = in->c->store;
    in->result = in->is_first ? store_incoming_begin(store, &in->err) : STORE_OK;
    /* Once the last part is stored, a restart would swap the states too. */
    const struct core_env *env = &in->c->env;
    if (in->result == STORE_OK && in->is_last && in->keeps_old && env->keep_database != NULL) {
        in->result = env->keep_database(env->data, &in->err);
        if (in->result != STORE_OK) {
            store_discard_incoming(store);
        }
    }
    if (in->result == STORE_OK) {
        in->result = store_incoming_feed(store, cb_buf_span(&in->fed), &in->is_whole, &in->err);
    }
}

static void feed_next(struct core_install *in);

static void on_fed(void *arg)
{
    struct core_install *in = arg;
    struct core *c = in->c;
    in->is_feeding = false;
    if (c->is_stopped) {
        return; /* the next start fetches anew */
    }
    if (in->result == STORE_FULL) {
        cb_log(CB_LOG_ERROR, "install.waits", "err=\"%s\"", in->err.text);
        in->waits_for_room = true;
        core_compact_for_room(c);
        fail(in, "the disk is full", RETRY_FULL_NS);
        return;
    }
    /* A newer format: damage, or another member still has this program. */
    if (in->result == STORE_BAD_DUMP || in->result == STORE_NEWER_FORMAT) {
        fail(in, in->err.text, RETRY_FULL_NS);
        return;
    }
    if (in->result != STORE_OK) {
        core_die(c, "the state that member %" PRIu64 " sent cannot be stored: %s", in->source,
                 in->err.text);
    }
    if (in->is_whole) {
        begin_load(in);
    } else if (in->is_last) {
        fail(in, "the transfer is incomplete", RETRY_FULL_NS);
    } else if (!in->is_anew) {
        feed_next(in);
    }
}

/* And asks for the one after it. */
static void feed_next(struct core_install *in)
{
    if (!in->has_next || in->is_feeding) {
        return;
    }
    in->has_next = false;
    in->is_first = in->part == 1;
    in->is_last = in->next_is_last;
    cb_buf_fini(&in->fed);
    in->fed = cb_buf_take(&in->next);
    in->is_feeding = true;
    in->c->env.work(in->c->env.data, feed, on_fed, in);
    if (!in->is_last) {
        ask(in);
    }
}

static bool is_expected(const struct core_install *in, const struct core_state_part *p)
{
    return p->part == in->part && p->copy != 0 && (in->copy == 0 || p->copy == in->copy);
}

static void take(struct core_install *in, const struct core_state_part *p)
{
    if (in->part == 0) {
        cb_log(CB_LOG_INFO, "install.fetch", "index=%" PRIu64 " from=%" PRIu64, in->at_least,
               in->source);
    }
    in->is_behind = false;
    in->copy = p->copy;
    in->part++;
    in->came_ns = cb_clock_monotonic_ns(in->c->env.clock);
    in->silent = 0;
    cb_buf_append(&in->next, p->bytes.ptr, p->bytes.len);
    in->has_next = true;
    in->next_is_last = p->is_last;
    feed_next(in);
}

/* Starting over after each slow read would never finish a large state. */
static bool is_source_only_slow(const struct core_install *in, uint64_t now)
{
    uint64_t asked_ns = health_row_of(&in->c->health, in->source)->contact.asked_ns;
    return asked_ns > in->came_ns && now - in->came_ns < SLOW_SOURCE_NS;
}

/* A leader that has lost the source may need this member for its quorum. */
static bool is_source_gone(const struct core_install *in, uint64_t now)
{
    uint64_t asked_ns = health_row_of(&in->c->health, in->source)->contact.asked_ns;
    uint64_t heard_ns = cb_max(in->came_ns, asked_ns);
    return in->source != replica_leader(in->c->replica) && now - heard_ns >= SLOW_SOURCE_NS;
}

/* The question or its answer was lost. While the cluster has its leader the copy is worth a wait;
 * without, this member is needed, as soon as it can have the state. */
static void ask_again(struct core_install *in)
{
    struct core *c = in->c;
    uint64_t now = cb_clock_monotonic_ns(c->env.clock);
    bool is_kept = in->copy != 0 && now - in->came_ns <= RESUME_NS && !is_source_gone(in, now);
    in->silent++;
    if (is_kept && (replica_hears_leader(c->replica) || is_source_only_slow(in, now))) {
        wait_for(in, RETRY_NS);
    } else {
        fail(in, "it does not reply", RETRY_NS);
    }
}

static void refused(struct core_install *in, const struct core_state_part *p)
{
    static const char *const words[] = {
        [CORE_STATE_PART] = "the reply does not match the request",
        [CORE_STATE_BEHIND] = "its own state is too old",
        [CORE_STATE_UNKNOWN] = "it has no such copy",
        [CORE_STATE_FAILED] = "it cannot read its own state",
    };
    if (p->result == CORE_STATE_BEHIND) {
        note_behind(in);
    }
    fail(in, words[p->result], RETRY_NS);
}

void core_state_came(struct core *c, const struct core_state_part *p)
{
    struct core_install *in = c->install;
    CB_ASSERT(in != NULL && in->is_asking);
    in->is_asking = false;
    if (in->is_anew || c->is_stopped) {
        return; /* it is not wanted any more */
    }
    if (p == NULL) {
        ask_again(in);
    } else if (p->result == CORE_STATE_PART && is_expected(in, p)) {
        take(in, p);
    } else {
        refused(in, p);
    }
}

/* ---- from begin to end ---- */

static bool has_jobs(const struct jsm *machine)
{
    struct jsm_view v;
    jsm_read_stats(machine, &v);
    return v.ready + v.reserved + v.delayed + v.buried > 0;
}

void core_install_start(struct core *c, struct replica_mark mark, uint64_t at_least)
{
    CB_ASSERT(c->install == NULL);
    struct core_install *in = cb_calloc(1, sizeof(*in));
    in->c = c;
    in->mark = mark;
    in->at_least = at_least;
    bool may_have_forked = replica_may_have_forked(c->replica);
    in->keeps_old = may_have_forked && has_jobs(c->machine);
    cb_buf_init(&in->next);
    cb_buf_init(&in->fed);
    c->install = in;
    if (c->flushes.applied.index >= at_least && !may_have_forked) {
        in->is_own = true;
        core_install_turn(c);
        return;
    }
    begin_anew(in);
}

/* A leader applies what the others have on disk before its own log has it; after a crash its state
 * can be ahead of the log, and of the snapshot that its log needs. To take that would be to go
 * back. */
void core_install_turn(struct core *c)
{
    struct core_install *in = c->install;
    const struct core_flushes *s = &c->flushes;
    if (in == NULL || !in->is_own || in->is_told) {
        return;
    }
    if (s->durable.index < s->applied.index) {
        core_flush_want(c, s->applied.index);
        return;
    }
    in->is_told = true;
    cb_log(CB_LOG_INFO, "install.own", "index=%" PRIu64, s->applied.index);
    replica_install_done(c->replica, core_stored_applied(c));
}

static void swap(struct core *c, struct core_install *in)
{
    struct store_error err;
    if (store_swap(c->store, &err) != STORE_OK) {
        core_die(c, "%s", err.text); /* the next start goes on with the swap */
    }
    struct jsm *summary = c->machine;
    c->machine = in->machine;
    proposer_set_machine(c->proposer, c->machine);
    jsm_destroy(summary);
    core_flush_swapped(c);
    core_level_follow(c);
    cb_log(CB_LOG_INFO, "install.done", "index=%" PRIu64, c->flushes.durable.index);
    if (c->watch != NULL) {
        c->watch(c->watch_data, NULL, c->machine);
    }
}

static void free_install(struct core_install *in)
{
    cb_buf_fini(&in->next);
    cb_buf_fini(&in->fed);
    cb_free(in);
}

void core_install_finish(struct core *c, struct replica_mark mark)
{
    struct core_install *in = c->install;
    CB_ASSERT(in != NULL && in->mark.index == mark.index);
    c->install = NULL;
    if (!in->is_own) {
        swap(c, in);
    }
    free_install(in);
}

bool core_machine_is_summary(const struct core *c)
{
    return c->install != NULL && (c->install->is_loading || c->install->machine != NULL);
}

bool core_install_is_busy(const struct core *c)
{
    return c->install != NULL && (c->install->is_feeding || c->install->is_loading);
}

bool core_install_waits_for_room(const struct core *c)
{
    return c->install != NULL && c->install->waits_for_room;
}

void core_install_drop_all(struct core *c)
{
    if (c->install != NULL) {
        jsm_destroy(c->install->old_machine);
        jsm_destroy(c->install->machine);
        free_install(c->install);
    }
}
