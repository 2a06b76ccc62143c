/* Gathers for node/judge what Raft knows of each member and what it answered last. */
#include "node/members/members_internal.h"

#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_log.h"
#include "node/judge/judge.h"

/* So long a verdict must hold before the log is told of it: a restart is over in less. */
#define SURE_NS (5 * CB_NS_PER_S)
/* How long a follower polls a new leader quickly for its verdict. */
#define NEW_TERM_NS (2 * CB_NS_PER_S)
/* How long a follower may take to find a member that the leader has found. */
#define FIND_NS (5 * CB_NS_PER_S)
#define SLOW_DISK_MS 500

static uint64_t stalled_ms(uint64_t disk_delay_ms)
{
    return disk_delay_ms >= CORE_STALLED_MS ? disk_delay_ms : 0;
}

static const char *handshake_error(const struct peer *p)
{
    static const char prefix[] = "TLS handshake failed";
    return p->missed > 0 && strncmp(p->why, prefix, strlen(prefix)) == 0 ? p->why : NULL;
}

/* Moves the text to `out`, cut if it is too long. */
static void take_text(struct cb_buf *text, char out[static CB_WAITS_TEXT_MAX + 1])
{
    cb_buf_append(text, "", 1);
    (void)snprintf(out, CB_WAITS_TEXT_MAX + 1, "%s", (const char *)cb_buf_span(text).ptr);
    cb_buf_clear(text);
}

static void take_raft(struct judge_member *m, const struct replica_status *s, uint64_t id)
{
    for (const struct replica_peer_status *p = s->peers; p < s->peers + s->peer_count; p++) {
        if (p->id == id) {
            m->is_voter = p->role == REPLICA_VOTER;
            m->silent_ms = p->silent_ms;
            m->late_ms = p->late_ms;
            m->behind = s->commit_index > p->match_index ? s->commit_index - p->match_index : 0;
            m->is_fetching = p->is_fetching;
            m->is_log_full = p->is_log_full;
        }
    }
}

void members_watch_tell(const struct members_watch *w,
                        const struct members_view *v,
                        struct wire_exchange_reply *out)
{
    const struct roster *roster = &v->me->roster;
    out->is_certificate_expired = w->is_certificate_expired;
    for (const struct roster_member *m = roster->members; m < roster->members + roster->n; m++) {
        const struct peer *p = m->id != v->me->id ? peers_get(v->peers, m->grpc) : NULL;
        if (p != NULL && !members_answered(v->me, p, m->id) &&
            (p->missed == 0 || p->missed >= JUDGE_MISSED)) {
            out->unreached[out->n_unreached++] = m->id;
        }
    }
}

static void take_answer(struct judge_member *m, const struct members_view *v, uint64_t id)
{
    const struct peer *p = peers_get(v->peers, m->grpc);
    if (p == NULL) {
        m->word = JUDGE_WORD_UNKNOWN;
    } else if (p->missed > 0) {
        m->word = JUDGE_WORD_NONE;
        m->missed = p->missed;
        m->handshake_error = handshake_error(p);
    } else if (members_answered(v->me, p, id) && p->said.who.state != WIRE_IDENTIFY_EMPTY) {
        m->word = JUDGE_WORD_ITS;
        m->free_known = p->said.who.free_known;
        m->free = p->said.who.free;
        m->stalled_ms = stalled_ms(p->said.disk_delay_ms);
        m->is_certificate_expired = p->said.is_certificate_expired;
    } else {
        /* One that is about to take part in a new cluster names it in another field. */
        bool is_late = p->said.who.founding == v->me->cluster && p->said.who.id == id;
        m->word = is_late ? JUDGE_WORD_UNKNOWN : JUDGE_WORD_OTHER;
    }
}

