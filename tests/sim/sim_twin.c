/* A member's data directory is copied to another host, and a node is started there while the member
 * runs. The copy must end before it takes part, and the member must go on.
 *
 * Only the notes are copied, since a node reads no more before it is let in. A copy that no member
 * could tell from the original is beyond what is promised, and is taken away at that moment. */
#include <string.h>

#include "common/base/cb_mem.h"
#include "sim/sim_faults_internal.h"

/* Above what members_twin.c needs to be certain. */
#define LIFE_MAX_NS SECONDS(30)

struct sim_twin {
    struct sim_node *of; /* whose links and clock it shares */
    struct fake_process process;
    struct store_mem_disk *disk;
    struct store *store;
    struct members *members;
    uint64_t timer_ns;
    uint64_t begun_ns;
};

static void on_end(void *arg)
{
    struct sim_twin *c = arg;
    c->of->sim->copy = NULL;
    members_destroy(c->members);
    store_close(c->store);
    store_mem_disk_destroy(c->disk); /* the process stays: calls on their way look at it */
}

[[noreturn]] static void end(struct sim_twin *c)
{
    struct sim *s = c->of->sim;
    fake_process_end(&c->process);
    sim_at(s, sim_now(s), on_end, c);
    longjmp(s->dead, 1);
}

static void die(void *data, const char *sentence)
{
    struct sim_twin *c = data;
    if (strstr(sentence, "is a copy") == NULL) {
        sim_fail(c->of->sim, "copy", "a copy ends for another reason: %s", sentence);
    }
    c->of->sim->counters.copies_refused++;
    end(c);
}

/* Other faults, and changes of the members, can hide the original from those who are asked. */
static bool is_plain_to_see(const struct sim *s)
{
    uint32_t harmless = 1u << SIM_FAULT_COPY | 1u << SIM_FAULT_PROXY | 1u << SIM_FAULT_CLIENT |
                        1u << SIM_FAULT_GAP | 1u << SIM_FAULT_TRANSFER | 1u << SIM_FAULT_DISK_LOW;
    return (s->faults_so_far & ~harmless) == 0 && !sim_has(s, SIM_FAULT_TIMELY) &&
           sim_is_safety(s) && s->options.first > 1 && s->options.nodes == s->options.first;
}

static void on_admitted(void *data)
{
    struct sim_twin *c = data;
    if (is_plain_to_see(c->of->sim)) {
        sim_fail(c->of->sim, "copy", "a copy of node %u takes part beside it", (unsigned)c->of->id);
    }
    end(c);
}

static void on_timer(void *arg)
{
    struct sim_twin *c = arg;
    struct sim *s = c->of->sim;
    if (sim_now(s) - c->begun_ns > LIFE_MAX_NS) {
        sim_fail(s, "copy", "a copy of node %u neither ends nor takes part", (unsigned)c->of->id);
    }
    if (sim_now(s) == c->timer_ns) {
        members_timer_fired(c->members);
    }
}

static void set_timer(void *data, uint64_t at_ns)
{
    struct sim_twin *c = data;
    uint64_t at = fake_moment_of_ns(&c->of->fake->process, at_ns), now = sim_now(c->of->sim);
    c->timer_ns = at > now ? at : now;
    fake_at(&c->process, c->timer_ns, on_timer, sim_drop_nothing, c);
}

static void call(void *data, const struct peers_call *what)
{
    struct sim_twin *c = data;
    sim_call(&c->process, c->of, what);
}

static void copy_notes(struct store *from, struct store *to)
{
    static const char *const names[] = {"id", "bootstrap", "founding", "members"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct cb_buf value = CB_BUF_NULL;
        struct store_error err;
        if (store_get_local(from, names[i], &value, &err) == STORE_OK) {
            CB_ASSERT(store_set_local(to, names[i], cb_buf_span(&value), &err) == STORE_OK);
        }
        cb_buf_fini(&value);
    }
}

void sim_fault_copy(struct sim *s)
{
    struct sim_node *n = sim_fault_any_node(s);
    struct members_config config;
    if (s->copy != NULL || !n->is_started || sim_leader(s) == NULL) {
        return;
    }
    struct sim_twin *c = s->copy = cb_calloc(1, sizeof *c);
    sim_trace(s, "a copy of n%u starts", (unsigned)n->id);
    c->of = n;
    c->begun_ns = sim_now(s);
    c->disk = store_mem_disk_create(SIM_STORE_CLUSTER);
    c->store = store_mem_open(&(struct store_mem_options){.disk = c->disk, .is_immediate = true});
    copy_notes(n->store, c->store);
    fake_process_init(&c->process, s->world);
    fake_process_start(&c->process);
    sim_members_config(n, &config);
    config.identity.store = c->store;
    config.identity.data = c;
    config.identity.die = die;
    const struct members_events events = {.data = c, .take_part = on_admitted};
    c->members =
        members_create(&config, &events, &(struct peers_net){c, &n->clock, call, set_timer});
    members_start(c->members);
}
