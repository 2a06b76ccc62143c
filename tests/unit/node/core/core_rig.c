#include "unit/node/core/core_rig.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/version/cb_version.h"

#define SESSION 1 /* opened by entry 1 */
#define CONN 1

/* ---- clocks, timers, threads ---- */

static uint64_t get_boot(void *ctx)
{
    return ((struct core_rig *)ctx)->boot_ns;
}

static uint64_t get_mono(void *ctx)
{
    return ((struct core_rig *)ctx)->mono_ns;
}

static uint64_t get_wall(void *ctx)
{
    return ((struct core_rig *)ctx)->wall_ns;
}

static uint64_t now_of(const struct core_rig *r, enum core_timer which)
{
    return which == CORE_TIMER_PROPOSER ? r->boot_ns : r->mono_ns;
}

static void set_timer(void *data, enum core_timer which, uint64_t at_ns)
{
    ((struct core_rig *)data)->timers[which] = at_ns;
}

static void move_clocks(struct core_rig *r, uint64_t ns)
{
    r->boot_ns += ns;
    r->mono_ns += ns;
    r->wall_ns += ns;
}

/* The timer that is reached first within `ns`, CORE_TIMER_COUNT when there is none. */
static enum core_timer next_timer(const struct core_rig *r, uint64_t *ns)
{
    enum core_timer next = CORE_TIMER_COUNT;
    for (enum core_timer i = 0; i < CORE_TIMER_COUNT; i++) {
        uint64_t now = now_of(r, i);
        uint64_t left = r->timers[i] > now ? r->timers[i] - now : 0;
        if (r->timers[i] != JSM_NEVER && left <= *ns) {
            *ns = left;
            next = i;
        }
    }
    return next;
}

void core_rig_advance(struct core_rig *r, uint64_t ns)
{
    uint64_t left = ns;
    for (;;) {
        uint64_t step = left;
        enum core_timer which = next_timer(r, &step);
        move_clocks(r, step);
        left -= step;
        if (which == CORE_TIMER_COUNT) {
            return;
        }
        r->timers[which] = JSM_NEVER;
        core_timer_fired(r->core, which);
    }
}

static void add_work(void *data, void (*run)(void *arg), void (*done)(void *arg), void *arg)
{
    struct core_rig *r = data;
    assert_true(r->n_works < RIG_WORKS_MAX);
    r->works[r->n_works++] = (struct rig_work){run, done, arg};
}

void core_rig_work(struct core_rig *r)
{
    assert_true(r->n_works > 0);
    struct rig_work w = r->works[0];
    r->n_works--;
    memmove(&r->works[0], &r->works[1], r->n_works * sizeof(w));
    w.run(w.arg);
    w.done(w.arg);
}

/* ---- the rest of the environment ---- */

static void stream_send(void *owner, const struct wire_to_proxy *message)
{
    struct rig_stream *s = owner;
    assert_non_null(s);
    for (uint32_t i = 0; i < message->n_results; i++) {
        s->n_results++;
        s->last_id = message->results[i].id;
        s->last_body_len = message->results[i].body.len;
    }
}

static bool stream_can_send(void *owner)
{
    const struct rig_stream *s = owner;
    return s != NULL && !s->is_full;
}

static void stream_end(void *owner, enum proposer_end why, const char *text)
{
    (void)why;
    (void)text;
    ((struct rig_stream *)owner)->st = NULL;
}

static uint64_t stream_silent_ns(void *owner)
{
    (void)owner;
    return 0;
}

static void stream_set_reading(void *owner, bool on)
{
    (void)owner;
    (void)on;
}

static void on_serving(void *data, bool serving)
{
    ((struct core_rig *)data)->is_serving = serving;
}

static void on_led(void *data, uint64_t term, uint64_t id, const char *leader)
{
    (void)id;
    struct core_rig *r = data;
    r->led_term = term;
    snprintf(r->led_by, sizeof(r->led_by), "%s", leader);
}

static void on_stranger(void *data, uint64_t id, const char *address)
{
    (void)data;
    (void)id;
    (void)address;
}

static void on_members(void *data)
{
    ((struct core_rig *)data)->members_told++;
}

static const char *address_of(void *data, uint64_t id)
{
    struct core_rig *r = data;
    r->addresses_asked++;
    return id == 0 || id == r->unheard_of ? "" : "127.0.0.1:11301";
}

