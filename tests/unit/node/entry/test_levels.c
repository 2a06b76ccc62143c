/* The bytes of a released feature level never change. A fixed random log uses every operation and
 * counter of the level; its entries, results and stored records must have the recorded digests.
 *
 * If this fails, members of this build and of the last release would diverge. Give the change a new
 * feature level and add a row to `recorded`. Never edit the row of a released level. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_rng.h"
#include "node/entry/entry_builder.h"
#include "node/entry/entry_decoder.h"
#include "node/jsm/jsm_group.h"
#include "node/jsm/jsm_schedule.h"
#include "support/jsm_store.h"

#define ENTRIES 6000
#define ITEMS_PER_ENTRY 4
#define ENTRIES_PER_SESSION 200
#define STEPS 2 /* so few that bulk kicks and bulk requeues occur */

struct digests {
    uint64_t entries, log, records, rows;
};

static const struct digests recorded[JSM_LEVEL_END] = {
    [1] = {0xe895040f91249939, 0x1e4242486875b0e8, 0x8b02122e0ce78cdf, 0xb21574df9ed3123d},
    [2] = {0xa0b56afa0357c5bd, 0xd1f6a1026f435517, 0x278a93af44fd8ab0, 0xb21574df9ed3123d},
    [3] = {0x14b34081fc5413b2, 0x9629682b48c66d52, 0xfef6163a1a061f62, 0x9294260ecf292cb1},
    [4] = {0xa3b826e788e14b27, 0xcabe71af596052db, 0x4e0f5771ea5f15bc, 0x5bc31de35b97fee7},
    [5] = {0x1de4257359e0da12, 0x0e7f593b2219d90c, 0x08eedb333322c14f, 0x5bc31de35b97fee7},
    [6] = {0x78108b6396b124e1, 0x51396cd0b397e741, 0xc70815b12a1f22ff, 0xe82eeb23e018ae8a},
    [7] = {0xaf36cbfc6e66df83, 0x822eb86bebeafcc9, 0xa6b5e35a766f330b, 0xe2a458c2ef9ad9c0},
    [8] = {0x21d2a5216991962a, 0x56160f3f8f086b3c, 0x3b9f6f353fdd4580, 0x400d393078214b1f},
    [9] = {0x7bc0245d95c8969b, 0x8756f6c524909014, 0xc8aed56f628cc74c, 0xb33767f316684a0d},
    [10] = {0x1e7eb20efa515473, 0x96702fe938e9e01d, 0x0b6bcb9f5ca4dd11, 0x991d53384448dd70},
    [11] = {0xac1635290f85b087, 0x30a29171f76cf3a5, 0x6ac6418db313bfe1, 0x9252dd84663ede98},
};

struct run {
    uint32_t level;
    struct cb_rng rng;
    struct jsm *machine;
    struct entry_builder builder;
    struct entry_decoder decoder;
    struct jsm_store store;
    uint64_t session, request;
    struct digests digests;
    struct cb_buf body;
    bool has_blocked_group;
};

static uint32_t below(struct run *r, uint32_t n)
{
    return (uint32_t)cb_rng_below(&r->rng, n);
}

static void add(struct run *r, struct jsm_item item)
{
    entry_builder_add(&r->builder, &item);
}

static uint32_t random_op(struct run *r)
{
    uint32_t op;
    do {
        op = below(r, 256);
    } while (!cb_op_is_known(op) || cb_op_specs[op].level > r->level);
    return op;
}

static void set_schedule_fields(struct run *r, struct cb_command *c)
{
    const struct jsm_schedules_view *all = jsm_read_schedules(r->machine);
    cb_buf_clear(&r->body);
    if (c->op == CB_OP_SCHEDULES_SET) {
        struct cb_schedule s = {.name = c->tube, .pri = c->pri, .ttr = c->ttr, .every_s = c->delay};
        s.tube = cb_span("a", below(r, 8) != 0);
        s.cron = cb_span_str(s.every_s == 0 ? "*/5 1-3 * jan mon" : "");
        s.zone = s.zone_rule = cb_span_str(s.every_s == 0 ? "EST5" : "");
        s.skips_overlap = below(r, 2) == 0;
        s.is_paused = below(r, 8) == 0;
        s.body = cb_span("{{time}}{{uuid}}", below(r, 17));
        if (r->level >= JSM_LEVEL_ORDER) {
            s.max_late_s = 100 * below(r, 3);
            s.cron = s.every_s == 0 && below(r, 2) == 0 ? cb_span_str("0 0 15,L * *") : s.cron;
        }
        cb_schedule_put(&r->body, &s);
    } else if (all->n > 0) {
        const struct jsm_schedule_view *s = jsm_read_schedule(r->machine, below(r, all->n));
        struct cb_schedule_step step = {.name = s->definition.name,
                                        .kind = below(r, r->level >= JSM_LEVEL_ORDER ? 5 : 4),
                                        .time_s = s->progress.cursor_s + 1,
                                        .offset_s = -3600,
                                        .next_s = s->progress.cursor_s + 2,
                                        .missed = c->count,
                                        .token = c->token};
        step.expected = step.kind == CB_STEP_MANUAL ? s->progress.counts[CB_SCHEDULE_MANUAL]
                                                    : s->progress.revision;
        cb_schedule_step_put(&r->body, &step);
    }
    c->position = all->version;
    c->body = cb_buf_span(&r->body);
}