static struct judge_member facts_of(const struct members_view *v,
                                    const struct roster_member *member,
                                    const struct replica_status *s)
{
    struct judge_member m = {.name = member->name,
                             .grpc = member->grpc,
                             .raft = member->raft,
                             .is_self = member->id == v->me->id,
                             .reserve = core_space_wanted(v->core)};
    take_raft(&m, s, member->id);
    if (m.is_self) {
        m.stalled_ms = stalled_ms(core_disk_delay_ms(v->core));
        m.free = core_free_space(v->core);
        m.free_known = m.free != CORE_SPACE_UNKNOWN;
    } else {
        take_answer(&m, v, member->id);
    }
    return m;
}

/* Returns the name of a voter that answers this node, but not the i-th member. */
static const char *
unreached_by(const struct members_view *v, const struct judge_member *facts, size_t i)
{
    const struct roster *roster = &v->me->roster;
    const struct peer *asker = peers_get(v->peers, facts[i].grpc);
    for (uint32_t k = 0; facts[i].word == JUDGE_WORD_ITS && k < asker->said.n_unreached; k++) {
        const struct roster_member *m = roster_find(roster, asker->said.unreached[k]);
        const struct judge_member *other = m != NULL ? &facts[m - roster->members] : NULL;
        if (other == NULL || !other->is_voter || other->word != JUDGE_WORD_ITS) {
            continue;
        }
        const struct peer *p = peers_get(v->peers, other->grpc);
        if (cb_excess(cb_min(asker->asked_ns, p->asked_ns), p->answers_since_ns) >= FIND_NS) {
            return other->name;
        }
    }
    return NULL;
}

static void say_problem(const struct members_view *v, struct cb_buf *out)
{
    const struct core_service s = core_service(v->core);
    const struct roster_member *small = roster_find(&v->me->roster, s.lacks_memory);
    const struct judge_service service = {.is_short = s.is_short,
                                          .lacks_memory = small != NULL ? small->name : NULL,
                                          .is_at_limits = s.is_at_limits,
                                          .delay_ms = s.delay_ms};
    judge_say_problem(&service, out);
}

void members_watch_judge(const struct members_watch *w,
                         const struct members_view *v,
                         struct members_health *out)
{
    const struct roster *roster = &v->me->roster;
    struct judge_member facts[CB_CLUSTER_NODES_MAX];
    struct replica_status s;
    struct cb_buf text = CB_BUF_NULL;
    replica_status(v->replica, &s);
    for (size_t i = 0; i < roster->n; i++) {
        facts[i] = facts_of(v, &roster->members[i], &s);
    }
    for (size_t i = 0; i < roster->n; i++) {
        facts[i].unreached_name = unreached_by(v, facts, i);
        facts[i].election_ms = w->election_ms;
        facts[i].is_certificate_expired |= facts[i].is_self && w->is_certificate_expired;
        enum judge_verdict verdict = judge_member(&facts[i]);
        out->is_ready[i] = judge_is_ready(verdict);
        judge_say(&facts[i], verdict, &text);
        take_text(&text, out->trouble[i]);
    }
    say_problem(v, &text);
    take_text(&text, out->problem);
    cb_buf_fini(&text);
    out->survives = judge_survives(facts, roster->n);
}

const char *members_watch_leaders_verdict(const struct members_view *v)
{
    const struct replica_view *view = core_view(v->core);
    const struct peer *p = peers_get(v->peers, roster_grpc_of(&v->me->roster, view->leader_id));
    const char *waiting = "waiting for the leader's health check";
    if (p == NULL) {
        return waiting;
    }
    if (p->missed >= JUDGE_MISSED) {
        return handshake_error(p) != NULL ? p->why : "the leader does not reply over gRPC";
    }
    if (p->said.who.id == view->leader_id && p->said.who.incarnation == 0) {
        return NULL; /* a 0.1.0 leader does not evaluate health */
    }
    if (p->said.who.id != view->leader_id || p->said.term != view->term || !p->said.is_serving) {
        return waiting;
    }
    return p->said.is_ready || p->said.trouble[0] == '\0' ? NULL : p->said.trouble;
}

