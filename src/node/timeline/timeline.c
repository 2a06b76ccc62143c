#include "node/timeline/timeline.h"

#include <string.h>

#include "common/base/cb_math.h"

#define FORMAT 1
#define NUMBER_MAX ((uint64_t)INT64_MAX)

/* ---- recording ---- */

void timeline_reset(struct timeline *t, uint64_t index, uint64_t term)
{
    t->n = 0;
    t->last_index = index;
    t->last_term = term;
}

uint64_t timeline_newest_term(const struct timeline *t)
{
    return t->n > 0 ? t->terms[t->n - 1].term : 0;
}

static void begin_term(struct timeline *t, uint64_t term)
{
    /* An earlier term that this member led may have ended without an entry. */
    timeline_truncate(t, t->last_index, t->last_term);
    if (term == t->last_term || (t->last_term == 0 && t->last_index > 0)) {
        return; /* it began earlier, or may have */
    }
    if (t->n == TIMELINE_TERMS_MAX) {
        memmove(t->terms, t->terms + 1, --t->n * sizeof(t->terms[0]));
    }
    t->terms[t->n++] = (struct timeline_term){.term = term, .first = t->last_index + 1};
}

void timeline_lead(struct timeline *t, uint64_t term)
{
    if (term != timeline_newest_term(t)) {
        begin_term(t, term);
    }
}

void timeline_append(struct timeline *t, uint64_t term, const uint32_t *checksum)
{
    timeline_lead(t, term);
    t->last_index++;
    t->last_term = term;
    if (t->n > 0 && checksum != NULL && t->terms[t->n - 1].command == 0) {
        t->terms[t->n - 1].command = t->last_index;
        t->terms[t->n - 1].checksum = *checksum;
    }
}

void timeline_truncate(struct timeline *t, uint64_t index, uint64_t term)
{
    while (t->n > 0 && t->terms[t->n - 1].first > index) {
        t->n--;
    }
    if (t->n > 0 && t->terms[t->n - 1].command > index) {
        t->terms[t->n - 1].command = 0;
        t->terms[t->n - 1].checksum = 0;
    }
    t->last_index = index;
    t->last_term = t->n > 0 ? timeline_newest_term(t) : term;
}

/* Returns the position of the first term that is not below `term`, or t->n. */
static uint32_t position_of(const struct timeline *t, uint64_t term)
{
    uint32_t i = 0;
    while (i < t->n && t->terms[i].term < term) {
        i++;
    }
    return i;
}

static bool is_same(const struct timeline_term *a, const struct timeline_term *b)
{
    return a->term == b->term && a->first == b->first &&
           (a->command == 0 || b->command == 0 ||
            (a->command == b->command && a->checksum == b->checksum));
}

void timeline_inherit(struct timeline *t, const struct timeline *leader)
{
    uint32_t at = position_of(leader, t->n > 0 ? t->terms[0].term : t->last_term);
    if (at == leader->n) {
        return;
    }
    const struct timeline_term *shared = &leader->terms[at];
    if (t->n > 0 && is_same(shared, &t->terms[0])) {
        uint32_t added = (uint32_t)cb_min(at, TIMELINE_TERMS_MAX - t->n);
        memmove(t->terms + added, t->terms, t->n * sizeof(t->terms[0]));
        memcpy(t->terms, shared - added, added * sizeof(t->terms[0]));
        t->n += added;
    } else if (t->n == 0 && shared->term == t->last_term && shared->first <= t->last_index &&
               (shared->command != 0 || leader->last_index >= t->last_index)) {
        /* The last condition keeps a later command from being taken for the term's first. */
        t->n = at + 1;
        memcpy(t->terms, leader->terms, t->n * sizeof(t->terms[0]));
        timeline_truncate(t, t->last_index, t->last_term);
    }
}

/* ---- comparing ---- */

uint64_t timeline_term_at(const struct timeline *t, uint64_t index)
{
    uint32_t n = t->n;
    while (n > 0 && t->terms[n - 1].first > index) {
        n--;
    }
    return n > 0 && index <= t->last_index ? t->terms[n - 1].term : 0;
}

/* Returns `next->first` if `t` still has an earlier term at that index, otherwise 0. */
static uint64_t overlap(const struct timeline *t, const struct timeline_term *next)
{
    return cb_max(t->last_index, t->terms[t->n - 1].first) >= next->first ? next->first : 0;
}

static bool share_a_term(const struct timeline *a, uint32_t i, const struct timeline *b, uint32_t k)
{
    while (i < a->n && k < b->n && a->terms[i].term != b->terms[k].term) {
        if (a->terms[i].term < b->terms[k].term) {
            i++;
        } else {
            k++;
        }
    }
    return i < a->n && k < b->n;
}

struct timeline_fork timeline_compare(const struct timeline *a, const struct timeline *b)
{
    if (a->n == 0 || b->n == 0) {
        return (struct timeline_fork){0};
    }
    uint64_t from = cb_max(a->terms[0].term, b->terms[0].term);
    uint32_t i = position_of(a, from);
    uint32_t k = position_of(b, from);
    while (i < a->n && k < b->n && is_same(&a->terms[i], &b->terms[k])) {
        i++;
        k++;
    }
    if (i < a->n && k < b->n) {
        return (struct timeline_fork){cb_min(a->terms[i].first, b->terms[k].first),
                                      share_a_term(a, i, b, k)};
    }
    return (struct timeline_fork){.index = i < a->n   ? overlap(b, &a->terms[i])
                                           : k < b->n ? overlap(a, &b->terms[k])
                                                      : 0};
}

uint64_t timeline_last_shared(const struct timeline *a, const struct timeline *b)
{
    uint64_t fork = timeline_compare(a, b).index;
    uint64_t last = cb_min(a->last_index, b->last_index);
    return fork != 0 ? cb_min(last, fork - 1) : last;
}

/* ---- bytes ---- */

void timeline_encode(const struct timeline *t, struct cb_buf *out)
{
    cb_put_varint(out, FORMAT);
    cb_put_varint(out, t->last_index);
    cb_put_varint(out, t->last_term);
    cb_put_varint(out, t->n);
    for (const struct timeline_term *term = t->terms; term < t->terms + t->n; term++) {
        cb_put_varint(out, term->term);
        cb_put_varint(out, term->first);
        cb_put_varint(out, term->command);
        if (term->command != 0) {
            cb_put_u32(out, term->checksum);
        }
    }
}

void timeline_decode(struct timeline *t, struct cb_reader *in)
{
    struct timeline_term previous = {0};
    in->failed |= cb_get_varint(in) != FORMAT;
    t->last_index = cb_get_varint_max(in, NUMBER_MAX);
    t->last_term = cb_get_varint_max(in, NUMBER_MAX);
    t->n = (uint32_t)cb_get_varint_max(in, TIMELINE_TERMS_MAX);
    for (struct timeline_term *term = t->terms; term < t->terms + t->n; term++) {
        term->term = cb_get_varint_max(in, NUMBER_MAX);
        term->first = cb_get_varint_max(in, t->last_index + 1);
        term->command = cb_get_varint_max(in, t->last_index);
        term->checksum = term->command != 0 ? cb_get_u32(in) : 0;
        in->failed |= term->term <= previous.term ||
                      term->first <= cb_max(previous.first, previous.command) ||
                      (term->command != 0 && term->command < term->first);
        previous = *term;
    }
}