static enum store_result keep_database(void *data, CB_UNUSED struct store_error *err)
{
    struct core_rig *r = data;
    r->kept_index = core_durable(r->core)->index;
    return STORE_OK;
}

static void differs(void *data, const char *sentence)
{
    struct core_rig *r = data;
    snprintf(r->differs, sizeof(r->differs), "%s", sentence);
}

static uint64_t free_space(void *data)
{
    return ((struct core_rig *)data)->free_space;
}

static void ask_state(void *data, uint64_t id, const struct core_state_ask *ask, uint64_t late_ns)
{
    struct core_rig *r = data;
    assert_false(r->asks_state);
    assert_true(id != RIG_SELF);
    r->asks_state = true;
    r->asked_member = id;
    r->asked = *ask;
    r->asked_late_ns = late_ns;
}

static void answer_state(void *data, void *call, const struct core_state_part *part)
{
    struct core_rig *r = data;
    assert_true(r->n_answers < RIG_ANSWERS_MAX);
    struct rig_answer *a = &r->answers[r->n_answers++];
    *a = (struct rig_answer){.call = call, .part = *part};
    cb_buf_init(&a->bytes);
    cb_buf_append(&a->bytes, part->bytes.ptr, part->bytes.len);
}

struct rig_answer core_rig_answer(struct core_rig *r)
{
    assert_true(r->n_answers > 0);
    struct rig_answer a = r->answers[0];
    r->n_answers--;
    memmove(&r->answers[0], &r->answers[1], r->n_answers * sizeof(a));
    a.part.bytes = cb_buf_span(&a.bytes);
    return a;
}

void core_rig_came(struct core_rig *r, const struct rig_answer *a)
{
    assert_true(r->asks_state);
    r->asks_state = false;
    core_state_came(r->core, a != NULL ? &a->part : NULL);
}

static void drop_answers(struct core_rig *r)
{
    while (r->n_answers > 0) {
        struct rig_answer a = core_rig_answer(r);
        cb_buf_fini(&a.bytes);
    }
}

static void die(void *data, const char *sentence)
{
    const struct core_rig *r = data;
    if (r->die_fd < 0) {
        fail_msg("died: %s", sentence);
    }
    if (r->at_death != NULL) {
        r->at_death(r);
    }
    (void)!write(r->die_fd, sentence, strlen(sentence));
    _exit(1);
}

/* ---- the store ---- */

#define RIGS_MAX 2

static struct core_rig *rigs[RIGS_MAX]; /* that are open: the ops have no other way to them */

static struct core_rig *rig_of(const struct store *s)
{
    for (size_t i = 0; i < RIGS_MAX; i++) {
        if (rigs[i] != NULL && rigs[i]->store == s) {
            return rigs[i];
        }
    }
    fail_msg("a store that was not opened here");
    return NULL;
}

static void note_rig(struct core_rig *r)
{
    size_t i = 0;
    while (i < RIGS_MAX && rigs[i] != NULL && rigs[i] != r) {
        i++;
    }
    assert_true(i < RIGS_MAX);
    rigs[i] = r;
}

static void forget_rig(const struct core_rig *r)
{
    for (size_t i = 0; i < RIGS_MAX; i++) {
        rigs[i] = rigs[i] == r ? NULL : rigs[i];
    }
}

static enum store_result
feed(struct store *s, struct cb_span bytes, bool *is_whole, struct store_error *err)
{
    if (rig_of(s)->no_room_for_state) {
        store_discard_incoming(s);
        return store_fail(err, STORE_FULL, "no room for the state");
    }
    return rig_of(s)->real->incoming_feed(s, bytes, is_whole, err);
}

static enum store_result
copy_open(struct store *s, struct store_copy **out, struct store_error *err)
{
    if (rig_of(s)->is_unreadable) {
        return store_fail(err, STORE_CORRUPT, "a record is damaged");
    }
    return rig_of(s)->real->copy_open(s, out, err);
}

/* What is read is not what was written. */
struct bad_read {
    struct core_rig *rig;
    enum rig_reads how;
    store_value_fn fn;
    void *data;
};

static void give_bad_value(void *data, size_t i, bool is_there, struct cb_span value)
{
    const struct bad_read *b = data;
    size_t missing = b->how == RIG_READS_SHORTER;
    if (b->how == RIG_READS_NOTHING) {
        is_there = false;
        value = CB_SPAN_NULL;
    }
    if (b->how == RIG_READS_SLOWLY) {
        b->rig->mono_ns += RIG_SLOW_READ_MS * CB_NS_PER_MS;
        b->rig->read_delay_ms = core_disk_delay_ms(b->rig->core);
    }
    b->fn(b->data, i, is_there, cb_span(value.ptr, value.len - missing));
}