void members_watch_turn(struct members_watch *w, const struct members_view *v)
{
    const struct replica_view *view = core_view(v->core);
    if (view->role != REPLICA_FOLLOWER || view->leader_id == 0) {
        return;
    }
    if (w->term != view->term) {
        w->term = view->term;
        w->term_ns = members_now(v);
    }
    if (members_now(v) - w->term_ns < NEW_TERM_NS && members_watch_leaders_verdict(v) != NULL) {
        peers_hurry(v->peers);
    }
}

static void tell(const char *name, const char *trouble)
{
    if (trouble[0] != '\0') {
        cb_log(CB_LOG_WARN, "member.useless", "name=%s why=\"%s\"", name, trouble);
    } else {
        cb_log(CB_LOG_INFO, "member.counts", "name=%s", name);
    }
}

/* Returns true if some followers answer this node, and none of those can reach it in turn. */
static bool is_unreachable(const struct members_view *v)
{
    const struct roster *roster = &v->me->roster;
    unsigned answering = 0;
    unsigned failing = 0;
    for (const struct roster_member *m = roster->members; m < roster->members + roster->n; m++) {
        const struct peer *p = peers_get(v->peers, m->grpc);
        if (m->id == v->me->id || !members_answered(v->me, p, m->id)) {
            continue;
        }
        answering++;
        for (uint32_t i = 0; i < p->said.n_unreached; i++) {
            failing += p->said.unreached[i] == v->me->id;
        }
    }
    return answering > 0 && failing >= answering;
}

/* A member with a slow disk would hand leadership back, and one of release 0.2.0 does not report
 * that its certificate has expired too. */
static bool may_succeed(const struct members_view *v, const struct roster_member *m)
{
    const struct peer *p = peers_get(v->peers, m->grpc);
    return m->id != v->me->id && members_answered(v->me, p, m->id) &&
           p->said.disk_delay_ms < SLOW_DISK_MS && p->said.who.level_max >= JSM_LEVEL_OPERATOR;
}

/* Raft's own connections can work while no proxy can connect, so no election would follow. */
static void step_aside_if_unreachable(struct members_watch *w,
                                      const struct members_view *v,
                                      const struct members_health *health)
{
    const struct roster *roster = &v->me->roster;
    if (!w->is_certificate_expired && !is_unreachable(v)) {
        w->reachable_ns = members_now(v);
    }
    for (size_t i = 0; i < roster->n && members_now(v) - w->reachable_ns >= SURE_NS; i++) {
        const struct roster_member *m = &roster->members[i];
        if (health->is_ready[i] && may_succeed(v, m)) {
            cb_log(CB_LOG_WARN, "leadership.unreachable", "successor=%s why=\"%s\"", m->name,
                   w->is_certificate_expired ? "this node's certificate has expired"
                                             : "no follower reaches this node's gRPC port");
            core_hand_over(v->core, m->id);
            w->reachable_ns = members_now(v); /* a failed attempt is repeated after the same time */
        }
    }
}

void members_watch_round(struct members_watch *w, const struct members_view *v)
{
    struct members_health health;
    uint64_t now = members_now(v);
    if (!members_serves(v)) {
        memset(w->told, 0, sizeof(w->told));
        w->reachable_ns = now;
        return;
    }
    members_watch_judge(w, v, &health);
    step_aside_if_unreachable(w, v, &health);
    for (size_t i = 0; i < v->me->roster.n; i++) {
        const struct roster_member *m = &v->me->roster.members[i];
        struct members_told *told = &w->told[i];
        bool is_useless = health.trouble[i][0] != '\0';
        if (told->id != m->id) {
            *told = (struct members_told){.id = m->id, .agreed_ns = now};
        } else if (told->is_useless == is_useless) {
            told->agreed_ns = now;
        } else if (now - told->agreed_ns >= SURE_NS) {
            *told = (struct members_told){m->id, is_useless, now};
            tell(m->name, health.trouble[i]);
        }
    }
}
