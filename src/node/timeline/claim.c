#include "node/timeline/claim.h"

#include <string.h>

#include "common/base/cb_math.h"

enum flag {
    MEMBERS_ARE_COMMITTED = 1,
    IS_CONTRADICTED = 2,
    WANTS_REPLY = 4,
    HAS_SHRUNK = 8,
    HAS_STATE = 16,
};

/* A log is a prefix of the log of its newest term's leader. That leader had every entry that was
 * committed in its term or before (Leader Completeness; Raft paper, section 5.4.3). */
static bool lacks_committed(const struct claim *c, const struct claim *other, uint64_t index)
{
    return index <= other->committed &&
           (index <= c->committed || timeline_newest_term(&c->timeline) >= other->term);
}

static bool has_forgotten(const struct timeline *t, const struct timeline *other)
{
    return t->n == TIMELINE_TERMS_MAX && other->n > 0 &&
           timeline_newest_term(other) < t->terms[0].term;
}

/* Returns true if `c` has committed another entry in place of the list of `other`. */
static bool has_skipped_list(const struct claim *c, const struct claim *other)
{
    return other->members_are_committed && c->members_index < other->members_index &&
           other->members_index <= c->committed &&
           (c->n_voters != other->n_voters ||
            memcmp(c->voters, other->voters, c->n_voters * sizeof(c->voters[0])) != 0);
}

uint64_t claim_conflict(const struct claim *a, const struct claim *b)
{
    struct timeline_fork fork = timeline_compare(&a->timeline, &b->timeline);
    bool conflicts =
        fork.reuses_term || lacks_committed(a, b, fork.index) || lacks_committed(b, a, fork.index);
    if (fork.index != 0 && conflicts) {
        return fork.index;
    }
    /* The fork may be older than the timelines. A minority can only have continued for so long as
     * the majority of an earlier list, so the lists still show it. */
    if (has_forgotten(&a->timeline, &b->timeline) || has_forgotten(&b->timeline, &a->timeline)) {
        return has_skipped_list(a, b)   ? b->members_index
               : has_skipped_list(b, a) ? a->members_index
                                        : 0;
    }
    return 0;
}

bool claim_excludes(const struct claim *c, struct timeline_entry state, uint64_t current_term)
{
    const struct timeline *t = &c->timeline;
    uint64_t newest = timeline_newest_term(t);
    uint64_t found = state.index > t->last_index ? newest : timeline_term_at(t, state.index);
    bool is_committed = state.index <= c->committed;
    if (state.checksum != 0 && c->sample.index == state.index &&
        (is_committed || found == state.term)) {
        return c->sample.checksum != state.checksum;
    }
    /* Only the current leader is sure to have the entry. An earlier one may have put another at
     * that index, which Raft will replace (Raft paper, figure 8). */
    bool is_final = is_committed || newest >= cb_max(state.term, cb_max(c->term, current_term));
    return is_final && found != 0 && found != state.term;
}

static bool is_voter(const struct claim *list, uint64_t id)
{
    for (uint32_t i = 0; i < list->n_voters; i++) {
        if (list->voters[i] == id) {
            return true;
        }
    }
    return false;
}

static bool has_more_voters(const struct claim *other, const struct claim *own)
{
    uint32_t shared = 0;
    for (uint32_t i = 0; i < own->n_voters; i++) {
        shared += is_voter(other, own->voters[i]);
    }
    return shared == own->n_voters && other->n_voters > shared;
}

/* Indexes after a fork belong to different histories and cannot be compared. If both lists are from
 * there, one is newer only if it has grown further. That is unknown if `own` has shrunk:
 * the additional voters may be the removed ones. */
static bool has_newer_list(const struct claim *other, const struct claim *own)
{
    uint64_t fork = timeline_compare(&own->timeline, &other->timeline).index;
    if (!other->members_are_committed) {
        return false;
    }
    if (own->has_shrunk &&
        (fork != 0 ? own->members_index >= fork : has_skipped_list(own, other))) {
        return false;
    }
    if (fork == 0 || own->members_index < fork) {
        return other->members_index > own->members_index;
    }
    return other->members_index >= fork && has_more_voters(other, own);
}

