#include "node/jsm/features/policy.h"

#include "node/jsm/jsm_seed.h"
#include "node/jsm/seam/seam.h"

/* Every record of counts has this many. Later ones are left out while they are 0. */
#define FIRST_ACTIONS (CB_ACTION_THROTTLED + 1)

void jsm_policies_init(struct jsm *m)
{
    m->policies = cb_account_calloc(&m->memory.jobs, sizeof(*m->policies));
    jsm_stored_init(&m->policies->stored, JSM_RECORD_POLICIES);
}

static void free_set(struct jsm *m)
{
    struct jsm_policies *p = m->policies;
    cb_account_free(&m->memory.jobs, p->counts, (p->set.n + 1) * sizeof(*p->counts));
    cb_policies_fini(&p->set);
}

void jsm_policies_fini(struct jsm *m)
{
    free_set(m);
    cb_account_free(&m->memory.jobs, m->policies, sizeof(*m->policies));
}

const struct cb_policy *jsm_policy_for(const struct jsm *m, struct cb_span tube)
{
    return cb_policies_match(&m->policies->set, tube);
}

static struct jsm_policy_counts *create_counts(struct jsm *m, uint32_t n)
{
    struct jsm_policy_counts *counts =
        cb_account_calloc(&m->memory.jobs, (n + 1) * sizeof(*counts));
    for (uint32_t i = 0; i < n; i++) {
        jsm_stored_init(&counts[i].stored, JSM_RECORD_COUNTS);
        counts[i].index = i;
    }
    return counts;
}

/* Counts stay with their pattern, whose index may change. */
static struct jsm_policy_counts *carry_counts(struct jsm *m, const struct cb_policies *to)
{
    static const uint64_t zeros[CB_ACTION_END];
    struct jsm_policy_counts *counts = create_counts(m, to->n);
    for (uint32_t i = 0; i < m->policies->set.n; i++) {
        struct jsm_policy_counts *old = &m->policies->counts[i];
        const struct cb_policy *kept = cb_policies_find(to, m->policies->set.all[i].pattern);
        jsm_record_delete(m, &old->stored);
        if (kept != NULL && memcmp(old->n, zeros, sizeof(zeros)) != 0) {
            memcpy(counts[kept - to->all].n, old->n, sizeof(old->n));
            jsm_mark(m, &counts[kept - to->all].stored);
        }
    }
    return counts;
}

/* What becomes of the tubes that had one policy. */
struct successor {
    const struct cb_policy *policy;
    bool is_split; /* a new pattern matches some of them, so each needs a lookup */
};

static size_t index_of(const struct cb_policies *set, const struct cb_policy *p)
{
    return p != NULL ? (size_t)(p - set->all) : set->n;
}

static struct successor *find_successors(const struct cb_policies *from,
                                         const struct cb_policies *to)
{
    struct successor *all = cb_calloc(from->n + 1, sizeof(*all));
    for (uint32_t i = 0; i < from->n; i++) {
        all[i].policy = cb_policies_match(to, from->all[i].pattern);
    }
    for (uint32_t i = 0; i < to->n; i++) {
        if (cb_policies_find(from, to->all[i].pattern) == NULL) {
            all[index_of(from, cb_policies_match(from, to->all[i].pattern))].is_split = true;
        }
    }
    return all;
}

/* This visits every tube within one entry, so it avoids lookups and waits for memory. */
static void reassign_tubes(struct jsm *m,
                           const struct cb_policies *from,
                           const struct cb_policies *to,
                           bool is_change)
{
    enum { PREFETCHED = 8, CACHE_LINE = 64 };
    struct successor *successors = find_successors(from, to);
    for (uint32_t i = 0; i < m->n_tubes; i++) {
        struct jsm_tube *t = m->tubes[i];
        const struct jsm_tube *later = m->tubes[cb_min(i + PREFETCHED, m->n_tubes - 1)];
        __builtin_prefetch(&later->catalog);
        __builtin_prefetch(&later->waiters);
        __builtin_prefetch(&later->policy);
        __builtin_prefetch((const char *)&later->policy + CACHE_LINE);
        __builtin_prefetch(later->name);
        const struct successor *next = &successors[index_of(from, t->policy)];
        const struct cb_policy *old = t->policy;
        t->policy = next->is_split ? cb_policies_match(to, jsm_tube_name(t)) : next->policy;
        jsm_on_tube_policy_set(t, old, is_change);
        if (t->waiters.len > 0) {
            jsm_tube_recheck(t);
        }
    }
    cb_free(successors);
}

struct cb_reply jsm_policies_set(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_policies *p = m->policies;
    struct cb_policies set = {0};
    if (cb_span_eq(cmd->body, cb_buf_span(&p->set.bytes))) {
        return (struct cb_reply){.code = CB_REPLY_REPEATED, .id = p->version};
    }
    if (cmd->position != p->version || cb_policies_decode(&set, cmd->body) != CB_POLICIES_OK ||
        cb_policies_level(&set) > m->level) {
        cb_policies_fini(&set);
        return (struct cb_reply){.code = CB_REPLY_REFUSED, .id = p->version};
    }
    struct jsm_policy_counts *counts = carry_counts(m, &set);
    jsm_on_policies_changing(m, &set);
    reassign_tubes(m, &p->set, &set, true);
    jsm_on_policies_changed(m);
    free_set(m);
    p->set = set;
    p->counts = counts;
    p->version++;
    p->since_seq = jsm_has(m, JSM_RULE_EDIT_REFUNDS) ? m->next_seq : 0;
    jsm_mark(m, &p->stored);
    m->n_news++;
    return (struct cb_reply){.code = CB_REPLY_DONE, .id = p->version};
}

