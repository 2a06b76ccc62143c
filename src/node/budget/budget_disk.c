#include "node/budget/budget.h"

#include "common/base/cb_math.h"

/* A job's records without the body, with LMDB's overhead. */
#define JOB_BYTES 200
/* Spare and partly used files of the log, beyond the entries that it keeps. */
#define LOG_SLACK (3 * CB_RAFT_SEGMENT_SIZE)
#define LOG_MIN (6 * CB_MIB)
/* The log is kept for a member that fetches the state up to this multiple of state and log. That is
 * enough while clients write at up to 80 % of the member's speed. */
#define PIN_FACTOR 4
/* Disk space of an extended log. A state transfer costs more for a larger queue, so the limit grows
 * with the queue. The maximum limits what a leader reads if it restarts meanwhile, and the
 * entries that it frees at once. */
#define EXTENDED_MIN (64 * CB_MIB)
#define EXTENDED_MAX (1024 * CB_MIB)
#define EXTENDED_PER_QUEUE 4
#define PAGE_BYTES 4096
/* Compaction must return this multiple of what it writes, and at least this many bytes. */
#define WASTE_FACTOR 3
#define WASTE_MIN (64 * CB_MIB)
#define WASTE_MIN_WHEN_LOW (4 * CB_MIB)
/* Most space that compaction leaves to the log and to commits while it runs. */
#define COMPACTION_MARGIN (64 * CB_MIB)
/* What clients can write while the history notices that it must yield. */
#define HISTORY_MARGIN (32 * CB_MIB)

uint64_t budget_queue_disk(struct budget_queue queue)
{
    return queue.jobs * JOB_BYTES + queue.body_bytes;
}

uint64_t budget_free(const struct budget_disk *disk)
{
    if (disk->fs_free == BUDGET_UNLIMITED) {
        return BUDGET_UNLIMITED;
    }
    /* A job passes through the log, which cannot use the database's free pages. */
    bool log_fits = disk->fs_free + disk->log_files >= LOG_SLACK + 2 * LOG_MIN;
    /* Spare files that the log keeps after a backlog must not block an emptied queue. They already
     * hold part of what the reserve is for. */
    uint64_t spare = cb_min(cb_excess(disk->log_files, LOG_SLACK + disk->queue),
                            cb_min(disk->reserve / 4, disk->fs_free));
    uint64_t space = disk->fs_free + spare + (log_fits ? disk->db_reusable : 0);
    return cb_excess(cb_min(space, disk->map_free), disk->uncommitted);
}

uint64_t budget_free_wanted(uint64_t reserve, uint64_t queue_bytes, bool was_low)
{
    /* The margin is never more than workers can free. */
    return reserve + (was_low ? cb_min(reserve, queue_bytes) / 4 : 0);
}

struct budget_log budget_log(const struct budget_disk *disk, const struct budget_memory *memory)
{
    uint64_t fs_free = cb_min(disk->fs_free, INT64_MAX);
    /* A long log spares a follower from fetching the state, which is cheap for a small queue. So
     * the log of a small queue shrinks, and yields the space that puts need. */
    uint64_t above_reserve =
        cb_excess(fs_free + disk->db_reusable + disk->log_files, disk->reserve + LOG_SLACK);
    uint64_t useful = cb_max(disk->queue, cb_min(memory->log, above_reserve) / 2);
    /* The log may exceed its limit by a third, and the largest entries fill only half a file. */
    uint64_t fits = cb_excess(fs_free + disk->log_files, LOG_SLACK) / 3;
    uint64_t pinned = cb_min(memory->pinned_log, PIN_FACTOR * (disk->queue + memory->log / 2));
    return (struct budget_log){
        .bytes = cb_clamp(cb_min(useful, fits), LOG_MIN, memory->log),
        .pinned_bytes = pinned,
        .pinned_disk_bytes = cb_excess(fs_free, disk->reserve + LOG_SLACK),
    };
}

