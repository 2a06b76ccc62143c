/* Replaying a binlog. Bodies stay in the mapped files. */
#include "ctl/archive/binlog.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "common/base/cb_mem.h"
#include "ctl/archive/binlog_record.h"

struct living {
    struct cb_list link;
    struct archive_job job;
};

struct mapping {
    void *base; /* NULL: the file is empty */
    size_t len;
};

struct binlog {
    struct cb_buf *damage, *error;
    int lock;
    struct mapping *files;
    size_t n_files;
    struct cb_list jobs;
    struct cb_map by_id;
    uint64_t last_id, last_rank;
};

static void drop(struct binlog *b, struct living *l)
{
    (void)cb_map_remove(&b->by_id, l->job.id);
    cb_list_remove(&l->link);
    cb_free(l);
}

static void apply(struct binlog *b, enum binlog_record kind, struct archive_job job)
{
    struct living *l = cb_map_get(&b->by_id, job.id);
    b->last_id = job.id > b->last_id ? job.id : b->last_id;
    if (l == NULL && kind != BINLOG_JOB) {
        return; /* its first file is gone: it was deleted, or is written again further on */
    }
    if (kind == BINLOG_DELETE) {
        drop(b, l);
        return;
    }
    if (l == NULL) {
        l = cb_calloc(1, sizeof(*l));
        cb_list_init(&l->link);
        cb_list_push_back(&b->jobs, &l->link);
        cb_map_put(&b->by_id, job.id, l);
    }
    if (kind == BINLOG_CHANGE) {
        job.tube = l->job.tube;
        job.body = l->job.body;
    }
    if (job.state == ARCHIVE_BURIED) {
        bool is_compaction = kind == BINLOG_JOB && l->job.state == ARCHIVE_BURIED;
        job.rank = is_compaction ? l->job.rank : ++b->last_rank;
    }
    l->job = job;
}

static size_t len_without_zeros(struct cb_span s)
{
    while (s.len > 0 && s.ptr[s.len - 1] == 0) {
        s.len--;
    }
    return s.len;
}

static bool replay(struct binlog *b, const char *path, struct cb_span file)
{
    struct cb_span rest = file;
    uint64_t version = file.len >= 4 ? cb_load_le(file.ptr, 4) : 0;
    if (version == BINLOG_VERSION) {
        struct archive_job job;
        enum binlog_record kind;
        rest = cb_span(file.ptr + 4, file.len - 4);
        while ((kind = binlog_record_decode(&rest, &job)) != BINLOG_NONE) {
            apply(b, kind, job);
        }
    } else if (version != 0) {
        return archive_fail(
            b->error,
            "%s has binlog version %" PRIu64
            ", and only %d can be read; the proxy's --migrate-from works with any beanstalkd",
            path, version, BINLOG_VERSION);
    }
    size_t unread = len_without_zeros(rest);
    if (unread > 0) {
        cb_buf_printf(b->damage,
                      "%s is damaged at byte %zu: %zu bytes from there on are left out\n", path,
                      file.len - rest.len, unread);
    }
    return true;
}

static bool read_file(struct binlog *b, const char *dir, const char *name)
{
    char path[PATH_MAX];
    struct stat st;
    struct mapping m = {0};
    archive_path(path, "%s/%s", dir, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return archive_fail_errno(b->error, "open", path);
    }
    if (fstat(fd, &st) != 0) {
        m.base = MAP_FAILED;
    } else if (st.st_size > 0) {
        m.len = (size_t)st.st_size;
        m.base = mmap(NULL, m.len, PROT_READ, MAP_PRIVATE, fd, 0);
    }
    (void)close(fd);
    if (m.base == MAP_FAILED) {
        return archive_fail_errno(b->error, "read", path);
    }
    b->files[b->n_files++] = m;
    return replay(b, path, cb_span(m.base, m.len));
}

static bool read_files(struct binlog *b, const char *dir)
{
    struct dirent **names;
    int n = scandir(dir, &names, binlog_record_is_file, versionsort);
    if (n < 0) {
        return archive_fail_errno(b->error, "read the directory", dir);
    }
    bool ok = n > 0 ||
              archive_fail(b->error,
                           "%s has no files binlog.N; name the directory of beanstalkd's -b", dir);
    b->files = cb_calloc((size_t)n + 1, sizeof(*b->files));
    for (int i = 0; i < n; i++) {
        ok = ok && read_file(b, dir, names[i]->d_name);
        free(names[i]);
    }
    free(names);
    return ok;
}

static bool lock(struct binlog *b, const char *dir)
{
    char path[PATH_MAX];
    archive_path(path, "%s/lock", dir);
    b->lock = open(path, O_RDONLY | O_CLOEXEC);
    if (b->lock < 0) {
        return errno == ENOENT || archive_fail_errno(b->error, "open", path);
    }
    return fcntl(b->lock, F_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0 ||
           archive_fail(b->error,
                        "a beanstalkd runs on %s, so its jobs would be done twice; stop it, or use "
                        "the proxy's --migrate-from",
                        dir);
}

static bool check_sizes(const struct binlog *b)
{
    CB_LIST_FOREACH(it, &b->jobs)
    {
        const struct archive_job *job = &CB_CONTAINER(it, struct living, link)->job;
        if (job->body.len > CB_JOB_SIZE_MAX) {
            return archive_fail(b->error,
                                "job %" PRIu64 " has %zu bytes, and coolbeans takes %zu at most; "
                                "finish or delete it in beanstalkd first",
                                job->id, job->body.len, (size_t)CB_JOB_SIZE_MAX);
        }
    }
    return true;
}

struct binlog *binlog_open(const char *dir, struct cb_buf *damage, struct cb_buf *error)
{
    struct binlog *b = cb_malloc(sizeof(*b));
    *b = (struct binlog){.damage = damage, .error = error};
    cb_list_init(&b->jobs);
    cb_map_init(&b->by_id);
    if (!lock(b, dir) || !read_files(b, dir) || !check_sizes(b)) {
        binlog_close(b);
        return NULL;
    }
    return b;
}

static int by_id(const void *a, const void *b)
{
    const struct archive_job *const *x = a;
    const struct archive_job *const *y = b;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

bool binlog_read(const struct binlog *b, uint64_t now_ns, struct archive_sink *sink)
{
    struct archive_job **jobs = cb_calloc(b->by_id.len + 1, sizeof(*jobs));
    size_t n = 0;
    CB_LIST_FOREACH(it, &b->jobs)
    {
        jobs[n++] = &CB_CONTAINER(it, struct living, link)->job;
    }
    qsort(jobs, n, sizeof(*jobs), by_id);
    bool ok =
        sink->begin(sink, &(struct archive_head){.taken_ns = now_ns, .next_id = b->last_id + 1});
    for (size_t i = 0; ok && i < n; i++) {
        struct archive_job job = *jobs[i];
        if (job.state == ARCHIVE_DELAYED && job.due_ns <= now_ns) {
            job.state = ARCHIVE_READY; /* the end of a delay leaves no record */
        }
        ok = sink->job(sink, &job);
    }
    cb_free(jobs);
    return ok;
}

void binlog_close(struct binlog *b)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &b->jobs)
    {
        drop(b, CB_CONTAINER(it, struct living, link));
    }
    for (size_t i = 0; i < b->n_files; i++) {
        if (b->files[i].base != NULL) {
            (void)munmap(b->files[i].base, b->files[i].len);
        }
    }
    if (b->lock >= 0) {
        (void)close(b->lock);
    }
    cb_map_fini(&b->by_id);
    cb_free(b->files);
    cb_free(b);
}