/* Returns true if a majority of `list` contradicts the judged claim and agrees with `rival`. */
static bool has_majority(const struct claim *rival,
                         const struct claim *list,
                         const struct claim_from *others,
                         size_t n)
{
    uint32_t votes = 0;
    for (const struct claim_from *o = others; o < others + n; o++) {
        votes += is_voter(list, o->id) && o->conflict != 0 && claim_conflict(rival, o->claim) == 0;
    }
    return votes > list->n_voters / 2;
}

struct claim_verdict claim_judge(const struct claim *own, const struct claim_from *others, size_t n)
{
    struct claim_verdict verdict = {CLAIM_UNDISPUTED, 0, 0};
    const struct claim *newest = own;
    for (const struct claim_from *o = others; o < others + n; o++) {
        if (has_newer_list(o->claim, newest)) {
            newest = o->claim;
        }
    }
    for (const struct claim_from *o = others; o < others + n; o++) {
        if (o->conflict == 0) {
            continue;
        }
        enum claim_standing standing = has_majority(o->claim, newest, others, n) ? CLAIM_OUTVOTED
                                       : has_newer_list(o->claim, own)           ? CLAIM_OUTDATED
                                                                                 : CLAIM_DISPUTED;
        if (standing > verdict.standing) {
            verdict = (struct claim_verdict){standing, o->id, o->conflict};
        }
    }
    return verdict;
}

void claim_encode(const struct claim *c, struct cb_buf *out)
{
    timeline_encode(&c->timeline, out);
    cb_put_varint(out, c->term);
    cb_put_varint(out, c->committed);
    cb_put_varint(out, c->members_index);
    cb_put_varint(out, c->n_voters);
    for (uint32_t i = 0; i < c->n_voters; i++) {
        cb_put_varint(out, c->voters[i]);
    }
    cb_put_varint(out, (c->members_are_committed ? MEMBERS_ARE_COMMITTED : 0) |
                           (c->is_contradicted ? IS_CONTRADICTED : 0) |
                           (c->wants_reply ? WANTS_REPLY : 0) | (c->has_shrunk ? HAS_SHRUNK : 0) |
                           (c->state.index != 0 ? HAS_STATE : 0));
    cb_put_varint(out, c->sample.index);
    cb_put_u32(out, c->sample.checksum);
    if (c->state.index != 0) {
        cb_put_varint(out, c->state.index);
        cb_put_varint(out, c->state.term);
    }
}

/* Unknown flags and further bytes are ignored, so that a later release can add to a claim. */
bool claim_decode(struct claim *c, struct cb_span bytes)
{
    struct cb_reader in;
    cb_reader_init(&in, bytes);
    timeline_decode(&c->timeline, &in);
    c->term = cb_get_varint(&in);
    c->committed = cb_get_varint_max(&in, c->timeline.last_index);
    c->members_index = cb_get_varint(&in);
    c->n_voters = (uint32_t)cb_get_varint_max(&in, CB_CLUSTER_NODES_MAX);
    for (uint32_t i = 0; i < c->n_voters; i++) {
        c->voters[i] = cb_get_varint(&in);
    }
    uint64_t flags = cb_get_varint(&in);
    c->members_are_committed = (flags & MEMBERS_ARE_COMMITTED) != 0;
    c->is_contradicted = (flags & IS_CONTRADICTED) != 0;
    c->wants_reply = (flags & WANTS_REPLY) != 0;
    c->has_shrunk = (flags & HAS_SHRUNK) != 0;
    c->sample.index = cb_get_varint_max(&in, c->timeline.last_index);
    c->sample.checksum = cb_get_u32(&in);
    c->state = (struct timeline_entry){0};
    if ((flags & HAS_STATE) != 0) {
        c->state.index = cb_get_varint(&in);
        c->state.term = cb_get_varint(&in);
    }
    return !in.failed;
}