static void set_operator_fields(struct run *r, struct cb_command *c)
{
    c->state = (uint32_t[]){CB_STATE_READY, CB_STATE_DELAYED, CB_STATE_BURIED}[below(r, 3)];
    c->token = jsm_index(r->machine) / 50 + below(r, 2);
    const struct cb_progress *source = jsm_read_source(r->machine, c->token);
    c->position = (source != NULL ? source->position : 0) + below(r, 3);
    c->left_ns = below(r, 3) * CB_NS_PER_S;
    c->note = cb_span("note", below(r, 5));
    if (c->op == CB_OP_LOAD_BEGIN || c->op == CB_OP_RAISE_NEXT_ID) {
        c->id = jsm_read_next_id(r->machine) + below(r, 8);
        c->count = below(r, 4) != 0 ? UINT32_MAX : 0;
    }
    c->extras = below(r, 2) == 0 ? cb_span("\1\2\2\1\3\1a\4\1\5\7", 12) : CB_SPAN_NULL;
    c->kicks = below(r, 2);
    if (c->op == CB_OP_CONN_SET) {
        c->body = cb_span_str(below(r, 2) == 0 ? "a b default" : "default a");
    } else if (c->op == CB_OP_GROUP_PAUSE || c->op == CB_OP_LOAD_GROUP_PAUSE) {
        c->body = cb_span(&"12"[below(r, 2)], 1);
    } else if (c->op == CB_OP_PATTERN_PAUSE || c->op == CB_OP_LOAD_PATTERN_PAUSE) {
        c->pattern = cb_span_str(below(r, 2) == 0 ? "*" : "a*");
    } else if (c->op == CB_OP_NAMESPACE_CAPS) {
        c->id %= 8;
    } else if (c->op == CB_OP_SCHEDULES_SET || c->op == CB_OP_SCHEDULE_STEP) {
        set_schedule_fields(r, c);
    } else if (c->op == CB_OP_POLICIES_SET) {
        /* Every key for the tube a, in the order of cb_policy.def. */
        static const char policy[] = "\1a\377\17"
                                     "\2\0\0"
                                     "\0\0\0"
                                     "\1\0\1b"
                                     "\1\4\0"
                                     "\1\0\0"
                                     "\1\0\0"
                                     "\50\0\0"
                                     "\170\0\0"
                                     "\3\0\0"
                                     "\2\0\0"
                                     "\2\1\0";
        /* For the tube a: max-attempts, unique, dedup-window, resend-window, on-duplicate. For the
 * tube default: resend-window. */
        static const char later[] = "\1a\261\60"
                                    "\2\0\0"
                                    "\1\0\0"
                                    "\1\0\0"
                                    "\74\0\0"
                                    "\1\0\0"
                                    "\7default\200\20"
                                    "\74\0\0";
        c->body = cb_span(policy, below(r, 8) != 0 ? sizeof(policy) - 1 : 0);
        if (r->level >= JSM_LEVEL_RECEIPTS && below(r, 3) != 0) {
            c->body = cb_span(later, sizeof(later) - 1);
        }
        c->position = jsm_read_policies_version(r->machine);
    }
}

static void set_group_fields(struct run *r, struct cb_command *c)
{
    static const char *const bodies[] = {"[1,1]", "[1,2]", "[\"\\u0031\",3]", "[2,1]", "[3]"};
    if (c->op == CB_OP_PUT || c->op == CB_OP_LOAD_JOB) {
        c->body = cb_span_str(bodies[below(r, 5)]);
    } else if (c->op == CB_OP_POLICIES_SET) {
        static const enum cb_policy_key keys[] = {CB_POLICY_ORDERED, CB_POLICY_GROUP_CONCURRENCY,
                                                  CB_POLICY_EXPIRE, CB_POLICY_UNIQUE};
        struct cb_policy p = {
            .pattern = cb_span_str("*"),
            .values[CB_POLICY_GROUP] = {.is_set = true, .n = 1, .text = cb_span_str("0")}};
        for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
            p.values[keys[i]] = (struct cb_policy_value){.is_set = true, .n = below(r, 2)};
        }
        if (r->level >= JSM_LEVEL_ALLOWANCE) {
            p.values[CB_POLICY_GROUP_RATE] =
                (struct cb_policy_value){.is_set = true, .n = 2, .second = 3};
            p.values[CB_POLICY_GROUP_BACKOFF] = (struct cb_policy_value){.is_set = true, .n = 1};
        }
        cb_buf_clear(&r->body);
        cb_policy_encode(&r->body, &p);
        c->body = cb_buf_span(&r->body);
    }
}

