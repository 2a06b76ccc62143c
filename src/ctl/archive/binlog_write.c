/* Writing a binlog: one file, which gets its name when it is whole. */
#include "ctl/archive/binlog.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "ctl/archive/binlog_record.h"
#include "ctl/archive/draft.h"

/* beanstalkd kicks in the order of the file, so buried jobs wait until they can be sorted. */
struct buried {
    uint64_t rank;
    size_t at, len; /* in `held` */
};

struct writer {
    struct archive_sink sink;
    const char *dir;
    struct cb_buf *error;
    struct draft file;
    struct cb_buf record;
    struct cb_buf held;   /* the records of buried jobs */
    struct cb_buf buried; /* of struct buried */
};

static bool emit(struct writer *w, struct cb_span bytes)
{
    return fwrite(bytes.ptr, bytes.len, 1, w->file.stream) == 1 ||
           archive_fail_errno(w->error, "write", w->file.path);
}

static bool make_room(const struct writer *w)
{
    DIR *d = mkdir(w->dir, 0700) == 0 || errno == EEXIST ? opendir(w->dir) : NULL;
    if (d == NULL) {
        return archive_fail_errno(w->error, "make the directory", w->dir);
    }
    bool is_used = false;
    for (const struct dirent *e = readdir(d); e != NULL; e = readdir(d)) {
        is_used = is_used || binlog_record_is_file(e);
    }
    (void)closedir(d);
    return !is_used ||
           archive_fail(w->error, "%s has a binlog already; name an empty directory", w->dir);
}

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    (void)head;
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    char path[PATH_MAX];
    archive_path(path, "%s/" BINLOG_PREFIX "1", w->dir);
    cb_put_u32(&w->record, BINLOG_VERSION);
    return make_room(w) && draft_open(&w->file, path, w->error) && emit(w, cb_buf_span(&w->record));
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    cb_buf_clear(&w->record);
    binlog_record_encode(job, &w->record);
    struct cb_span record = cb_buf_span(&w->record);
    if (job->state != ARCHIVE_BURIED) {
        return emit(w, record);
    }
    const struct buried b = {job->rank, cb_buf_len(&w->held), record.len};
    cb_buf_append(&w->buried, &b, sizeof(b));
    cb_buf_append(&w->held, record.ptr, record.len);
    return true;
}

static int by_rank(const void *a, const void *b)
{
    const struct buried *x = a;
    const struct buried *y = b;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    struct buried *buried = (void *)w->buried.base;
    size_t n = cb_buf_len(&w->buried) / sizeof(*buried);
    if (n > 0) {
        qsort(buried, n, sizeof(*buried), by_rank);
    }
    for (size_t i = 0; is_whole && i < n; i++) {
        is_whole = emit(w, cb_span(w->held.base + buried[i].at, buried[i].len));
    }
    bool ok = draft_close(&w->file, is_whole, w->error);
    cb_buf_fini(&w->record);
    cb_buf_fini(&w->held);
    cb_buf_fini(&w->buried);
    cb_free(w);
    return ok;
}

struct archive_sink *binlog_sink(const char *dir, struct cb_buf *error)
{
    struct writer *w = cb_malloc(sizeof(*w));
    *w = (struct writer){.sink = {on_begin, on_job, on_end}, .dir = dir, .error = error};
    return &w->sink;
}
