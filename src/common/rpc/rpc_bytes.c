#include <grpc/byte_buffer.h>
#include <grpc/byte_buffer_reader.h>
#include <grpc/slice.h>
#include <string.h>
#include <zlib.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_mem.h"
#include "common/rpc/rpc_internal.h"

/* Buffers that the library holds. Counted so that giving one away happens before it is freed, which
 * may be on any of the library's threads. */
static atomic_size_t lent;

static void free_lent(void *base)
{
    (void)atomic_fetch_sub_explicit(&lent, 1, memory_order_acq_rel);
    cb_free(base);
}

grpc_byte_buffer *rpc_bytes_give(struct cb_buf *b)
{
    struct cb_buf taken = cb_buf_take(b);
    size_t len = cb_buf_len(&taken);
    grpc_slice slice;
    if (len == 0) {
        cb_buf_fini(&taken);
        slice = grpc_empty_slice();
    } else {
        (void)atomic_fetch_add_explicit(&lent, 1, memory_order_acq_rel);
        slice = grpc_slice_new_with_user_data(taken.base + taken.start, len, free_lent, taken.base);
    }
    grpc_byte_buffer *bytes = grpc_raw_byte_buffer_create(&slice, 1);
    grpc_slice_unref(slice);
    return bytes;
}

/* gRPC's own decompression has no limit on the size of its output. */
static bool decompress(grpc_slice_buffer *in, grpc_slice *out)
{
    enum { STEP = 64 * 1024, DETECT_HEADER = 32 };
    z_stream z = {0};
    struct cb_buf plain = CB_BUF_NULL;
    size_t next = 0;
    int result = inflateInit2(&z, MAX_WBITS + DETECT_HEADER);
    while (result == Z_OK && z.total_out <= CB_STREAM_MESSAGE_MAX) {
        for (; z.avail_in == 0 && next < in->count; next++) {
            z.next_in = GRPC_SLICE_START_PTR(in->slices[next]);
            z.avail_in = (uInt)GRPC_SLICE_LENGTH(in->slices[next]);
        }
        z.next_out = cb_buf_reserve(&plain, STEP);
        z.avail_out = STEP;
        result = inflate(&z, Z_NO_FLUSH);
        cb_buf_commit(&plain, STEP - z.avail_out);
    }
    bool ok =
        result == Z_STREAM_END && z.total_in == in->length && z.total_out <= CB_STREAM_MESSAGE_MAX;
    if (ok) {
        *out = grpc_slice_from_copied_buffer((const char *)cb_buf_span(&plain).ptr, z.total_out);
    }
    (void)inflateEnd(&z);
    cb_buf_fini(&plain);
    return ok;
}

bool rpc_bytes_borrow(grpc_byte_buffer *bytes, grpc_slice *out)
{
    if (bytes->data.raw.compression != GRPC_COMPRESS_NONE) {
        return decompress(&bytes->data.raw.slice_buffer, out);
    }
    grpc_slice_buffer *slices = &bytes->data.raw.slice_buffer;
    if (slices->count == 1) {
        *out = grpc_slice_ref(slices->slices[0]);
        return true;
    }
    grpc_byte_buffer_reader reader;
    int ok = grpc_byte_buffer_reader_init(&reader, bytes);
    CB_ASSERT(ok == 1);
    *out = grpc_byte_buffer_reader_readall(&reader);
    grpc_byte_buffer_reader_destroy(&reader);
    return true;
}

struct cb_span rpc_slice_span(const grpc_slice *slice)
{
    return cb_span(GRPC_SLICE_START_PTR(*slice), GRPC_SLICE_LENGTH(*slice));
}

char *rpc_slice_str(grpc_slice slice)
{
    size_t len = GRPC_SLICE_LENGTH(slice);
    char *s = cb_malloc(len + 1);
    memcpy(s, GRPC_SLICE_START_PTR(slice), len);
    s[len] = '\0';
    return s;
}