/* Sets every field: the entry keeps only those of the operation. */
static void add_request(struct run *r)
{
    static const char *const tubes[] = {"default", "default", "a", "b"};
    struct cb_command c = {.op = random_op(r)};
#define CB_FIELD(name, type) memset(&c.name, 1, sizeof(c.name));
#include "common/base/cb_field.def"
    c.conn = 1 + below(r, 2);
    c.id = jsm_read_next_id(r->machine) - below(r, 4);
    c.pri = below(r, 2000);
    c.delay = below(r, 3);
    c.ttr = below(r, 8);
    c.count = below(r, 5);
    c.age_ns = below(r, 1000);
    c.tube = cb_span_str(tubes[below(r, 4)]);
    c.body = cb_span("0123456789", below(r, 11));
    if (r->level >= JSM_LEVEL_OPERATOR) {
        set_operator_fields(r, &c);
    }
    if (r->level >= JSM_LEVEL_RECEIPTS && jsm_index(r->machine) > ENTRIES * 2 / 3) {
        set_group_fields(r, &c);
    }
    if (c.op == CB_OP_PUT_TRACKED || c.op == CB_OP_PUT_LATE) { /* so that some are equal */
        c.pri = c.delay = c.ttr = 1;
        c.body.len %= 2;
    }
    if (cb_op_specs[c.op].role == CB_ROLE_OPERATOR) {
        c.conn = 0;
        add(r, (struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = c});
        return;
    }
    if ((c.op == CB_OP_CONN_CLOSE || c.op == CB_OP_CONN_HALF_CLOSE) && below(r, 4) != 0) {
        c.op = CB_OP_PUT;
    }
    r->request++;
    add(r,
        (struct jsm_item){
            .kind = JSM_ITEM_REQUEST, .session = r->session, .number = r->request, .command = c});
}

static void add_bookkeeping(struct run *r)
{
    static const enum jsm_item_kind kinds[] = {JSM_ITEM_RESUME, JSM_ITEM_ATTACHED, JSM_ITEM_ACK,
                                               JSM_ITEM_COUNTS, JSM_ITEM_CAPACITY, JSM_ITEM_SPACE,
                                               JSM_ITEM_CLOCK};
    struct jsm_item item = {.kind = kinds[below(r, sizeof kinds / sizeof *kinds)],
                            .session = r->session,
                            .capacity = {.jobs = 5000, .bytes = 50000}};
    if (r->level >= JSM_LEVEL_OPERATOR && item.kind == JSM_ITEM_CLOCK && below(r, 2) == 0) {
        item.kind = JSM_ITEM_DETACHED;
    }
    if (r->level >= JSM_LEVEL_OPERATOR) {
        add(r, (struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB,
                                 .number = 1 + below(r, (uint32_t)jsm_read_next_id(r->machine))});
        add(r, (struct jsm_item){
                   .kind = JSM_ITEM_CONN,
                   .session = r->session,
                   .command = {.op = CB_OP_CONN_SET, .conn = 2, .body = cb_span_str("a a")}});
    }
    if (r->level >= JSM_LEVEL_RECEIPTS && below(r, 4) == 0) {
        add(r, (struct jsm_item){.kind = JSM_ITEM_LOWER_LIMITS,
                                 .lowered = {below(r, 1000), below(r, 20), below(r, 3)}});
        add(r, (struct jsm_item){.kind = JSM_ITEM_TAG,
                                 .session = r->session,
                                 .number = r->request > 0 ? r->request : 1});
    }
    item.counter = below(r, cb_counter_count(r->level));
    item.number = item.kind == JSM_ITEM_SPACE ? below(r, 8) == 0 : r->request;
    add(r, item);
}

static void open_session(struct run *r, uint64_t index)
{
    if (r->session != 0 && below(r, 2) == 0) {
        add(r, (struct jsm_item){.kind = JSM_ITEM_END_SESSION, .session = r->session});
    }
    add(r, (struct jsm_item){.kind = JSM_ITEM_OPEN,
                             .name = cb_span_str("proxy"),
                             .address = cb_span_str("host:1"),
                             .incarnation = {.started_ns = index, .random = 7}});
    r->session = index;
    r->request = 0;
}

