/* What waits becomes log entries: at most CB_ENTRIES_IN_FLIGHT_MAX on their way, one a turn unless
 * one is full, and none at all when there is nothing that must be in the log (design D4). */
#include "node/proposer/prop_flow.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_math.h"
#include "node/entry/entry_decoder.h"

/* Of one session, before the next one has its turn. */
#define TURN_BYTES (8 * CB_KIB)
#define RETRY_NS (100 * CB_NS_PER_MS)
#define RETRY_BUSY_NS (5 * CB_NS_PER_MS)
/* So long counts wait for an entry that is made anyway: a leader that dies takes them with it. */
#define COUNTS_MAX_NS (600 * CB_NS_PER_S)

/* An empty entry is due: none that reaches that stamp is on its way. */
static bool is_due(const struct proposer *p, uint64_t now_ns)
{
    uint64_t due = jsm_next_due_ns(p->machine);
    if (due == JSM_NEVER || due + PROPOSER_GRACE_NS > prop_clock_now(&p->clock, now_ns)) {
        return false;
    }
    return p->n_flights == 0 || p->last_stamp_ns < due;
}

/* The cluster's time for an entry; it stands still before what is due until that is to run. */
static uint64_t stamp_of_now(const struct proposer *p, uint64_t now_ns)
{
    uint64_t now = prop_clock_now(&p->clock, now_ns);
    uint64_t due = jsm_next_due_ns(p->machine);
    return due <= now && now - due < PROPOSER_GRACE_NS ? due - 1 : now;
}

/* As the machine has them, or is about to. */
static bool limits_differ(const struct proposer *p)
{
    const struct jsm_capacity *want = &p->config.limits;
    struct jsm_capacity have = p->limits_proposed ? p->limits : jsm_capacity_now(p->machine);
    return have.jobs != want->jobs || have.bytes != want->bytes;
}

static bool space_differs(const struct proposer *p)
{
    return p->knows_space && prop_refuse_is_on(p) != p->is_short;
}

/* As the machine has it, or is about to. */
static uint32_t level_told(const struct proposer *p)
{
    uint32_t level = jsm_level(p->machine);
    return p->level_proposed > level ? p->level_proposed : level;
}

static uint64_t counts_due_ns(const struct proposer *p)
{
    return p->counts_ns == 0 ? JSM_NEVER : p->counts_ns + COUNTS_MAX_NS;
}

/* One entry of chores is in flight at a time, so that no job is named twice. */
static uint64_t chore_due_ns(const struct proposer *p)
{
    return p->chore_batch > p->applied_batch ? JSM_NEVER : jsm_next_chore_ns(p->machine);
}

static bool is_chore_due(const struct proposer *p, uint64_t now_ns)
{
    uint64_t due = chore_due_ns(p);
    return due != JSM_NEVER && due + PROPOSER_GRACE_NS <= prop_clock_now(&p->clock, now_ns);
}

static bool needs_entry(const struct proposer *p, uint64_t now_ns)
{
    if (p->is_built || !p->resume_proposed) {
        return true;
    }
    if (!p->is_serving) {
        return false; /* RESUME stands alone */
    }
    bool has_requests = !cb_list_is_empty(&p->queued) && p->order.hold_ns == 0;
    return has_requests || !cb_list_is_empty(&p->opening) || p->n_expiring > 0 ||
           (p->reads_need_entry && p->reads_batch > p->batch) || p->ack_is_urgent ||
           p->clock_begins || limits_differ(p) || space_differs(p) || p->level > level_told(p) ||
           is_due(p, now_ns) || counts_due_ns(p) <= now_ns || p->notes.wanted > p->notes.proposed ||
           is_chore_due(p, now_ns);
}

static void add_clock(struct proposer *p)
{
    if (p->clock_begins) {
        p->clock_begins = false;
        struct jsm_item item = {.kind = JSM_ITEM_CLOCK};
        entry_builder_add(&p->builder, &item);
    }
}

/* Ahead of the requests of the same entry. */
static void add_limits(struct proposer *p)
{
    if (limits_differ(p)) {
        p->limits = p->config.limits;
        p->limits_proposed = true;
        p->freeing_batch = p->batch + 1;
        struct jsm_item item = {.kind = JSM_ITEM_CAPACITY, .capacity = p->limits};
        entry_builder_add(&p->builder, &item);
    }
}

