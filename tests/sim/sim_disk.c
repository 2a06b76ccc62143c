/* Disks that are small or hang, and the backups and compactions that run on them. */
#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/wire/wire_cluster.h"
#include "node/store/store_dump.h"
#include "sim/sim_faults_internal.h"

/* One flood fills a small disk up to its reserve. */
#define FLOOD_BYTES (56 * CB_MIB)
#define FLOODS_MAX 3

enum { HANGS_LOG = 1, HANGS_DATABASE = 2 };

uint64_t sim_disk_free(void *node)
{
    const struct sim_node *n = node;
    if (!n->sim->options.has_small_disks) {
        return SIM_LARGE_DISK;
    }
    return cb_excess(SIM_SMALL_DISK,
                     fake_log_disk_bytes(&n->fake->files) + n->db_file + n->db_second);
}

void sim_fault_flood(struct sim *s)
{
    if (s->options.has_small_disks && s->counters.floods < FLOODS_MAX) {
        s->counters.floods++;
        sim_client_shared_flood(s->shared, FLOOD_BYTES);
    }
}

/* ---- hung disks ---- */

void sim_disk_set_hung(struct sim *s, unsigned who, uint64_t parts)
{
    struct sim_node *n = &s->nodes[who];
    n->fake->files.is_stalled = (parts & HANGS_LOG) != 0;
    n->db_is_hung = (parts & HANGS_DATABASE) != 0;
}

/* `only` NULL: on all nodes. */
static void hang(struct sim *s, const struct sim_node *only, uint64_t parts, uint64_t ns)
{
    for (unsigned id = 1; id <= s->options.nodes; id++) {
        if (only == NULL || only->id == id) {
            sim_trace(s, "n%u: disk hangs (%u) for %u ms", id, (unsigned)parts,
                      (unsigned)(ns / CB_NS_PER_MS));
            s->counters.disks_hung++;
            sim_disk_set_hung(s, id, parts);
            sim_fault_mend_in(s, ns, sim_disk_set_hung, id, 0);
        }
    }
}

void sim_fault_hung_disk(struct sim *s)
{
    uint64_t parts = sim_between(s, HANGS_LOG, HANGS_LOG | HANGS_DATABASE);
    uint64_t ns = sim_between(s, MILLIS(100), SECONDS(20));
    hang(s, sim_one_in(s, 4) ? NULL : sim_fault_any_node(s), parts, ns);
}

void sim_fault_slow_grant(struct sim *s, uint64_t ttr_ns)
{
    if (sim_is_safety(s) && sim_has(s, SIM_FAULT_HUNG_DISK) && ttr_ns <= SECONDS(6) &&
        sim_one_in(s, 20)) {
        hang(s, NULL, HANGS_LOG, sim_between(s, ttr_ns / 2, ttr_ns / 4 * 5));
    }
}

/* ---- backups and compactions ---- */

static void request_part(void *node)
{
    struct sim_node *n = node;
    core_state_asked(n->core, WIRE_BACKUP_ID_FIRST, &n->backup, &n->backup);
}

/* As the tool does, it requests every entry that has been applied. */
static void begin_backup(void *node)
{
    struct sim_node *n = node;
    n->backup = (struct core_state_ask){.at_least = core_applied(n->core)->index};
    request_part(n);
}

static void check_first_part(const struct sim_node *n, struct cb_span bytes)
{
    struct store_dump_reader reader;
    struct store_meta meta;
    struct store_error err;
    store_dump_reader_init(&reader);
    store_dump_reader_feed(&reader, bytes);
    if (store_dump_read_header(&reader, SIM_STORE_CLUSTER, &meta, &err) != STORE_OK) {
        sim_fail(n->sim, "backup", "the backup of node %u has no valid header", (unsigned)n->id);
    }
    if (meta.index < n->backup.at_least) {
        sim_fail(n->sim, "backup",
                 "the backup of node %u ends at index %" PRIu64 ", but began after %" PRIu64,
                 (unsigned)n->id, meta.index, n->backup.at_least);
    }
    store_dump_reader_fini(&reader);
}

static void run_on(struct sim_node *n, uint64_t in_ns, void (*run)(void *node))
{
    if (n->is_started) {
        fake_at(&n->fake->process, sim_now(n->sim) + in_ns, run, sim_drop_nothing, n);
    }
}

void sim_disk_backup_replied(struct sim_node *n, const struct core_state_part *part)
{
    struct sim *s = n->sim;
    if (part->result == CORE_STATE_PART && part->part == 0) {
        check_first_part(n, part->bytes);
    }
    if (part->result == CORE_STATE_PART && !part->is_last) {
        s->counters.backup_parts++;
        n->backup = (struct core_state_ask){.copy = part->copy, .part = part->part + 1};
        run_on(n, sim_is_safety(s) ? sim_between(s, 0, SECONDS(10)) : 0, request_part);
    }
}

void sim_fault_backup(struct sim *s)
{
    run_on(sim_fault_any_node(s), 0, begin_backup);
}

static void request_compaction(void *node)
{
    const struct sim_node *n = node;
    struct cb_buf error = CB_BUF_NULL;
    sim_trace(n->sim, "n%u is to compact: %d", (unsigned)n->id, core_compact(n->core, &error));
    cb_buf_fini(&error);
}

void sim_fault_compact(struct sim *s)
{
    for (unsigned id = 1; id <= s->options.nodes; id++) {
        run_on(&s->nodes[id], sim_between(s, 0, SECONDS(1)), request_compaction);
    }
}
