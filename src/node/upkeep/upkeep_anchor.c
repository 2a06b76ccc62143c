/* The file has, little-endian:
 *
 *     u32 version | u64 boot id, index, cluster_ns, boot_ns | u64 checksum of all before
 *
 * It is overwritten in place, which needs no free space. It is never synced: only a reboot loses
 * the page cache, and a reboot voids the content. It is inside `state`, so that `restore` and
 * `recover` remove it together with the cluster that it belongs to. */
#include "node/upkeep/upkeep_anchor.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_hash.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_file.h"
#include "node/datadir/datadir.h"
#include "node/loop/loop.h"

#define VERSION 1u
#define CHECKED_SIZE (4 + 4 * 8)
#define FILE_SIZE (CHECKED_SIZE + 8)
#define PROC_FILE_MAX 256
/* Limits the saved point's error. A follower's cluster clock runs at the leader's rate. */
#define DRIFT_MAX_NS (100 * CB_NS_PER_MS)
/* Limits the rate of writes that correct drift or repeat a failed write. */
#define REWRITE_NS CB_NS_PER_S

struct upkeep_anchor {
    char path[PATH_MAX];
    int fd; /* -1: not open yet */
    uint64_t boot_id;
    bool is_writing; /* the worker owns this struct, except for this field */
    bool has_failed;
    struct upkeep_anchor_point point; /* of the last write */
};

static bool append_proc_file(const char *proc, const char *name, struct cb_buf *text)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", proc, name);
    size_t before = cb_buf_len(text);
    return cb_file_read(path, PROC_FILE_MAX, text) == 0 && cb_buf_len(text) > before;
}

uint64_t upkeep_anchor_boot_id(const char *proc)
{
    struct cb_buf text = CB_BUF_NULL;
    uint64_t id = 0;
    if (append_proc_file(proc, "sys/kernel/random/boot_id", &text)) {
        /* A time namespace shifts CLOCK_BOOTTIME. A kernel without them lacks the file. */
        (void)append_proc_file(proc, "self/timens_offsets", &text);
        id = cb_hash(cb_buf_span(&text).ptr, cb_buf_len(&text));
    }
    cb_buf_fini(&text);
    return id;
}

static void open_file(struct upkeep_anchor *a)
{
    if (a->fd < 0 && a->boot_id != 0) {
        a->fd = open(a->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    }
}

static bool read_point(const struct upkeep_anchor *a, struct upkeep_anchor_point *out)
{
    uint8_t bytes[FILE_SIZE];
    if (a->fd < 0 || pread(a->fd, bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes)) {
        return false;
    }
    struct cb_reader r;
    cb_reader_init(&r, cb_span(bytes, sizeof(bytes)));
    uint32_t version = cb_get_u32(&r);
    uint64_t boot_id = cb_get_u64(&r);
    out->index = cb_get_u64(&r);
    out->cluster_ns = cb_get_u64(&r);
    out->boot_ns = cb_get_u64(&r);
    return version == VERSION && boot_id == a->boot_id && out->cluster_ns <= CB_CLUSTER_CLOCK_MAX &&
           cb_get_u64(&r) == cb_hash(bytes, CHECKED_SIZE);
}

struct upkeep_anchor *upkeep_anchor_open(const char *data_dir,
                                         uint64_t boot_id,
                                         uint64_t boot_ns,
                                         struct upkeep_anchor_point *saved)
{
    struct upkeep_anchor *a = cb_calloc(1, sizeof(*a));
    datadir_path(data_dir, "state/clock", a->path);
    a->fd = -1;
    a->boot_id = boot_id;
    open_file(a);
    if (!read_point(a, saved) || saved->boot_ns > boot_ns) {
        *saved = (struct upkeep_anchor_point){0};
    }
    return a;
}

void upkeep_anchor_close(struct upkeep_anchor *a)
{
    CB_ASSERT(!a->is_writing);
    if (a->fd >= 0) {
        (void)close(a->fd);
    }
    cb_free(a);
}

static void write_point(void *arg)
{
    struct upkeep_anchor *a = arg;
    struct cb_buf b = CB_BUF_NULL;
    cb_put_u32(&b, VERSION);
    cb_put_u64(&b, a->boot_id);
    cb_put_u64(&b, a->point.index);
    cb_put_u64(&b, a->point.cluster_ns);
    cb_put_u64(&b, a->point.boot_ns);
    cb_put_u64(&b, cb_hash(cb_buf_span(&b).ptr, CHECKED_SIZE));
    open_file(a);
    a->has_failed = a->fd < 0 || pwrite(a->fd, cb_buf_span(&b).ptr, FILE_SIZE, 0) != FILE_SIZE;
    cb_buf_fini(&b);
}

static void on_written(void *arg)
{
    struct upkeep_anchor *a = arg;
    a->is_writing = false;
}

static bool
needs_write(const struct upkeep_anchor *a, const struct upkeep_anchor_point *now, uint64_t begun)
{
    if (a->point.index < cb_max(begun, 1)) {
        return true;
    }
    uint64_t age_ns = cb_excess(now->boot_ns, a->point.boot_ns);
    uint64_t expected_ns = a->point.cluster_ns + age_ns;
    uint64_t drift_ns = cb_max(expected_ns, now->cluster_ns) - cb_min(expected_ns, now->cluster_ns);
    return age_ns >= REWRITE_NS && (a->has_failed || drift_ns > DRIFT_MAX_NS);
}

void upkeep_anchor_keep(struct upkeep_anchor *a,
                        struct uv_loop_s *loop,
                        const struct upkeep_anchor_point *now,
                        uint64_t begun)
{
    if (!a->is_writing && a->boot_id != 0 && now->index >= cb_max(begun, 1) &&
        needs_write(a, now, begun)) {
        a->point = *now;
        a->is_writing = true;
        loop_work(loop, "clock-anchor", write_point, on_written, a);
    }
}