/* The same. */
static void add_space(struct proposer *p)
{
    if (space_differs(p)) {
        p->short_proposed = true;
        p->short_told = p->is_short;
        struct jsm_item item = {.kind = JSM_ITEM_SPACE, .number = p->is_short};
        entry_builder_add(&p->builder, &item);
        p->env.log(p->env.data, PROPOSER_LOG_PUTS_REFUSED, "", p->is_short);
    }
}

static void add_level(struct proposer *p)
{
    if (p->level > level_told(p)) {
        p->level_proposed = p->level;
        struct jsm_item item = {
            .kind = JSM_ITEM_LEVEL, .number = p->level, .name = cb_span_str(p->config.version)};
        entry_builder_add(&p->builder, &item);
        p->env.log(p->env.data, PROPOSER_LOG_LEVEL, "", p->level);
    }
}

static void add_acks(struct proposer *p)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->acking)
    {
        struct prop_session *s = CB_CONTAINER(it, struct prop_session, acking);
        struct jsm_item item = {.kind = JSM_ITEM_ACK, .session = s->id, .number = s->acked};
        entry_builder_add(&p->builder, &item);
        s->ack_proposed = s->acked;
        s->ackable_bytes = 0;
        cb_list_remove(it);
    }
    p->ack_is_urgent = false;
}

static void add_counts(struct proposer *p)
{
    for (unsigned c = 0; c < JSM_COUNTER_COUNT; c++) {
        if (p->counts[c] > 0) {
            struct jsm_item item = {
                .kind = JSM_ITEM_COUNTS, .counter = (enum jsm_counter)c, .number = p->counts[c]};
            entry_builder_add(&p->builder, &item);
            p->building.counts[c] = p->counts[c];
            p->counts[c] = 0;
        }
    }
    p->counts_ns = 0;
}

void prop_batch_count_in(struct proposer *p, enum jsm_counter c, uint64_t n)
{
    if (c >= cb_counter_count(jsm_level(p->machine))) {
        return; /* older members could not decode the item */
    }
    p->counts[c] += n;
    if (p->counts_ns == 0) {
        p->counts_ns = prop_boottime(p);
    }
}

static void add_expires(struct proposer *p)
{
    if (p->n_expiring == 0) {
        return;
    }
    CB_LIST_FOREACH(it, &p->sessions)
    {
        struct prop_session *s = CB_CONTAINER(it, struct prop_session, link);
        if (s->is_expiring && !s->expire_proposed && p->building.steps < CB_DUE_PER_ENTRY_MAX) {
            struct jsm_item item = {.kind = JSM_ITEM_END_SESSION, .session = s->id};
            p->building.steps += jsm_read_item_steps(p->machine, &item);
            entry_builder_add(&p->builder, &item);
            s->expire_proposed = true;
            p->n_expiring--;
            if (!s->has_left) {
                p->counters.sessions_expired++;
                p->env.log(p->env.data, PROPOSER_LOG_SESSION_EXPIRED, "", s->id);
            }
        }
    }
}

static void add_overdue(struct proposer *p, uint64_t now_ns)
{
    enum { OVERDUE_MAX = 1024 };
    uint64_t ids[OVERDUE_MAX];
    uint64_t stamp_ns = stamp_of_now(p, now_ns);
    if (chore_due_ns(p) > stamp_ns ||
        entry_builder_count(&p->builder) + OVERDUE_MAX >= CB_ENTRY_COMMANDS_MAX) {
        return;
    }
    uint32_t n = jsm_read_overdue(p->machine, stamp_ns, ids, OVERDUE_MAX);
    for (uint32_t i = 0; i < n; i++) {
        entry_builder_add(&p->builder,
                          &(struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = ids[i]});
    }
    p->chore_batch = p->freeing_batch = p->batch + 1;
}

/* One an entry: the session's id is the entry's index. */
static void add_open(struct proposer *p)
{
    struct cb_list *first = cb_list_first(&p->opening);
    if (first == NULL) {
        return;
    }
    struct proposer_stream *st = CB_CONTAINER(first, struct proposer_stream, opening);
    cb_list_remove(&st->opening);
    struct jsm_item item = {.kind = JSM_ITEM_OPEN,
                            .name = cb_span(st->name, st->name_len),
                            .address = cb_span(st->address, st->address_len),
                            .incarnation = st->incarnation};
    entry_builder_add(&p->builder, &item);
    st->open_batch = p->batch + 1;
}