static enum store_result read_many(struct store *s,
                                   const struct cb_span *keys,
                                   size_t n,
                                   store_value_fn fn,
                                   void *data,
                                   struct store_error *err)
{
    struct core_rig *r = rig_of(s);
    struct bad_read bad = {r, r->reads, fn, data};
    r->n_reads++;
    if (r->reads == RIG_READS_DAMAGE) {
        return store_fail(err, STORE_CORRUPT, "a body is damaged");
    }
    if (r->reads == RIG_READS_WELL) {
        return r->real->read_many(s, keys, n, fn, data, err);
    }
    return r->real->read_many(s, keys, n, give_bad_value, &bad, err);
}

static enum store_result swap(struct store *s, struct store_error *err)
{
    if (rig_of(s)->no_room_for_swap) {
        return store_fail(err, STORE_FULL, "no room for the swap");
    }
    return rig_of(s)->real->swap(s, err);
}

static void open_store(struct core_rig *r)
{
    const struct store_mem_options options = {.disk = r->disk};
    r->store = store_mem_open(&options);
    r->real = r->store->ops;
    r->store_ops = *r->real;
    r->store_ops.incoming_feed = feed;
    r->store_ops.copy_open = copy_open;
    r->store_ops.read_many = read_many;
    r->store_ops.swap = swap;
    r->store->ops = &r->store_ops;
    note_rig(r);
}

size_t core_rig_store(struct core_rig *r)
{
    size_t n = store_mem_step(r->store, SIZE_MAX);
    core_store_notified(r->core);
    return n;
}

bool core_rig_is_committing(const struct core_rig *r)
{
    return store_pending_bytes(r->store) > 0;
}

/* ---- life ---- */

void core_rig_init_disk(struct core_rig *r)
{
    memset(r, 0, sizeof(*r));
    r->disk = store_mem_disk_create("c1");
    r->boot_ns = 1000 * CB_NS_PER_S;
    r->mono_ns = 500 * CB_NS_PER_S;
    r->wall_ns = 5000000 * CB_NS_PER_S;
    r->clock = (struct cb_clock){get_boot, get_mono, get_wall, r};
    r->die_fd = -1;
    entry_builder_init(&r->builder);
}

static void reset_replica(struct core_rig *r)
{
    cb_buf_fini(&r->replica.proposed);
    r->replica = (struct replica){.appended = core_stored_appended(r->core)};
    for (uint64_t id = 1; id <= 3 && r->n_others > 0; id++) {
        r->replica.members[r->replica.n_members++].id = id; /* a voter */
    }
}

void core_rig_boot(struct core_rig *r)
{
    const struct core_config config = {.self = RIG_SELF,
                                       .members = {1, 3},
                                       .n_members = r->n_others,
                                       .election_ms = 500,
                                       .session_timeout_ns = 30 * CB_NS_PER_S,
                                       .reserve_space = r->reserve_space,
                                       .version = "9.8",
                                       .level_max = r->level_max > 0 ? r->level_max
                                                                     : CB_VERSION_FEATURE_LEVEL,
                                       .body_cache = r->body_cache,
                                       .data_dir = "/the/dir"};
    const struct core_env env = {
        .data = r,
        .clock = &r->clock,
        .set_timer = set_timer,
        .work = add_work,
        .stream_send = stream_send,
        .stream_can_send = stream_can_send,
        .stream_end = stream_end,
        .stream_silent_ns = stream_silent_ns,
        .stream_set_reading = stream_set_reading,
        .serving = on_serving,
        .led = on_led,
        .others = {r, on_members, on_stranger, address_of, ask_state},
        .differs = differs,
        .keep_database = keep_database,
        .free_space = free_space,
        .answer_state = answer_state,
        .die = die,
    };
    for (unsigned i = 0; i < CORE_TIMER_COUNT; i++) {
        r->timers[i] = JSM_NEVER;
    }
    r->n_works = 0;
    r->asks_state = false;
    drop_answers(r);
    r->differs[0] = '\0';
    open_store(r);
    r->core = core_create(&config, &env, r->store);
    reset_replica(r);
    r->index = core_stored_applied(r->core).index;
    core_replica_events(r->core, &r->events);
    core_set_replica(r->core, &r->replica);
    core_started(r->core);
}

