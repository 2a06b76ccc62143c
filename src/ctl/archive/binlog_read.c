/* Replaying a binlog. Jobs stay in the mapped files, and memory has only an index of them. */
#include "ctl/archive/binlog.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "ctl/archive/binlog_record.h"

/* A larger number at the start of a file is corruption, not another release's format. */
#define VERSION_PLAUSIBLE_MAX 255

struct living {
    struct cb_list link;
    uint64_t id;
    uint64_t rank;          /* 0 unless it is buried */
    struct cb_span content; /* the record with its tube and body */
    struct cb_span latest;  /* the record with its state */
    bool is_broken;         /* no record has its complete body */
};

/* How a file ends. beanstalkd fills a new file with zeros and then writes the version. It cuts off
 * the unused zeros when it moves on to the next file, and at no other time. */
enum ending { ENDING_UNKNOWN, ENDING_NO_VERSION, ENDING_OPEN, ENDING_CLOSED };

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
    enum ending ending; /* of the last file that was replayed */
    bool is_partial;
};

static void drop(struct binlog *b, struct living *l)
{
    (void)cb_map_remove(&b->by_id, l->id);
    cb_list_remove(&l->link);
    cb_free(l);
}

/* Returns false if the records are no longer valid, because a file was changed. */
static bool decode(const struct living *l, struct archive_job *job)
{
    struct cb_span latest = l->latest;
    struct cb_span content = l->content;
    struct archive_job full;
    if (binlog_record_decode(&latest, job) == BINLOG_NONE ||
        binlog_record_decode(&content, &full) == BINLOG_NONE) {
        return false;
    }
    job->tube = full.tube;
    job->body = full.body;
    job->rank = l->rank;
    return job->id == l->id && job->state != 0 && job->tube.len > 0;
}

static void apply(struct binlog *b,
                  enum binlog_record kind,
                  const struct archive_job *job,
                  struct cb_span record)
{
    struct living *l = cb_map_get(&b->by_id, job->id);
    b->last_id = cb_max(b->last_id, job->id);
    bool is_full = kind == BINLOG_JOB || kind == BINLOG_BROKEN_JOB;
    if (l == NULL && !is_full) {
        return; /* its first file is gone: it was deleted, or is written again further on */
    }
    if (kind == BINLOG_DELETE) {
        drop(b, l);
        return;
    }
    if (l == NULL) {
        l = cb_calloc(1, sizeof(*l));
        l->id = job->id;
        l->is_broken = true;
        cb_list_init(&l->link);
        cb_list_push_back(&b->jobs, &l->link);
        cb_map_put(&b->by_id, job->id, l);
    }
    /* A torn copy by compaction keeps the earlier body. */
    if (kind == BINLOG_JOB || (is_full && l->is_broken)) {
        l->content = record;
        l->is_broken = kind != BINLOG_JOB;
    }
    bool is_compaction = is_full && l->rank != 0;
    l->rank = job->state != CB_STATE_BURIED ? 0 : is_compaction ? l->rank : ++b->last_rank;
    l->latest = record;
}

static size_t len_without_zeros(struct cb_span s)
{
    while (s.len > 0 && s.ptr[s.len - 1] == 0) {
        s.len--;
    }
    return s.len;
}

static void replay_records(struct binlog *b, const char *path, struct cb_span file)
{
    struct cb_span rest = cb_span(file.ptr + 4, file.len - 4);
    struct archive_job job;
    enum binlog_record kind;
    size_t largest = 0;
    for (struct cb_span from = rest; (kind = binlog_record_decode(&rest, &job)) != BINLOG_NONE;
         from = rest) {
        largest = cb_max(largest, job.body.len);
        if (kind == BINLOG_BROKEN_JOB && !binlog_record_is_torn(&job)) {
            b->is_partial = true;
            cb_buf_printf(b->damage, "%s is corrupt at byte %zu, in the body of job %" PRIu64 "\n",
                          path, file.len - rest.len - 2, job.id);
        }
        apply(b, kind, &job, cb_span(from.ptr, from.len - rest.len));
    }
    size_t at = file.len - rest.len;
    size_t unread = len_without_zeros(rest);
    /* A job that is larger than beanstalkd's file size (-s) leaves no zeros in an open file. */
    bool may_be_overrun = largest > file.len / 2;
    b->ending = rest.len == 0 && !may_be_overrun ? ENDING_CLOSED : ENDING_OPEN;
    if (unread > 0 && binlog_record_is_unfinished(rest, unread)) {
        cb_buf_printf(b->damage,
                      "%s ends with an unfinished record at byte %zu: beanstalkd was stopped while "
                      "it wrote the record, which is ignored\n",
                      path, at);
    } else if (unread > 0) {
        b->is_partial = true;
        cb_buf_printf(b->damage,
                      "%s is corrupt at byte %zu: the remaining %zu bytes are unreadable\n", path,
                      at, unread);
    }
}