/* True when the item may join; `alone`: no other request is in the entry. */
static bool has_room(const struct proposer *p, size_t len, bool alone)
{
    if (entry_builder_count(&p->builder) >= CB_ENTRY_COMMANDS_MAX) {
        return false;
    }
    /* A member of the first release bounds its log in entries, whatever their size. */
    bool may_be_large =
        jsm_level(p->machine) > JSM_LEVEL_FIRST && entry_builder_count(&p->builder) < CB_BATCH_FEW;
    size_t limit = may_be_large ? CB_BATCH_SIZE_LARGE : CB_ENTRY_SIZE_SOFT;
    return alone || entry_builder_size(&p->builder) + len <= limit;
}

/* Moves the session's first item into the entry, and adds its size to `bytes`. Returns false if the
 * entry is full. */
static bool add_request(struct proposer *p, struct prop_session *s, size_t *bytes)
{
    struct cb_span encoded = prop_session_head(s);
    struct jsm_item item;
    if (s->tag != 0 && has_room(p, encoded.len, *bytes == 0)) {
        item = (struct jsm_item){.kind = JSM_ITEM_TAG, .session = s->id, .number = s->tag};
        entry_builder_add(&p->builder, &item);
        s->tag = 0;
    }
    if (!has_room(p, encoded.len, *bytes == 0) || p->building.steps >= CB_DUE_PER_ENTRY_MAX) {
        return false;
    }
    entry_item_decode(encoded, &item);
    if (s != &p->operator_queue) {
        p->may_update = true;
        if (!prop_refuse_add(p, &item)) {
            entry_builder_add_encoded(&p->builder, encoded);
        }
    } else if (!prop_call_add(p, &item)) {
        return false;
    }
    p->building.steps += jsm_read_item_steps(p->machine, &item);
    *bytes += encoded.len;
    prop_delay_taken(p, prop_session_pop(s));
    if (s != &p->operator_queue) {
        prop_flow_update(p, s);
    }
    return true;
}

/* Round robin over the sessions; who is next when the entry is full is first in the next one.
 * Returns false if it is full. */
static bool add_requests(struct proposer *p)
{
    size_t bytes = 0;
    struct prop_session *s;
    while ((s = prop_order_first(p)) != NULL) {
        if (!add_request(p, s, &bytes)) {
            return false;
        }
    }
    struct cb_list *it;
    while ((it = cb_list_first(&p->queued)) != NULL) {
        s = CB_CONTAINER(it, struct prop_session, queued);
        size_t turn_start = bytes;
        while (cb_list_is_linked(&s->queued) && bytes < turn_start + TURN_BYTES) {
            if (add_request(p, s, &bytes)) {
                continue;
            }
            if (!p->is_draining || bytes == turn_start) {
                return false;
            }
            break; /* each drain ends a turn, or a series of them would keep the others waiting */
        }
        if (cb_list_is_linked(&s->queued)) {
            cb_list_remove(&s->queued);
            cb_list_push_back(&p->queued, &s->queued);
        }
    }
    return true;
}

static void resume_reading(struct proposer *p)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &p->paused)
    {
        prop_stream_pace(p, CB_CONTAINER(it, struct proposer_stream, paused));
    }
}

static void build(struct proposer *p, uint64_t now_ns)
{
    entry_builder_reset(&p->builder);
    memset(p->building.counts, 0, sizeof(p->building.counts));
    p->building.steps = 0;
    p->is_built = true;
    p->is_full = p->may_update = p->is_draining = false;
    if (!p->resume_proposed) {
        struct jsm_item item = {.kind = JSM_ITEM_RESUME};
        entry_builder_add(&p->builder, &item);
        p->resume_proposed = true;
        /* This entry identifies its term (timeline.h), but repeats the last stamp. Two starts from
         * copies of one disk would otherwise write the same bytes. */
        p->batch_offset = cb_clock_wall_ns(p->env.clock);
        return;
    }
    add_clock(p);
    add_limits(p);
    add_space(p);
    add_level(p);
    prop_quota_add(p);
    add_acks(p);
    add_counts(p);
    /* A request must not overtake a note: its connection's tubes may be newer. Nor must the end of
     * a session, which would put the last put of a cleanly closed connection in doubt. */
    p->is_full = !prop_notes_propose(p);
    if (!p->is_full) {
        add_expires(p);
        add_open(p);
        add_overdue(p, now_ns);
        p->is_full = p->order.hold_ns == 0 && !add_requests(p);
    }
    resume_reading(p);
}

