/* Gathers for node/judge what Raft knows of each member and what it answered last. */
#include "node/members/members_internal.h"

#include <stdio.h>

#include "common/sys/cb_log.h"
#include "node/judge/judge.h"

/* So long a verdict must hold before the log is told of it: a restart is over in less. */
#define SURE_NS (5 * CB_NS_PER_S)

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

static void take_answer(struct judge_member *m, const struct members_view *v, uint64_t id)
{
    const struct peer *p = peers_get(v->peers, m->grpc);
    if (p == NULL) {
        m->word = JUDGE_WORD_UNKNOWN;
    } else if (p->missed > 0) {
        m->word = JUDGE_WORD_NONE;
        m->missed = p->missed;
    } else if (members_answered(v->me, p, id) && p->said.who.state != WIRE_IDENTIFY_EMPTY) {
        m->word = JUDGE_WORD_ITS;
        m->free_known = p->said.who.free_known;
        m->free = p->said.who.free;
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
        m.free = core_free_space(v->core);
        m.free_known = m.free != CORE_SPACE_UNKNOWN;
    } else {
        take_answer(&m, v, member->id);
    }
    return m;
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
        facts[i].election_ms = w->election_ms;
        cb_buf_clear(&text);
        judge_say(&facts[i], judge_member(&facts[i]), &text);
        cb_buf_append(&text, "", 1);
        (void)snprintf(out->trouble[i], sizeof(out->trouble[i]), "%s",
                       (const char *)cb_buf_span(&text).ptr); /* cut if it is long */
    }
    cb_buf_fini(&text);
    out->survives = judge_survives(facts, roster->n);
}

static void tell(const char *name, const char *trouble)
{
    if (trouble[0] != '\0') {
        cb_log(CB_LOG_WARN, "member.useless", "name=%s why=\"%s\"", name, trouble);
    } else {
        cb_log(CB_LOG_INFO, "member.counts", "name=%s", name);
    }
}

void members_watch_round(struct members_watch *w, const struct members_view *v)
{
    struct members_health health;
    uint64_t now = members_now(v);
    if (!members_serves(v)) {
        memset(w->told, 0, sizeof(w->told));
        return;
    }
    members_watch_judge(w, v, &health);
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