static void replay_empty(struct binlog *b, const char *path, bool is_last)
{
    bool had_content = b->ending == ENDING_CLOSED || (b->ending == ENDING_UNKNOWN && !is_last);
    b->is_partial = b->is_partial || had_content;
    b->ending = ENDING_NO_VERSION;
    cb_buf_printf(b->damage, "%s is empty%s\n", path,
                  had_content ? ": its records are lost"
                              : ", as if beanstalkd was stopped while it created the file");
}

static bool replay(struct binlog *b, const char *path, struct cb_span file, bool is_last)
{
    uint64_t version = file.len >= 4 ? cb_load_le(file.ptr, 4) : 0;
    if (version == BINLOG_VERSION) {
        replay_records(b, path, file);
    } else if (len_without_zeros(file) == 0) {
        replay_empty(b, path, is_last);
    } else if (version == 0 || version > VERSION_PLAUSIBLE_MAX) {
        b->is_partial = true;
        b->ending = ENDING_NO_VERSION;
        cb_buf_printf(b->damage, "%s is corrupt at byte 0: the file is unreadable\n", path);
    } else {
        return CB_FAIL(
            b->error,
            "%s has binlog version %" PRIu64
            ", and only %d can be read; the proxy's --migrate-from works with any beanstalkd",
            path, version, BINLOG_VERSION);
    }
    return true;
}

static bool read_file(struct binlog *b, const char *dir, const char *name, bool is_last)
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
    return replay(b, path, cb_span(m.base, m.len), is_last);
}

static uint64_t number_of(const struct dirent *e)
{
    return strtoull(e->d_name + strlen(BINLOG_PREFIX), NULL, 10);
}

static void report_missing(struct binlog *b, const char *dir, uint64_t first, uint64_t last)
{
    b->is_partial = true;
    cb_buf_printf(b->damage, "%s/" BINLOG_PREFIX "%" PRIu64, dir, first);
    if (last > first) {
        cb_buf_printf(b->damage, " to " BINLOG_PREFIX "%" PRIu64, last);
    }
    cb_buf_append_str(b->damage, last > first ? " are missing\n" : " is missing\n");
}

static bool read_files(struct binlog *b, const char *dir)
{
    struct dirent **names;
    int n = scandir(dir, &names, binlog_record_is_file, versionsort);
    if (n < 0) {
        return archive_fail_errno(b->error, "read the directory", dir);
    }
    bool ok =
        n > 0 ||
        CB_FAIL(b->error, "%s has no files binlog.N; name the directory of beanstalkd's -b", dir);
    b->files = cb_calloc((size_t)n + 1, sizeof(*b->files));
    uint64_t expected = n > 0 ? number_of(names[0]) : 0;
    for (int i = 0; i < n; i++) {
        uint64_t number = number_of(names[i]);
        if (number > expected) { /* beanstalkd only ever removes its oldest file */
            report_missing(b, dir, expected, number - 1);
        }
        expected = number + 1;
        ok = ok && read_file(b, dir, names[i]->d_name, i == n - 1);
        free(names[i]);
    }
    if (ok && n > 1 && b->ending == ENDING_CLOSED) { /* an export is one file without zeros */
        report_missing(b, dir, expected, expected);
    }
    free(names);
    return ok;
}

