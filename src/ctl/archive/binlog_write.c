/* Writing a binlog: one file, which gets its name when it is whole. */
#include "ctl/archive/binlog.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "ctl/archive/binlog_record.h"
#include "ctl/archive/draft.h"
#include "ctl/archive/kick_order.h"

struct writer {
    struct archive_sink sink;
    const char *dir;
    struct cb_buf *error;
    struct draft file;
    struct cb_buf record;
};

static bool emit(struct writer *w, struct cb_span bytes)
{
    return fwrite(bytes.ptr, bytes.len, 1, w->file.stream) == 1 ||
           archive_fail_errno(w->error, "write", w->file.path);
}

static bool make_room(const struct writer *w)
{
    char parent[PATH_MAX];
    archive_path(parent, "%s/..", w->dir);
    bool is_new = mkdir(w->dir, 0700) == 0;
    if (is_new && !archive_sync_dir(parent, w->error)) {
        return false;
    }
    DIR *d = is_new || errno == EEXIST ? opendir(w->dir) : NULL;
    if (d == NULL) {
        return archive_fail_errno(w->error, "create the directory", w->dir);
    }
    bool is_used = false;
    const struct dirent *e;
    for (errno = 0; (e = readdir(d)) != NULL; errno = 0) {
        is_used = is_used || binlog_record_is_file(e);
    }
    bool is_listed = errno == 0 || archive_fail_errno(w->error, "read the directory", w->dir);
    (void)closedir(d);
    if (!is_listed) {
        return false;
    }
    return !is_used ||
           CB_FAIL(w->error, "%s has a binlog already; name an empty directory", w->dir);
}

/* A binlog does not store the next id. beanstalkd continues after the highest id of a full record,
 * even if that job was deleted. */
static void encode_next_id(uint64_t next_id, struct cb_buf *out)
{
    const struct archive_job marker = {
        .id = next_id - 1, .state = CB_STATE_BURIED, .ttr_s = 1, .tube = cb_span_str("default")};
    binlog_record_encode(&marker, out);
    binlog_record_encode_delete(marker.id, out);
}

static bool on_begin(struct archive_sink *s, const struct archive_head *head)
{
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    char path[PATH_MAX];
    archive_path(path, "%s/" BINLOG_PREFIX "1", w->dir);
    cb_put_u32(&w->record, BINLOG_VERSION);
    encode_next_id(archive_skip_ids(head->next_id, ARCHIVE_ID_GAP), &w->record);
    return make_room(w) && draft_open(&w->file, path, w->error) && emit(w, cb_buf_span(&w->record));
}

static bool on_job(struct archive_sink *s, const struct archive_job *job)
{
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    struct archive_job counted = *job;
    archive_job_uncount_edits(&counted);
    cb_buf_clear(&w->record);
    binlog_record_encode(&counted, &w->record);
    return emit(w, cb_buf_span(&w->record));
}

static bool on_end(struct archive_sink *s, bool is_whole)
{
    struct writer *w = CB_CONTAINER(s, struct writer, sink);
    bool ok = draft_close(&w->file, is_whole, w->error);
    cb_buf_fini(&w->record);
    cb_free(w);
    return ok;
}

struct archive_sink *binlog_sink(const char *dir, struct cb_buf *error)
{
    struct writer *w = cb_malloc(sizeof(*w));
    *w = (struct writer){
        .sink = {.begin = on_begin, .job = on_job, .end = on_end}, .dir = dir, .error = error};
    return kick_order_sink(&w->sink, false, error); /* beanstalkd kicks in the order of the file */
}
