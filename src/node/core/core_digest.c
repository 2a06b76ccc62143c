/* Nodes check each other (design D8): each asks the others from time to time for the digests of
 * their last checkpoints. A digest is a chain over all entries, results and records, so that two
 * nodes which are equal at one checkpoint were equal at all before, and two which differ will never
 * be equal again. One that differs from a majority has a wrong state: memory or disk that changed a
 * bit, or a program of another version. It stops; where no majority agrees, all stop. */
#include <inttypes.h>
#include <stdio.h>

#include "common/sys/cb_log.h"
#include "node/core/core_internal.h"

/* An older report may come from a process whose disk has been replaced since. */
#define REPORT_NS (3 * CB_NS_PER_S)

/* ---- this node's own ---- */

static struct core_checkpoint newest(const struct core *c)
{
    return (struct core_checkpoint){jsm_index(c->machine), jsm_log_digest(c->machine)};
}

void core_digest_note(struct core *c)
{
    struct core_digests *d = &c->digests;
    uint64_t digest;
    d->recent[jsm_index(c->machine) % CORE_DIGESTS_RECENT] = newest(c);
    if (jsm_checkpoint(c->machine, &digest)) {
        d->counters.checkpoint = jsm_index(c->machine);
        d->kept[d->n++ % CB_DIGESTS_KEPT] = (struct core_checkpoint){jsm_index(c->machine), digest};
    }
}

void core_digest_swapped(struct core *c)
{
    c->digests.n = 0; /* those were of the old state */
    memset(c->digests.recent, 0, sizeof(c->digests.recent));
    c->digests.recent[jsm_index(c->machine) % CORE_DIGESTS_RECENT] = newest(c);
}

void core_digest_tell(const struct core *c, struct core_word *out)
{
    const struct core_digests *d = &c->digests;
    uint32_t n = (uint32_t)cb_min(d->n, CB_DIGESTS_TOLD - 1);
    for (uint32_t i = 0; i < n; i++) {
        out->checkpoints[i] = d->kept[(d->n - n + i) % CB_DIGESTS_KEPT];
    }
    /* A quiet cluster can take days to reach the next checkpoint. */
    if (newest(c).index > (n > 0 ? out->checkpoints[n - 1].index : 0)) {
        out->checkpoints[n++] = newest(c);
    }
    out->n_checkpoints = n;
}