struct budget_extended_log budget_extended_log(const struct budget_disk *disk,
                                               const struct budget_memory *memory,
                                               uint64_t unused)
{
    /* Both limits fall as the queue grows, so the log yields before a put is refused. */
    uint64_t space = cb_min(disk->fs_free, INT64_MAX) + disk->log_files;
    uint64_t fits = cb_excess(space, disk->reserve + LOG_SLACK) / 4;
    uint64_t useful = cb_min(EXTENDED_MIN + EXTENDED_PER_QUEUE * disk->queue, EXTENDED_MAX);
    /* libraft's tables never shrink, so the memory limits the number of entries too. */
    return (struct budget_extended_log){
        .memory_bytes = memory->log + cb_min(memory->pinned_log, unused / 4),
        .disk_bytes = cb_min(cb_min(useful, fits), memory->total / 2),
    };
}

uint64_t budget_changes(const struct budget_disk *disk, const struct budget_memory *memory)
{
    /* The pages that a commit frees can be reused only two commits later. */
    uint64_t bytes = cb_min(budget_free(disk) / 3, memory->total / 8);
    return cb_max(bytes / PAGE_BYTES, CB_ENTRY_COMMANDS_MAX);
}

uint64_t budget_copy_floor(const struct budget_disk *disk)
{
    /* A full cluster can still be backed up: a copy may then use a quarter of what is left. */
    return cb_min(cb_max(disk->reserve, LOG_SLACK), budget_free(disk) / 4 * 3);
}

bool budget_wants_compaction(const struct budget_disk *disk)
{
    uint64_t waste = cb_excess(disk->db_file, disk->db_live);
    uint64_t least = disk->fs_free < disk->reserve ? WASTE_MIN_WHEN_LOW : WASTE_MIN;
    return waste >= cb_max(least, WASTE_FACTOR * disk->db_live);
}

bool budget_compaction_helps(const struct budget_disk *disk)
{
    return cb_excess(disk->db_file, disk->db_live) >= cb_max(WASTE_MIN_WHEN_LOW, disk->db_live / 4);
}

uint64_t budget_compaction_space(const struct budget_disk *disk)
{
    return disk->db_live + disk->db_live / 8 + cb_min(disk->db_live, COMPACTION_MARGIN);
}

/* Returns true if `free` is below `needed` and a margin, and the file makes the difference. A small
 * file gets a small margin, because little is lost if it yields too late. */
static bool is_in_the_way(uint64_t file_bytes, uint64_t free, uint64_t needed, uint64_t margin)
{
    return file_bytes > 0 && free < needed + cb_min(margin, 4 * file_bytes) &&
           free + file_bytes >= needed;
}

struct budget_history
budget_history(const struct budget_disk *disk, uint64_t file_bytes, bool is_fetching)
{
    uint64_t fs_free = cb_min(disk->fs_free, INT64_MAX);
    /* The address space can limit puts too, but the history takes none of it. */
    struct budget_disk mapped = *disk;
    mapped.map_free = BUDGET_UNLIMITED;
    uint64_t free = budget_free(&mapped);
    uint64_t margin = cb_min(disk->reserve / 2, HISTORY_MARGIN);
    /* Trimming takes time, so it leaves a second reserve. */
    uint64_t others =
        2 * disk->reserve + LOG_SLACK + budget_compaction_space(disk) + disk->uncommitted;
    return (struct budget_history){
        .bytes_max = cb_excess(fs_free + file_bytes, others),
        /* The space that deleting the file has freed must not go to a new file. */
        .is_low = free < disk->reserve + margin + (file_bytes == 0 ? HISTORY_MARGIN / 2 : 0),
        .must_yield = is_in_the_way(file_bytes, free, disk->reserve, margin) ||
                      (budget_wants_compaction(disk) &&
                       is_in_the_way(file_bytes, fs_free, budget_compaction_space(disk), 0)) ||
                      (is_fetching && is_in_the_way(file_bytes, fs_free, 0, HISTORY_MARGIN)),
    };
}

uint64_t budget_compaction_floor(const struct budget_disk *disk)
{
    return cb_min(disk->db_live, COMPACTION_MARGIN) / 2;
}
