#include "node/node_health.h"

#include "common/sys/cb_log.h"
#include "node/judge/judge.h"

/* So long the last answer counts: the core asks once a second. */
#define OLD_NS (10 * CB_NS_PER_S)
/* So many answers in a row, or missing ones, must mean the same before the log is told of it: a
 * restart is over in less. */
#define SURE 5

struct word {
    uint64_t id; /* of the member; 0: the slot is free */
    uint64_t heard_ns;
    unsigned missed;
    bool is_other;
    bool free_known;
    uint64_t free;
    bool is_told;       /* that it does not count */
    unsigned otherwise; /* answers in a row by which that has changed */
};

/* There is one node in a process. */
static struct {
    struct word words[CB_CLUSTER_NODES_MAX];
    struct cb_buf text[CB_CLUSTER_NODES_MAX];
} health;

/* ---- what members answer ---- */

static struct word *word_of(const struct node *n, uint64_t id)
{
    struct word *spare = NULL;
    for (size_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        struct word *w = &health.words[i];
        if (w->id == id) {
            return w;
        }
        spare = w->id == 0 || node_member(n, w->id) == NULL ? w : spare;
    }
    CB_ASSERT(spare != NULL); /* there are no more members than that */
    *spare = (struct word){.id = id};
    return spare;
}

/* NULL: it has left meanwhile. */
static struct word *word_now(const struct node *n, uint64_t id)
{
    struct word *w = node_member(n, id) != NULL ? word_of(n, id) : NULL;
    if (w != NULL) {
        w->heard_ns = cb_clock_monotonic_ns(n->clock);
    }
    return w;
}

void node_health_heard(const struct node *n, uint64_t id, const struct wire_identify_reply *reply)
{
    struct word *w = word_now(n, id);
    if (w != NULL) {
        w->missed = 0;
        w->is_other = reply->cluster != n->cluster || reply->id != id ||
                      reply->state != WIRE_IDENTIFY_BOOTSTRAPPED;
        w->free_known = reply->free_known;
        w->free = reply->free;
    }
}

void node_health_missed(const struct node *n, uint64_t id, bool is_refused)
{
    struct word *w = word_now(n, id);
    if (w != NULL) {
        w->is_other = is_refused;
        w->missed = is_refused ? 0 : w->missed + (w->missed < JUDGE_MISSED);
    }
}

/* ---- the facts ---- */

static void take_word(const struct node *n, struct judge_member *m, uint64_t id)
{
    const struct word *w = word_of(n, id);
    if (w->heard_ns == 0 || cb_clock_monotonic_ns(n->clock) - w->heard_ns > OLD_NS) {
        return;
    }
    m->missed = w->missed;
    m->word = w->missed > 0 ? JUDGE_WORD_NONE : w->is_other ? JUDGE_WORD_OTHER : JUDGE_WORD_ITS;
    m->free_known = m->word == JUDGE_WORD_ITS && w->free_known;
    m->free = w->free;
}

/* As core_space.c: a disk that was low has to gain a quarter more. */
static uint64_t reserve_of(const struct node *n)
{
    uint64_t reserve = n->options->reserve_space;
    return jsm_is_short_of_space(core_machine(n->core)) ? reserve + reserve / 4 : reserve;
}

static const struct replica_peer_status *peer_of(const struct replica_status *s, uint64_t id)
{
    for (size_t i = 0; i < s->peer_count; i++) {
        if (s->peers[i].id == id) {
            return &s->peers[i];
        }
    }
    return NULL;
}

static void take_raft(struct judge_member *m, const struct replica_status *s, uint64_t id)
{
    const struct replica_peer_status *p = peer_of(s, id);
    if (p == NULL) {
        return; /* and so it has no vote */
    }
    m->is_voter = p->role == REPLICA_VOTER;
    m->silent_ms = p->silent_ms;
    m->late_ms = p->late_ms;
    m->behind = s->commit_index > p->match_index ? s->commit_index - p->match_index : 0;
    m->is_fetching = p->is_fetching;
    m->is_log_full = p->is_log_full;
}