static bool lock(struct binlog *b, const char *dir)
{
    char path[PATH_MAX];
    archive_path(path, "%s/lock", dir);
    b->lock = open(path, O_RDONLY | O_CLOEXEC);
    if (b->lock < 0 && errno == ENOTDIR) {
        return CB_FAIL(
            b->error,
            "%s is not a binlog directory; to load a backup file, use 'coolbeans restore'", dir);
    }
    if (b->lock < 0) {
        return errno == ENOENT || archive_fail_errno(b->error, "open", path);
    }
    return fcntl(b->lock, F_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0 ||
           CB_FAIL(b->error,
                   "a beanstalkd runs on %s, so its jobs would be done twice; stop it, or use "
                   "the proxy's --migrate-from",
                   dir);
}

static void drop_broken_jobs(struct binlog *b)
{
    CB_LIST_FOREACH_SAFE(it, tmp, &b->jobs)
    {
        struct living *l = CB_CONTAINER(it, struct living, link);
        struct archive_job job;
        if (l->is_broken && decode(l, &job)) {
            cb_buf_printf(b->damage, "job %" PRIu64 " of tube %.*s is left out: %s\n", job.id,
                          (int)job.tube.len, (const char *)job.tube.ptr,
                          binlog_record_is_torn(&job)
                              ? "it is torn; beanstalkd was stopped before it had written the body"
                              : "its body is corrupt");
            drop(b, l);
        }
    }
}

static const struct binlog *watched;
static struct sigaction previous_action;

static void on_bus_error(int number, siginfo_t *info, void *context)
{
    static const char text[] =
        "fatal: cannot read the binlog: its disk has failed or is full, or a file was truncated "
        "meanwhile. Check the disk, or free disk space, then try again\n";
    (void)context;
    for (size_t i = 0; watched != NULL && i < watched->n_files; i++) {
        const struct mapping *m = &watched->files[i];
        if ((uintptr_t)info->si_addr - (uintptr_t)m->base < m->len) {
            (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
            _exit(EXIT_FAILURE);
        }
    }
    (void)sigaction(number, &previous_action, NULL); /* the access is repeated, and fails again */
}

/* Such a read raises SIGBUS. On a full tmpfs, so does a read of a hole. */
static void watch(const struct binlog *b)
{
    struct sigaction old;
    const struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO};
    if (sigaction(SIGBUS, &action, &old) == 0 && old.sa_sigaction != on_bus_error) {
        previous_action = old;
    }
    watched = b;
}

struct binlog *binlog_open(const char *dir, struct cb_buf *damage, struct cb_buf *error)
{
    struct binlog *b = cb_malloc(sizeof(*b));
    *b = (struct binlog){.damage = damage, .error = error};
    cb_list_init(&b->jobs);
    cb_map_init(&b->by_id);
    watch(b);
    if (!lock(b, dir) || !read_files(b, dir)) {
        binlog_close(b);
        return NULL;
    }
    drop_broken_jobs(b);
    return b;
}

bool binlog_is_partial(const struct binlog *b)
{
    return b->is_partial;
}

static int by_rank(const void *a, const void *b)
{
    const struct living *const *x = a;
    const struct living *const *y = b;
    return ((*x)->rank > (*y)->rank) - ((*x)->rank < (*y)->rank);
}

/* Removes the gaps between ranks. They depend on old files, which beanstalkd may remove when it
 * starts, and the same jobs must remain the same source. */
static void compact_ranks(struct living **jobs, size_t n)
{
    uint64_t rank = 0;
    qsort(jobs, n, sizeof(*jobs), by_rank);
    for (size_t i = 0; i < n; i++) {
        jobs[i]->rank = jobs[i]->rank != 0 ? ++rank : 0;
    }
}

static int by_id(const void *a, const void *b)
{
    const struct living *const *x = a;
    const struct living *const *y = b;
    return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

static bool
give(const struct binlog *b, const struct living *l, uint64_t now_ns, struct archive_sink *sink)
{
    struct archive_job job;
    if (!decode(l, &job)) {
        return CB_FAIL(b->error, "the binlog changed while it was read; stop the program "
                                 "that writes to it, and try again");
    }
    if (job.state == CB_STATE_DELAYED && job.due_ns <= now_ns) {
        job.state = CB_STATE_READY; /* the end of a delay leaves no record */
    }
    return sink->job(sink, &job);
}

bool binlog_read(const struct binlog *b, uint64_t now_ns, struct archive_sink *sink)
{
    struct living **jobs = cb_calloc(b->by_id.len + 1, sizeof(*jobs));
    size_t n = 0;
    CB_LIST_FOREACH(it, &b->jobs)
    {
        jobs[n++] = CB_CONTAINER(it, struct living, link);
    }
    compact_ranks(jobs, n);
    qsort(jobs, n, sizeof(*jobs), by_id);
    bool ok =
        sink->begin(sink, &(struct archive_head){.taken_ns = now_ns, .next_id = b->last_id + 1});
    for (size_t i = 0; ok && i < n; i++) {
        ok = give(b, jobs[i], now_ns, sink);
    }
    cb_free(jobs);
    return ok;
}

void binlog_close(struct binlog *b)
{
    watched = NULL;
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