static void note_proposed(struct proposer *p, uint64_t stamp_ns)
{
    p->batch++;
    p->last_stamp_ns = stamp_ns;
    p->building.batch = p->batch;
    p->building.notes = p->notes.proposed;
    p->building.ahead = p->n_flights;
    p->building.bytes = entry_builder_size(&p->builder);
    p->counters.entries_paced += p->n_flights >= CB_ENTRIES_IN_FLIGHT_FULL;
    p->flights[p->n_flights++] = p->building;
    p->is_built = false;
    p->reads_need_entry = false;
    p->retry_ns = 0;
    p->counters.entries_proposed++;
    p->counters.entries_empty += entry_builder_count(&p->builder) == 0;
    if (p->has_no_space) {
        p->has_no_space = false;
        p->env.log(p->env.data, PROPOSER_LOG_SPACE_AGAIN, "", 0);
    }
}

/* False: the log does not take it now; it is offered again. */
static bool propose(struct proposer *p, uint64_t now_ns)
{
    /* RESUME brings no time of its own: what lies before it in the log may say what the time is. */
    uint64_t stamp_ns = p->is_serving ? stamp_of_now(p, now_ns) : jsm_stamp_ns(p->machine);
    struct entry_header header = {.stamp_ns = stamp_ns,
                                  .term = p->term,
                                  .proposer = p->config.self,
                                  .batch = p->batch_offset + p->batch + 1};
    enum proposer_append r = p->env.append(p->env.data, entry_builder_finish(&p->builder, &header));
    if (r == PROPOSER_APPENDED) {
        p->building.proposed_ns = now_ns;
        note_proposed(p, header.stamp_ns);
        return true;
    }
    p->counters.appends_refused++;
    p->retry_ns = now_ns + (r == PROPOSER_BUSY ? RETRY_BUSY_NS : RETRY_NS);
    if (r == PROPOSER_NO_SPACE && !p->has_no_space) {
        p->has_no_space = true;
        p->env.log(p->env.data, PROPOSER_LOG_NO_SPACE, "", 0);
    }
    return false;
}

/* So much waits that it is worth a write of its own. */
static bool fills_an_entry(const struct proposer *p)
{
    size_t sum = 0;
    CB_LIST_FOREACH(it, &p->queued)
    {
        sum += cb_buf_len(&CB_CONTAINER(it, struct prop_session, queued)->items);
        if (sum >= CB_ENTRY_SIZE_SOFT) {
            return true;
        }
    }
    return false;
}

uint64_t proposer_bytes_in_flight(const struct proposer *p)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < p->n_flights; i++) {
        bytes += p->flights[i].bytes;
    }
    return bytes;
}

/* Returns the earliest time for the next entry, as prop_pace_next_ns does. */
static uint64_t allowed_ns(const struct proposer *p, uint64_t now_ns)
{
    if (p->env.must_wait(p->env.data)) {
        return PROP_PACE_NEVER;
    }
    if (p->n_flights == 0) {
        return 0;
    }
    if (p->is_draining) {
        return PROP_PACE_NEVER;
    }
    struct prop_in_flight f = {.count = p->n_flights,
                               .unstored = p->env.unstored(p->env.data),
                               .bytes = proposer_bytes_in_flight(p),
                               .oldest_ns = p->flights[0].proposed_ns,
                               .newest_ns = p->flights[p->n_flights - 1].proposed_ns};
    for (uint32_t i = 0; i < p->n_flights; i++) {
        f.steps += p->flights[i].steps;
    }
    return prop_pace_next_ns(&p->pace, &f, p->is_built || fills_an_entry(p), now_ns);
}

static void propose_what_waits(struct proposer *p, uint64_t now_ns)
{
    if (p->retry_ns > now_ns) {
        return;
    }
    prop_session_check_leases(p, now_ns);
    do {
        if (allowed_ns(p, now_ns) > now_ns || !needs_entry(p, now_ns)) {
            return;
        }
        if (!p->is_built) {
            build(p, now_ns);
        }
        if (!propose(p, now_ns)) {
            return;
        }
    } while (p->is_full);
}

