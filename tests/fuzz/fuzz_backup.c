/* The backup reader delivers valid jobs or an error message. The input is read as a file, and then
 * as the parts of a file that this target compresses and gives checksums. */
#include <zlib.h>

#include "common/base/cb_bytes.h"
#include "ctl/archive/archive_file.h"
#include "fuzz/pieces.h"
#include "fuzz/strict_sink.h"

static void check(struct cb_span file)
{
    struct strict_sink s = STRICT_SINK;
    struct cb_buf error = CB_BUF_NULL;
    FILE *in = fmemopen((void *)(uintptr_t)file.ptr, file.len, "r");
    CB_ASSERT(in != NULL);
    bool ok = archive_file_read(in, "input", &s.sink, &error);
    CB_ASSERT(ok == (cb_buf_len(&error) == 0));
    (void)fclose(in);
    cb_buf_fini(&error);
}

static void add_part(struct cb_buf *file, struct cb_span plain, uLong *crc)
{
    uLongf len = compressBound(plain.len);
    uint8_t *p = cb_buf_reserve(file, 8 + len);
    CB_ASSERT(compress2(p + 8, &len, plain.ptr, plain.len, Z_BEST_SPEED) == Z_OK);
    cb_store_le(p, len, 4);
    cb_store_le(p + 4, plain.len, 4);
    cb_buf_commit(file, 8 + len);
    *crc = crc32_z(*crc, p, 8 + len);
    cb_put_u32(file, (uint32_t)*crc);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span rest = cb_span(data, size), piece;
    struct cb_buf file = CB_BUF_NULL;
    check(rest);
    cb_buf_append_str(&file, "CBBACKUP");
    cb_put_u32(&file, 1);
    uLong crc = crc32_z(0, file.base, cb_buf_len(&file));
    for (unsigned i = 0; i < 8 && pieces_next(&rest, &piece); i++) {
        add_part(&file, piece, &crc);
    }
    check(cb_buf_span(&file));
    cb_buf_fini(&file);
    return 0;
}
