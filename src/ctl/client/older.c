#include "ctl/client/older.h"

#include <inttypes.h>
#include <string.h>
#include <uv.h>

#include "common/sys/cb_clock.h"

/* A member that keeps up may be this many entries behind between two heartbeats. */
#define BEHIND_MAX 1024
/* Programs that support this feature level rank their successors. */
#define RANKING_LEVEL 6
/* A slot can be taken in its first SLOT_OPEN_MS, and used until SLOT_VALID_MS. The rest is for the
 * member to go down before the next slot begins. */
#define SLOT_MS 7000
#define SLOT_OPEN_MS 2000
#define SLOT_VALID_MS 4000

static const char *trouble_of(const struct ctl_member *m, const struct ctl_member *leader)
{
    if (!m->alive) {
        return "it does not reply: it is down or unreachable";
    }
    if (m->not_ready[0] != '\0') {
        return m->not_ready;
    }
    if (m->waits[0] != '\0') {
        return "it is waiting for free disk space";
    }
    if (m != leader && (m->leader != leader->id || m->term != leader->term)) {
        return "it does not follow the leader";
    }
    if (m->commit + BEHIND_MAX < leader->commit) {
        return "it is far behind the leader";
    }
    return m->free_known && m->free < leader->reserve ? "it has too little free disk space for puts"
                                                      : "";
}

void ctl_older_evaluate(struct ctl_status *s)
{
    for (struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        const char *trouble = m->voter ? trouble_of(m, ctl_status_leader(s)) : "";
        memcpy(m->trouble, trouble, strlen(trouble) + 1);
    }
    int margin = ctl_status_margin(s);
    s->survives = margin > 0 ? (unsigned)margin : 0;
}

const char *ctl_older_problem(const struct ctl_member *leader)
{
    return leader->puts_refused ? "too few members have enough free disk space" : "";
}

bool ctl_older_check_quorum(const struct ctl_status *s, const char *name, struct cb_buf *error)
{
    if (ctl_status_leader(s)->level_max >= CTL_MAINTENANCE_LEVEL) {
        return true;
    }
    unsigned voters = 0;
    unsigned down = 0;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        bool stays = m->voter && strcmp(m->name, name) != 0;
        voters += stays;
        down += stays && !m->alive && m->trouble[0] != '\0';
    }
    if (down == 0 || voters - down > voters / 2) {
        return true;
    }
    return CB_FAIL(
        error,
        "without %s the cluster would lose quorum: first restart or remove a member that is down",
        name);
}

bool ctl_older_take_slot(struct ctl_maintenance *m, const struct ctl_status *s, struct cb_buf *why)
{
    uint64_t members = 0;
    uint64_t rank = 0;
    for (const struct ctl_member *o = s->members; o < s->members + s->n; o++) {
        members += o->is_member;
        rank += o->is_member && o->id < m->member;
    }
    if (m->slots_ns == 0) {
        fprintf(stderr,
                "warning: there is no maintenance lease until all members are upgraded (feature "
                "level %d). Members take turns by the clock instead, which protects only against "
                "stops that take under %d s. Work on one member at a time.\n",
                CTL_MAINTENANCE_LEVEL, (SLOT_MS - SLOT_VALID_MS) / 1000);
    }
    uint64_t round_ms = members * SLOT_MS;
    uint64_t now_ms =
        cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS +
        (ctl_status_leader(s)->clock_known ? (uint64_t)ctl_status_leader(s)->clock_ms : 0);
    /* Fewer than three members lose quorum with the first stop, so turns protect nothing. */
    uint64_t into_ms = members < 3 ? 0 : (now_ms + round_ms - rank * SLOT_MS) % round_ms;
    m->slots_ns = round_ms * CB_NS_PER_MS;
    if (into_ms >= SLOT_OPEN_MS) {
        return CB_FAIL(why, "this member's turn begins within %" PRIu64 " s", round_ms / 1000);
    }
    m->valid_ns = uv_hrtime() + (SLOT_VALID_MS - into_ms) * CB_NS_PER_MS;
    return true;
}

struct wire_change_request ctl_older_name_successor(const struct ctl_status *s,
                                                    struct wire_change_request q)
{
    const struct ctl_member *leader = ctl_status_leader(s);
    bool is_blind = q.op == WIRE_CHANGE_TRANSFER && leader->level_max < RANKING_LEVEL;
    for (const struct ctl_member *m = s->members; m < s->members + s->n; m++) {
        if (is_blind && q.name[0] == '\0' && m != leader && m->voter &&
            ctl_status_doubt(s, m) == NULL) {
            memcpy(q.name, m->name, sizeof(q.name));
        }
    }
    return q;
}