static void apply(struct run *r, uint64_t index)
{
    struct entry_header header = {
        .stamp_ns = index * 100 * CB_NS_PER_MS, .term = 1, .proposer = 1, .batch = index};
    if (jsm_level(r->machine) >= JSM_LEVEL_ALLOWANCE) {
        header.allowance = (struct jsm_allowance){true, (uint16_t)(index % 3)};
    }
    struct jsm_entry entry;
    struct cb_span bytes = entry_builder_finish(&r->builder, &header);
    assert_int_equal(entry_decode(&r->decoder, bytes, &header, &entry), ENTRY_OK);
    entry.checksum = (uint32_t)index;
    jsm_apply(r->machine, index, &entry);
    jsm_store_drain(&r->store, r->machine);
    r->digests.entries = cb_hash_seeded(bytes.ptr, bytes.len, r->digests.entries);
    r->digests.log = jsm_log_digest(r->machine);
    r->digests.records += jsm_state_digest(r->machine);
    r->has_blocked_group |= jsm_read_groups(r->machine, 0).blocked > 0;
    entry_builder_reset(&r->builder);
}

static struct digests run_level(uint32_t level)
{
    struct run r = {.level = level, .machine = jsm_create()};
    cb_rng_init(&r.rng, level);
    entry_builder_init(&r.builder);
    entry_decoder_init(&r.decoder);
    jsm_set_steps(r.machine, STEPS);
    if (level > JSM_LEVEL_FIRST) {
        add(&r, (struct jsm_item){
                    .kind = JSM_ITEM_LEVEL, .number = level, .name = cb_span_str("test")});
    }
    for (uint64_t index = 1; index <= ENTRIES; index++) {
        if (index % ENTRIES_PER_SESSION == 1) {
            open_session(&r, index);
        }
        if (level >= JSM_LEVEL_MOVE && index % 4 != 1) {
            add(&r, (struct jsm_item){.kind = JSM_ITEM_EXTEND_TTRS, .number = below(&r, 3000)});
        }
        for (int i = 0; i < ITEMS_PER_ENTRY; i++) {
            add_request(&r);
        }
        add_bookkeeping(&r);
        apply(&r, index);
    }
    assert_true(r.has_blocked_group || level < JSM_LEVEL_RECEIPTS);
    jsm_store_fini(&r.store);
    cb_buf_fini(&r.body);
    entry_decoder_fini(&r.decoder);
    entry_builder_fini(&r.builder);
    jsm_destroy(r.machine);
    return r.digests;
}

/* Covers the rows that the log above does not reveal, such as a stored field that stays 0. */
static uint64_t digest_rows(uint32_t level)
{
    static const struct {
        const char *text;
        uint32_t level;
    } rows[] = {
#define CB_OP(symbol, number, level, role, fields) {#number #role, level},
#include "common/base/cb_op.def"
#define CB_COUNTER(symbol, key, level) {key, level},
#include "common/base/cb_counter.def"
#define CB_STAT(name, type, key, level) {key #type, level},
#define CB_STORED(name, type, key, level, tag) {key #type #tag, level},
#include "common/base/cb_job_stat.def"
#define CB_STAT(name, type, key, level) {key #type, level},
#define CB_STORED(name, type, key, level, tag) {key #type #tag, level},
#include "common/base/cb_tube_stat.def"
#define CB_EXTRA(name, type, level, tag) {#type #tag, level},
#include "common/base/cb_extra.def"
#define CB_POLICY_KEY(symbol, name, syntax, level, ...) {name #syntax, level},
#include "common/base/cb_policy.def"
#define CB_POLICY_ACTION(symbol, name, level) {name, level},
#include "common/base/cb_policy_action.def"
    };
    uint64_t digest = 0;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_in_range(rows[i].level, JSM_LEVEL_FIRST, JSM_LEVEL_MAX);
        if (rows[i].level <= level) {
            digest = cb_hash_seeded(rows[i].text, strlen(rows[i].text), digest);
        }
    }
    return digest;
}

static void new_counters_are_appended(void **state)
{
    (void)state;
#define CB_COUNTER(symbol, key, level) assert_true(JSM_CMD_##symbol < cb_counter_count(level));
#include "common/base/cb_counter.def"
}

static void each_level_writes_its_recorded_bytes(void **state)
{
    (void)state;
    unsigned n_changed = 0;
    for (uint32_t level = JSM_LEVEL_FIRST; level <= JSM_LEVEL_MAX; level++) {
        struct digests d = run_level(level);
        d.rows = digest_rows(level);
        if (memcmp(&d, &recorded[level], sizeof d) != 0) {
            print_error("not as recorded: [%u] = {0x%016jx, 0x%016jx, 0x%016jx, 0x%016jx},\n",
                        level, (uintmax_t)d.entries, (uintmax_t)d.log, (uintmax_t)d.records,
                        (uintmax_t)d.rows);
            n_changed++;
        }
    }
    assert_int_equal(n_changed, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_counters_are_appended),
        cmocka_unit_test(each_level_writes_its_recorded_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