void core_rig_init(struct core_rig *r)
{
    core_rig_init_disk(r);
    core_rig_boot(r);
}

void core_rig_crash(struct core_rig *r)
{
    core_destroy(r->core);
    r->core = NULL;
    store_mem_crash(r->store);
}

void core_rig_fini(struct core_rig *r)
{
    forget_rig(r);
    if (r->core != NULL) {
        core_rig_crash(r);
    }
    cb_buf_fini(&r->replica.proposed);
    drop_answers(r);
    entry_builder_fini(&r->builder);
    store_mem_disk_destroy(r->disk);
}

/* ---- entries ---- */

struct cb_span core_rig_entry(struct core_rig *r, const struct jsm_item *items, uint32_t n)
{
    const struct entry_header h = {
        .stamp_ns = r->boot_ns, .term = RIG_TERM, .proposer = 9, .batch = r->index + 1};
    entry_builder_reset(&r->builder);
    if (r->index == 0) {
        entry_builder_add(&r->builder, &(struct jsm_item){.kind = JSM_ITEM_LEVEL,
                                                          .number = CB_VERSION_FEATURE_LEVEL,
                                                          .name = cb_span_str("9.8")});
    }
    for (uint32_t i = 0; i < n; i++) {
        entry_builder_add(&r->builder, &items[i]);
    }
    return entry_builder_finish(&r->builder, &h);
}

void core_rig_apply(struct core_rig *r, struct cb_span entry, bool live)
{
    const struct replica_entry e = {.index = ++r->index,
                                    .term = RIG_TERM,
                                    .checksum = r->checksum,
                                    .live = live,
                                    .bytes = entry};
    r->replica.appended = (struct replica_mark){r->index, RIG_TERM};
    r->events.apply(r->events.data, &e);
}

void core_rig_open_session(struct core_rig *r)
{
    const struct jsm_item open = {.kind = JSM_ITEM_OPEN,
                                  .name = cb_span_str("p1"),
                                  .address = cb_span_str("127.0.0.1:11300"),
                                  .incarnation = {1, 1}};
    assert_int_equal(r->index + 1, SESSION);
    core_rig_apply(r, core_rig_entry(r, &open, 1), true);
    const struct jsm_item conn = {.kind = JSM_ITEM_REQUEST,
                                  .session = SESSION,
                                  .number = ++r->requests,
                                  .command = {.op = CB_OP_CONN_OPEN, .conn = CONN}};
    core_rig_apply(r, core_rig_entry(r, &conn, 1), true);
}

void core_rig_put(struct core_rig *r, size_t len)
{
    uint8_t *body = cb_calloc(1, len);
    const struct jsm_item put = {
        .kind = JSM_ITEM_REQUEST,
        .session = SESSION,
        .number = ++r->requests,
        .command = {.op = CB_OP_PUT, .conn = CONN, .ttr = 60, .body = cb_span(body, len)}};
    core_rig_apply(r, core_rig_entry(r, &put, 1), true);
    cb_free(body);
}

void core_rig_role(struct core_rig *r, enum replica_role role)
{
    const struct replica_view view = {
        .role = role, .term = RIG_TERM, .leader_id = role == REPLICA_LEADER ? RIG_SELF : 1};
    r->replica.leader = view.leader_id;
    r->events.role(r->events.data, &view);
}

void core_rig_assert_dies(struct core_rig *r, void (*fn)(struct core_rig *r), const char *text)
{
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        r->die_fd = fds[1];
        fn(r);
        _exit(0);
    }
    close(fds[1]);
    char said[1024] = {0};
    size_t len = 0;
    ssize_t n;
    while ((n = read(fds[0], said + len, sizeof(said) - 1 - len)) > 0) {
        len += (size_t)n;
    }
    close(fds[0]);
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 1 || strstr(said, text) == NULL) {
        fail_msg("expected a death with \"%s\", got status %d and: %s", text, status, said);
    }
}

bool core_rig_reports(const struct core_rig *r, const char *text)
{
    struct cb_buf problem = CB_BUF_NULL;
    core_describe_problem(r->core, &problem);
    cb_buf_append(&problem, "", 1);
    bool has = strstr((const char *)cb_buf_span(&problem).ptr, text) != NULL;
    cb_buf_fini(&problem);
    return has;
}

struct core_word core_rig_word(const struct core_rig *r)
{
    struct core_word word;
    core_tell(r->core, &word);
    return word;
}
