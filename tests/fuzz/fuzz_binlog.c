/* The binlog reader delivers valid jobs or an error message. Each piece of the input is a file. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "ctl/archive/binlog.h"
#include "ctl/archive/binlog_record.h"
#include "fuzz/pieces.h"
#include "fuzz/strict_sink.h"

#define FILES_MAX 3

static void check(const char *dir)
{
    struct strict_sink s = STRICT_SINK;
    struct cb_buf damage = CB_BUF_NULL, error = CB_BUF_NULL;
    struct binlog *b = binlog_open(dir, &damage, &error);
    CB_ASSERT((b != NULL) == (cb_buf_len(&error) == 0));
    if (b != NULL) {
        CB_ASSERT(binlog_read(b, CB_NS_PER_S, &s.sink));
        binlog_close(b);
    }
    cb_buf_fini(&damage);
    cb_buf_fini(&error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char dir[] = "/dev/shm/fuzz-binlog-XXXXXX";
    char paths[FILES_MAX][PATH_MAX];
    struct cb_span rest = cb_span(data, size), piece;
    struct archive_job job;
    unsigned n = 0;
    CB_ASSERT(mkdtemp(dir) != NULL);
    for (; n < FILES_MAX && pieces_next(&rest, &piece); n++) {
        archive_path(paths[n], "%s/" BINLOG_PREFIX "%u", dir, n + 1);
        FILE *f = fopen(paths[n], "we");
        CB_ASSERT(f != NULL && fwrite(piece.ptr, 1, piece.len, f) == piece.len && fclose(f) == 0);
    }
    check(dir);
    while (n > 0) {
        CB_ASSERT(unlink(paths[--n]) == 0);
    }
    CB_ASSERT(rmdir(dir) == 0);
    /* ASan does not see reads past the end of a mapped file, so decode from the heap too. */
    rest = size > 4 ? cb_span(data + 4, size - 4) : CB_SPAN_NULL;
    while (binlog_record_decode(&rest, &job) != BINLOG_NONE) {
        CB_ASSERT(rest.ptr <= data + size);
    }
    return 0;
}