void jsm_policy_count(struct jsm *m,
                      const struct cb_policy_value *cause,
                      enum cb_policy_action action)
{
    struct jsm_policy_counts *counts = &m->policies->counts[cause->owner];
    counts->n[action]++;
    jsm_mark(m, &counts->stored);
}

/* ---- records ---- */

static const struct jsm_policies *as_policies(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_policies, stored);
}

static uint64_t policies_size(const struct jsm_stored *s)
{
    return cb_buf_len(&as_policies(s)->set.bytes);
}

static void encode_policies(const struct jsm_stored *s, struct cb_buf *out)
{
    cb_put_varint(out, as_policies(s)->version);
    cb_put_bytes(out, cb_buf_span(&as_policies(s)->set.bytes));
    if (as_policies(s)->since_seq != 0) {
        cb_put_varint(out, as_policies(s)->since_seq);
    }
}

static bool load_policies(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_policies *p = m->policies;
    if (p->version != 0 || l->a != 0 || l->b != 0) {
        return false;
    }
    p->version = cb_get_varint(&l->r);
    struct cb_span bytes = cb_get_bytes(&l->r, CB_JOB_SIZE_MAX);
    if (jsm_has(m, JSM_RULE_EDIT_REFUNDS) && l->r.p != l->r.end) {
        p->since_seq = cb_get_varint_max(&l->r, m->next_seq);
    }
    if (!cb_reader_done(&l->r) || p->version == 0 ||
        cb_policies_decode(&p->set, bytes) != CB_POLICIES_OK) {
        return false;
    }
    p->counts = create_counts(m, p->set.n);
    jsm_record_loaded(l, &p->stored);
    reassign_tubes(m, &(struct cb_policies){0}, &p->set, false);
    return true;
}

const struct jsm_record_type jsm_policies_record = {
    .variable_size = policies_size, .encode = encode_policies, .load = load_policies};

static struct jsm_record_key counts_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = CB_CONTAINER(s, struct jsm_policy_counts, stored)->index};
}

static void encode_counts(const struct jsm_stored *s, struct cb_buf *out)
{
    const struct jsm_policy_counts *counts = CB_CONTAINER(s, struct jsm_policy_counts, stored);
    unsigned n = CB_ACTION_END;
    while (n > FIRST_ACTIONS && counts->n[n - 1] == 0) {
        n--;
    }
    for (unsigned action = 0; action < n; action++) {
        cb_put_varint(out, counts->n[action]);
    }
}

static bool load_counts(struct jsm_load *l)
{
    const struct jsm_policies *p = l->m->policies;
    if (l->a >= p->set.n || l->b != 0 || p->counts[l->a].stored.in_store) {
        return false;
    }
    unsigned n = !jsm_has(l->m, JSM_RULE_FORMAT_7) ? FIRST_ACTIONS : CB_ACTION_END;
    for (unsigned action = 0; action < n && (action < FIRST_ACTIONS || l->r.p != l->r.end);
         action++) {
        p->counts[l->a].n[action] = cb_get_varint(&l->r);
    }
    jsm_record_loaded(l, &p->counts[l->a].stored);
    return cb_reader_done(&l->r);
}

const struct jsm_record_type jsm_policy_counts_record = {
    .key = counts_key, .fixed_size = 96, .encode = encode_counts, .load = load_counts};

/* ---- reads ---- */

const struct cb_policies *jsm_read_policies(const struct jsm *m)
{
    return &m->policies->set;
}

uint64_t jsm_read_policies_version(const struct jsm *m)
{
    return m->policies->version;
}

const uint64_t *jsm_read_policy_counts(const struct jsm *m, uint32_t index)
{
    CB_ASSERT(index < m->policies->set.n);
    return m->policies->counts[index].n;
}

/* ---- the set without a machine, for a state that cannot be loaded ---- */

bool jsm_seed_is_policies_key(struct cb_span key)
{
    return key.len > 0 && key.ptr[0] == JSM_RECORD_POLICIES;
}

struct cb_span jsm_seed_policies_of(struct cb_span value)
{
    struct cb_reader r;
    struct cb_policies set = {0};
    cb_reader_init(&r, value);
    (void)cb_get_varint(&r); /* version */
    struct cb_span bytes = cb_get_bytes(&r, CB_JOB_SIZE_MAX);
    if (r.p != r.end) {
        (void)cb_get_varint(&r); /* since_seq */
    }
    bool is_valid = cb_reader_done(&r) && cb_policies_decode(&set, bytes) == CB_POLICIES_OK;
    cb_policies_fini(&set);
    return is_valid ? bytes : CB_SPAN_NULL;
}