void prop_batch_run(struct proposer *p)
{
    if (!p->is_leading) {
        return;
    }
    uint64_t now = prop_boottime(p);
    prop_order_check(p, now);
    propose_what_waits(p, now);
    if (!prop_confirm_run(p, now)) {
        p->reads_need_entry = true;
        propose_what_waits(p, now);
    }
    prop_delay_update(p, needs_entry(p, now), now);
}

uint32_t proposer_level(const struct proposer *p)
{
    uint32_t told = level_told(p);
    return p->level > told ? p->level : told;
}

void prop_batch_applied(struct proposer *p, uint64_t batch)
{
    CB_ASSERT(p->n_flights > 0 && p->flights[0].batch == batch);
    uint64_t took_ns = prop_boottime(p) - p->flights[0].proposed_ns;
    histogram_add(&p->commit_times, took_ns);
    prop_pace_committed(&p->pace, took_ns, p->flights[0].bytes, p->flights[0].ahead);
    p->notes.applied = p->flights[0].notes;
    p->n_flights--;
    memmove(&p->flights[0], &p->flights[1], p->n_flights * sizeof(p->flights[0]));
    p->applied_batch = batch;
}

void prop_batch_reset(struct proposer *p)
{
    entry_builder_reset(&p->builder);
    p->is_built = false;
    p->is_full = false;
    p->resume_proposed = false;
    p->ack_is_urgent = false;
    p->clock_begins = false;
    p->limits_proposed = false;
    p->knows_space = false;
    p->quota = (struct prop_quota){0};
    p->short_proposed = false;
    p->delay = (struct prop_delay){0};
    p->pace = (struct prop_pace){0};
    p->level = 0;
    p->level_proposed = 0;
    p->n_flights = 0;
    p->applied_batch = 0;
    p->chore_batch = 0;
    prop_notes_reset(p);
    cb_buf_fini(&p->order.marks);
    p->order.hold_ns = 0;
    p->reads_batch = 0;
    p->reads_need_entry = false;
    p->confirmed = p->round; /* none is open: an answer that is late tells nothing */
    p->last_stamp_ns = 0;
    p->retry_ns = 0;
    p->has_no_space = false;
    memset(p->counts, 0, sizeof(p->counts));
    p->counts_ns = 0;
}

static uint64_t next_entry_ns(const struct proposer *p)
{
    if (p->retry_ns != 0) {
        return p->retry_ns;
    }
    if (p->is_resumed && !p->is_serving) {
        return p->clock_until_ns; /* an answer is a turn of its own */
    }
    uint64_t boot = prop_boottime(p);
    uint64_t allowed = allowed_ns(p, boot);
    if (allowed == PROP_PACE_NEVER) {
        return JSM_NEVER; /* an entry applied or records stored are turns of their own */
    }
    if (allowed != 0 && needs_entry(p, boot)) {
        return allowed;
    }
    uint64_t next = p->is_serving ? cb_min(p->lease_check_ns, counts_due_ns(p)) : JSM_NEVER;
    next = p->order.hold_ns != 0 ? cb_min(next, p->order.hold_ns) : next;
    uint64_t due = p->is_serving ? jsm_next_due_ns(p->machine) : JSM_NEVER;
    due = p->n_flights > 0 && p->last_stamp_ns >= due ? JSM_NEVER : due;
    due = p->is_serving ? cb_min(due, chore_due_ns(p)) : due;
    if (due == JSM_NEVER) {
        return next;
    }
    uint64_t now = prop_clock_now(&p->clock, boot);
    due += PROPOSER_GRACE_NS;
    return cb_min(next, due > now ? boot + (due - now) : boot);
}

uint64_t prop_batch_next_ns(const struct proposer *p)
{
    return p->is_leading ? cb_min(next_entry_ns(p), prop_confirm_next_ns(p)) : JSM_NEVER;
}

uint64_t prop_batch_count(const struct proposer *p, enum jsm_counter c)
{
    uint64_t n = p->counts[c] + (p->is_built ? p->building.counts[c] : 0);
    for (uint32_t i = 0; i < p->n_flights; i++) {
        n += p->flights[i].counts[c];
    }
    return n;
}

const struct histogram *proposer_commit_times(const struct proposer *p)
{
    return &p->commit_times;
}
