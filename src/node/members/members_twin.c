/* Two processes under one id: a data directory that was copied, a machine that was cloned. Both
 * would vote, and take each other's connections away, again and again. So before it takes part a
 * member asks the others whether anybody speaks there under its id. After a mere restart nobody
 * does: the connections of the old process ended with it. What a host that died has left behind is
 * gone after CB_LINK_SILENCE_MS.
 *
 * Which of the two is the member? The one that the others reach at its address. Two that started at
 * once are told apart by that: the other one hears of no leader (members_orphan.c). */
#include "node/members/members_internal.h"

#include <inttypes.h>

#include "common/sys/cb_log.h"

/* A host that does not answer is not waited for. */
#define PATIENCE_NS (200 * CB_NS_PER_MS)
/* A connection without a sign of life does not last so long. */
#define CERTAIN_NS ((CB_LINK_SILENCE_MS + 2000) * CB_NS_PER_MS)

void members_twin_die(const struct identity *me, const char *other)
{
    identity_die(me,
                 "%s is a copy: another process is member %s (id %" PRIu64
                 ") of this cluster, and runs at %s; this one is at %s. If this is the real "
                 "member, stop the other process first. To make this a separate node, keep this "
                 "directory, and start the node with an empty one and another --name",
                 me->config.data_dir, me->config.name, me->id, other, me->config.listen);
}

/* ---- this node starts ---- */

static void
wait_for_silence(struct members_twin *t, const struct members_view *v, const struct peer *p)
{
    const struct wire_identify_reply *who = &p->said.who;
    if (who->other_was_reached || (t->spoken_ns != 0 && p->asked_ns > t->spoken_ns + CERTAIN_NS)) {
        members_twin_die(v->me, who->other);
    }
    if (t->spoken_ns == 0) {
        t->spoken_ns = members_now(v);
        cb_log(CB_LOG_WARN, "node.twin",
               "other=%s effect=\"this node waits until no other process uses its id\"",
               who->other);
    }
}

bool members_twin_is_alone(struct members_twin *t, const struct members_view *v)
{
    const struct roster *roster = &v->me->roster;
    bool is_patient = members_now(v) - t->begun_ns < PATIENCE_NS;
    bool is_alone = true;
    for (const struct roster_member *m = roster->members; m < roster->members + roster->n; m++) {
        const struct peer *p = peers_get(v->peers, m->grpc);
        if (m->id != v->me->id && p == NULL && is_patient) {
            is_alone = false;
        } else if (members_answered(v->me, p, m->id) && p->said.who.other[0] != '\0') {
            is_alone = false;
            wait_for_silence(t, v, p);
        }
    }
    return is_alone;
}

/* ---- another member asks ---- */

/* A member that was restarted is not what its address last said either. So only an answer counts
 * that was asked for when the asker was there already. */
bool members_twin_is_copy(struct members_twin *t,
                          const struct members_view *v,
                          const struct wire_identify_request *asker)
{
    const struct peer *p = peers_get(v->peers, roster_grpc_of(&v->me->roster, asker->id));
    if (!members_answered(v->me, p, asker->id) || p->said.who.incarnation == asker->incarnation) {
        return false;
    }
    for (size_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        if (t->suspects[i].incarnation == asker->incarnation) {
            return p->asked_ns > t->suspects[i].since_ns;
        }
    }
    t->suspects[t->oldest_suspect] = (struct members_suspect){asker->incarnation, members_now(v)};
    t->oldest_suspect = (t->oldest_suspect + 1) % CB_CLUSTER_NODES_MAX;
    peers_hurry(v->peers);
    return false;
}