static struct judge_member
facts_of(struct node *n, const struct roster_member *member, const struct replica_status *s)
{
    struct judge_member m = {.name = member->name,
                             .grpc = member->grpc,
                             .raft = member->raft,
                             .is_self = member->id == n->id,
                             .election_ms = n->options->election_ms,
                             .reserve = reserve_of(n)};
    take_raft(&m, s, member->id);
    if (m.is_self) {
        m.free = node_space_free(n);
        m.free_known = m.free != CORE_SPACE_UNKNOWN;
    } else {
        take_word(n, &m, member->id);
    }
    return m;
}

/* ---- the verdicts ---- */

void node_health_fill(struct node *n, struct wire_status *out)
{
    struct replica_status s;
    struct judge_member facts[CB_CLUSTER_NODES_MAX];
    if (n->replica == NULL || !proposer_is_serving(core_proposer(n->core))) {
        return;
    }
    replica_status(n->replica, &s);
    CB_ASSERT(out->n_members == n->n_members);
    for (size_t i = 0; i < n->n_members; i++) {
        struct cb_buf *text = &health.text[i];
        facts[i] = facts_of(n, &n->members[i], &s);
        cb_buf_clear(text);
        judge_say(&facts[i], judge_member(&facts[i]), text);
        struct cb_span said = cb_buf_span(text);
        said.len = said.len < CB_WAITS_TEXT_MAX ? said.len : CB_WAITS_TEXT_MAX;
        out->members[i].trouble = said;
    }
    out->is_judged = true;
    out->survives = judge_survives(facts, n->n_members);
}

/* ---- told in the log ---- */

static void tell(const struct judge_member *facts, enum judge_verdict verdict)
{
    struct cb_buf why = CB_BUF_NULL;
    if (verdict == JUDGE_COUNTS) {
        cb_log(CB_LOG_INFO, "member.counts", "name=%s", facts->name);
        return;
    }
    judge_say(facts, verdict, &why);
    cb_log(CB_LOG_WARN, "member.useless", "name=%s why=\"%.*s\"", facts->name,
           (int)cb_buf_len(&why), (const char *)cb_buf_span(&why).ptr);
    cb_buf_fini(&why);
}

void node_health_tell(struct node *n, uint64_t id)
{
    struct replica_status s;
    const struct roster_member *member = node_member(n, id);
    if (member == NULL || !proposer_is_serving(core_proposer(n->core))) {
        return;
    }
    replica_status(n->replica, &s);
    struct judge_member facts = facts_of(n, member, &s);
    enum judge_verdict verdict = judge_member(&facts);
    struct word *w = word_of(n, id);
    w->otherwise = w->is_told == (verdict != JUDGE_COUNTS) ? 0 : w->otherwise + 1;
    if (w->otherwise == SURE) {
        w->otherwise = 0;
        w->is_told = !w->is_told;
        tell(&facts, verdict);
    }
}

/* ---- this node alone ---- */

/* As the leader would say it; NULL: it counts, as far as its role and its disk go. */
static const char *
own_verdict(struct node *n, const struct replica_status *s, char text[static CB_WAITS_TEXT_MAX])
{
    const struct roster_member *self = node_member(n, n->id);
    if (self == NULL || peer_of(s, n->id) == NULL) {
        return "it is no member yet, as far as its log goes";
    }
    struct judge_member facts = facts_of(n, self, s);
    enum judge_verdict verdict = judge_member(&facts);
    struct cb_buf said = CB_BUF_NULL;
    judge_say(&facts, verdict, &said);
    (void)snprintf(text, CB_WAITS_TEXT_MAX, "%.*s", (int)cb_buf_len(&said),
                   (const char *)cb_buf_span(&said).ptr); /* cut if it is long */
    cb_buf_fini(&said);
    return verdict != JUDGE_COUNTS ? text : NULL;
}

const char *node_health_trouble(struct node *n, char text[static CB_WAITS_TEXT_MAX])
{
    struct replica_status s;
    const char *waits = node_space_waits(n, text);
    if (waits[0] != '\0') {
        return waits;
    }
    if (n->core == NULL) {
        return "waiting for an answer at --join";
    }
    if (n->replica == NULL) {
        return n->join != NULL ? "waiting until it is added to the cluster"
                               : "waiting for the other members";
    }
    if (core_view(n->core)->leader_id == 0) {
        return "no leader is known";
    }
    replica_status(n->replica, &s);
    return s.installing ? "it was away for too long, and fetches the state"
                        : own_verdict(n, &s, text);
}