/* NULL: it is not known any more, or not yet. Indexes rise. */
static const struct core_checkpoint *find(const struct core_digests *d, uint64_t index)
{
    uint64_t low = d->n > CB_DIGESTS_KEPT ? d->n - CB_DIGESTS_KEPT : 0;
    uint64_t high = d->n;
    if (index != 0 && d->recent[index % CORE_DIGESTS_RECENT].index == index) {
        return &d->recent[index % CORE_DIGESTS_RECENT];
    }
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        const struct core_checkpoint *p = &d->kept[middle % CB_DIGESTS_KEPT];
        if (p->index == index) {
            return p;
        }
        if (p->index < index) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

/* ---- the others' ---- */

static struct core_digests_of *slot_of(struct core *c, uint64_t id)
{
    struct core_digests *d = &c->digests;
    struct core_digests_of *spare = NULL;
    for (size_t i = 0; i < CB_CLUSTER_NODES_MAX; i++) {
        if (d->others[i].id == id) {
            return &d->others[i];
        }
        bool is_left = !replica_is_member(c->replica, d->others[i].id);
        spare = is_left ? &d->others[i] : spare;
    }
    if (spare != NULL) {
        *spare = (struct core_digests_of){.id = id};
    }
    return spare;
}

/* The newest checkpoint of the other that this node has too; NULL: none. */
static const struct core_checkpoint *
common(const struct core *c, const struct core_digests_of *o, uint64_t *own)
{
    for (uint32_t i = o->n; i-- > 0;) {
        const struct core_checkpoint *p = find(&c->digests, o->told[i].index);
        if (p != NULL) {
            *own = p->digest;
            return &o->told[i];
        }
    }
    return NULL;
}

enum likeness { UNKNOWN, SAME, DIFFERENT };

static enum likeness likeness_of(const struct core *c, const struct core_digests_of *o)
{
    uint64_t own;
    const struct core_checkpoint *p = common(c, o, &own);
    /* Different logs explain different states, and the replica decides which member must stop. */
    enum replica_agreement logs = replica_agreement_with(c->replica, o->id);
    if (p == NULL || logs == REPLICA_DIFFERS || logs == REPLICA_PENDING ||
        core_now(c) - o->heard_ns > REPORT_NS) {
        return UNKNOWN;
    }
    return p->digest == own ? SAME : DIFFERENT;
}

static bool agree(const struct core_digests_of *a, const struct core_digests_of *b)
{
    for (uint32_t i = a->n; i-- > 0;) {
        for (uint32_t k = b->n; k-- > 0;) {
            if (a->told[i].index == b->told[k].index) {
                return a->told[i].digest == b->told[k].digest;
            }
        }
    }
    return false;
}

/* ---- the verdict ---- */

struct count {
    const struct core_digests_of *differ[CB_CLUSTER_NODES_MAX];
    size_t n_differ;
    size_t voters, same, unknown; /* this node is one of the first two, if it votes */
};

static void count_voters(struct core *c, struct count *n)
{
    struct replica_member members[CB_CLUSTER_NODES_MAX];
    size_t n_members = replica_members(c->replica, members);
    for (size_t i = 0; i < n_members; i++) {
        if (members[i].role != REPLICA_VOTER) {
            continue;
        }
        n->voters++;
        if (members[i].id == c->config.self) {
            n->same++;
            continue;
        }
        const struct core_digests_of *o = slot_of(c, members[i].id);
        enum likeness likeness = o != NULL ? likeness_of(c, o) : UNKNOWN;
        n->same += likeness == SAME;
        n->unknown += likeness == UNKNOWN;
        if (likeness == DIFFERENT) {
            n->differ[n->n_differ++] = o;
        }
    }
}

/* As many voters are of one mind, which is not this node's. */
static size_t largest_other(const struct count *n)
{
    size_t largest = 0;
    for (size_t i = 0; i < n->n_differ; i++) {
        size_t size = 1;
        for (size_t k = 0; k < n->n_differ; k++) {
            size += k != i && agree(n->differ[i], n->differ[k]);
        }
        largest = size > largest ? size : largest;
    }
    return largest;
}

static void stop(struct core *c, const struct count *n, bool is_outvoted)
{
    char sentence[CORE_SENTENCE_MAX];
    uint64_t own = 0;
    const struct core_checkpoint *p = common(c, n->differ[0], &own);
    snprintf(sentence, sizeof sentence,
             "this node's state differs from the others': at log entry %" PRIu64
             " its digest is %016" PRIx64 ", that of member %" PRIu64 " is %016" PRIx64
             "; %s. The cause can be a reset to a snapshot with memory, faulty hardware or a bug "
             "in coolbeans",
             p->index, own, n->differ[0]->id, p->digest,
             is_outvoted ? "a majority agrees with that member" : "and no majority agrees");
    c->digests.is_told = true;
    c->env.differs(c->env.data, sentence);
}

static void judge(struct core *c)
{
    struct count n = {0};
    if (c->digests.is_told) {
        return;
    }
    count_voters(c, &n);
    if (n.n_differ == 0) {
        return;
    }
    cb_log(CB_LOG_ERROR, "digest.differs", "member=%" PRIu64 " same=%zu differ=%zu unknown=%zu",
           n.differ[0]->id, n.same, n.n_differ, n.unknown);
    if (n.same > n.voters / 2) {
        return; /* it will find itself alone */
    }
    if (largest_other(&n) > n.voters / 2) {
        stop(c, &n, true);
    } else if (n.unknown == 0) {
        stop(c, &n, false);
    }
}

void core_digest_heard(struct core *c, uint64_t id, const struct core_word *word)
{
    struct core_digests_of *o = replica_is_member(c->replica, id) ? slot_of(c, id) : NULL;
    if (o != NULL) {
        /* Its last report may have been ahead of this node, and can be compared by now. */
        if (o->incarnation == word->report.incarnation) {
            judge(c);
        }
        o->incarnation = word->report.incarnation;
        o->heard_ns = core_now(c);
        o->n = word->n_checkpoints;
        memcpy(o->told, word->checkpoints, o->n * sizeof(o->told[0]));
        enum likeness likeness = likeness_of(c, o);
        c->digests.counters.same += likeness == SAME;
        c->digests.counters.differ += likeness == DIFFERENT;
        if (likeness == DIFFERENT) {
            health_record_other_state(&c->health, id);
        }
        judge(c);
    }
}

void core_digest_outvoted(struct core *c, uint64_t by, uint64_t index)
{
    char sentence[CORE_SENTENCE_MAX];
    if (c->digests.is_told) {
        return;
    }
    if (replica_agreement_with(c->replica, by) == REPLICA_DIFFERS) {
        (void)snprintf(sentence, sizeof sentence,
                       "at log entry %" PRIu64
                       ", this node has another history than a majority of the members. Some disks "
                       "were reset to snapshots or copies",
                       index);
    } else {
        (void)snprintf(sentence, sizeof sentence,
                       "this node had acknowledged log entry %" PRIu64
                       " to the leader, but no longer has it: the data directory is an old copy",
                       index);
    }
    c->digests.is_told = true;
    c->env.differs(c->env.data, sentence);
}

const struct core_digest_counters *core_digest_counters_get(const struct core *c)
{
    return &c->digests.counters;
}
