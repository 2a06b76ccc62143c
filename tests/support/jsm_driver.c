#include "support/jsm_driver.h"

#include <stdio.h>
#include <time.h>

#include "common/base/cb_math.h"

#define DRAIN_BYTES (4 * CB_MIB) /* as CORE_FLUSH_BYTES */

static uint64_t cpu_ns(void)
{
    struct timespec ts;
    CB_ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts) == 0);
    return (uint64_t)ts.tv_sec * CB_NS_PER_S + (uint64_t)ts.tv_nsec;
}

static void drop_record(void *data, struct cb_span key, struct cb_span value)
{
    (void)data;
    (void)key;
    (void)value;
}

static void drop_key(void *data, struct cb_span key)
{
    drop_record(data, key, CB_SPAN_NULL);
}

static void drain(struct jsm_driver *d)
{
    uint64_t start_ns = cpu_ns();
    jsm_drain(d->machine, &(struct jsm_record_sink){.put = drop_record, .del = drop_key});
    jsm_shed_bodies(d->machine);
    d->drain_ns = cb_max(d->drain_ns, cpu_ns() - start_ns);
}

static void apply(struct jsm_driver *d)
{
    for (unsigned s = 0; s < JSM_DRIVER_SESSIONS && !d->holds_acks; s++) {
        d->items[d->n_items++] =
            (struct jsm_item){.kind = JSM_ITEM_ACK, .session = d->sessions[s], .number = CB_ID_MAX};
    }
    const struct jsm_entry e = {.stamp_ns = d->stamp_ns, .items = d->items, .n_items = d->n_items};
    uint64_t start_ns = cpu_ns();
    jsm_apply(d->machine, jsm_index(d->machine) + 1, &e);
    uint64_t took_ns = cpu_ns() - start_ns;
    const struct jsm_memory memory = jsm_read_memory(d->machine);
    d->total_ns += took_ns;
    d->apply_ns = cb_max(d->apply_ns, took_ns);
    d->peak_bytes = cb_max(d->peak_bytes, jsm_memory_total(&memory));
    d->n_items = d->steps = 0;
    d->bytes = 0;
    if (jsm_dirty_bytes(d->machine) >= DRAIN_BYTES) {
        drain(d);
    }
}

void jsm_driver_flush(struct jsm_driver *d)
{
    if (d->n_items > 0) {
        apply(d);
    }
}

void jsm_driver_add(struct jsm_driver *d, struct jsm_item item)
{
    struct cb_span *tube = &item.command.tube;
    if (tube->len > 0) {
        tube->ptr = memcpy(d->names[d->n_items], tube->ptr, tube->len);
    }
    d->items[d->n_items++] = item;
    d->steps += jsm_read_item_steps(d->machine, &item);
    d->bytes += item.command.body.len;
    if (d->n_items == JSM_DRIVER_ITEMS || d->steps >= CB_DUE_PER_ENTRY_MAX ||
        d->bytes >= CB_BATCH_SIZE_LARGE) {
        apply(d);
    }
}

void jsm_driver_request(struct jsm_driver *d, unsigned session, struct cb_command command)
{
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_REQUEST,
                                        .session = d->sessions[session],
                                        .number = ++d->requests[session],
                                        .command = command});
}

void jsm_driver_tube(
    struct jsm_driver *d, unsigned session, uint64_t conn, enum cb_op op, unsigned number)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "tube-%u", number);
    jsm_driver_request(d, session,
                       (struct cb_command){.op = op, .conn = conn, .tube = cb_span_str(name)});
}

void jsm_driver_set_policies(struct jsm_driver *d, struct cb_span set)
{
    const struct cb_command command = {
        .op = CB_OP_POLICIES_SET, .position = jsm_read_policies_version(d->machine), .body = set};
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_OPERATION, .command = command});
    jsm_driver_flush(d);
}

void jsm_driver_wait(struct jsm_driver *d, uint64_t seconds)
{
    const struct jsm *m = d->machine;
    jsm_driver_flush(d);
    d->stamp_ns += seconds * CB_NS_PER_S;
    do {
        uint64_t ids[JSM_DRIVER_ITEMS];
        d->n_items = jsm_read_overdue(m, d->stamp_ns, ids, JSM_DRIVER_ITEMS);
        for (uint32_t i = 0; i < d->n_items; i++) {
            d->items[i] = (struct jsm_item){.kind = JSM_ITEM_EXPIRE_JOB, .number = ids[i]};
        }
        apply(d);
    } while (cb_min(jsm_next_due_ns(m), jsm_next_chore_ns(m)) <= d->stamp_ns);
    drain(d);
}

void jsm_driver_init(struct jsm_driver *d, uint64_t body_cache)
{
    static const char names[] = "ab";
    memset(d, 0, sizeof(*d));
    d->machine = jsm_create();
    d->stamp_ns = CB_NS_PER_S;
    jsm_keep_bodies(d->machine, body_cache);
    jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_LEVEL, .number = JSM_LEVEL_MAX});
    for (unsigned s = 0; s < JSM_DRIVER_SESSIONS; s++) {
        jsm_driver_add(d, (struct jsm_item){.kind = JSM_ITEM_OPEN, .name = cb_span(&names[s], 1)});
        d->sessions[s] = jsm_index(d->machine) + 1;
        jsm_driver_request(d, s, (struct cb_command){.op = CB_OP_CONN_OPEN, .conn = 1});
        jsm_driver_flush(d);
    }
}

void jsm_driver_fini(struct jsm_driver *d)
{
    jsm_destroy(d->machine);
}
