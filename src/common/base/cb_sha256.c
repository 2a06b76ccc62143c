#include "common/base/cb_sha256.h"

#include <nettle/sha2.h>
#include <nettle/version.h>

#include "common/base/cb_assert.h"

static void update(struct sha256_ctx *ctx, struct cb_span bytes)
{
    if (bytes.len > 0) {
        sha256_update(ctx, bytes.len, bytes.ptr);
    }
}

void cb_sha256_labelled(struct cb_span label, struct cb_span bytes, uint8_t out[CB_SHA256_SIZE])
{
    CB_ASSERT(label.len <= UINT8_MAX);
    const uint8_t label_len = (uint8_t)label.len;
    struct sha256_ctx ctx;
    sha256_init(&ctx);
    update(&ctx, cb_span(&label_len, 1));
    update(&ctx, label);
    update(&ctx, bytes);
#if NETTLE_VERSION_MAJOR >= 4
    sha256_digest(&ctx, out);
#else
    sha256_digest(&ctx, CB_SHA256_SIZE, out);
#endif
}
