/* The dump reader and the state machine load or refuse any records, and what loads is consistent.
 * The input is read as a dump, and then as records that this target writes into a valid dump. Such
 * a record is one byte each for its kind and the two numbers of its key, then its value. */
#include "fuzz/pieces.h"
#include "node/jsm/jsm_group.h"
#include "node/jsm/jsm_stream.h"
#include "node/store/store_dump.h"
#include "support/jsm_check.h"

#define CLUSTER "fuzz"

static void read_groups(const struct jsm *m, uint32_t tube)
{
    struct jsm_group_view top[JSM_TOP_GROUPS_MAX], found;
    const struct jsm_groups_view all = jsm_read_groups(m, tube);
    uint32_t n = jsm_read_top_groups(m, tube, JSM_GROUPS_LARGEST, top, JSM_TOP_GROUPS_MAX);
    uint64_t jobs = 0;
    for (uint32_t i = 0; i < n; i++) {
        CB_ASSERT(jsm_read_group(m, tube, top[i].name, &found) && found.jobs == top[i].jobs);
        jobs += found.jobs;
    }
    CB_ASSERT(jobs == all.jobs || n == JSM_TOP_GROUPS_MAX);
}

static void read_state(const struct jsm *m)
{
    struct jsm_view all;
    struct jsm_job_view job;
    struct jsm_tube_view tube;
    uint64_t jobs = 0;
    for (uint32_t i = 0; i < jsm_read_tube_count(m); i++) {
        CB_ASSERT(jsm_read_tube(m, jsm_read_tube_name(m, i), &tube) && tube.place == i);
        read_groups(m, i);
        jobs += tube.ready + tube.delayed + tube.reserved + tube.buried;
    }
    jsm_read_stats(m, &all);
    CB_ASSERT(jobs == all.ready + all.delayed + all.reserved + all.buried);
    for (uint64_t id = 0; id <= UINT8_MAX; id++) {
        CB_ASSERT(!jsm_read_job(m, id, &job) || job.id == id);
    }
}

/* Feeds the dump in chunks of `step` bytes. Returns the dump reader's last result. */
static enum store_result load(struct cb_span dump, size_t step)
{
    struct jsm *m = jsm_create();
    struct store_dump_reader reader;
    struct store_meta meta;
    struct store_error err;
    struct cb_span key, value;
    enum store_result r = STORE_MORE;
    bool has_header = false, ok = true, is_streamed = true;
    struct jsm_stream stream;
    struct jsm_job_view job;
    jsm_stream_init(&stream);
    jsm_keep_bodies(m, step % 2);
    store_dump_reader_init(&reader);
    for (size_t at = 0; at < dump.len && r == STORE_MORE; at += step) {
        store_dump_reader_feed(&reader,
                               cb_span(dump.ptr + at, dump.len - at < step ? dump.len - at : step));
        r = has_header ? STORE_OK : store_dump_read_header(&reader, CLUSTER, &meta, &err);
        has_header = r == STORE_OK;
        while (r == STORE_OK) {
            r = store_dump_read_record(&reader, &key, &value, &err);
            ok = ok && (r != STORE_OK || jsm_load_record(m, key, value) == JSM_LOAD_OK);
            is_streamed =
                is_streamed && (r != STORE_OK || jsm_stream_record(&stream, key, value, &job));
        }
    }
    if (ok && jsm_load_done(m) == JSM_LOAD_OK) {
        jsm_check_or_die(m, JSM_CHECK_STRUCTURE);
        read_state(m);
    }
    if (is_streamed) {
        (void)!jsm_stream_done(&stream, jsm_state_digest(m));
    }
    jsm_stream_fini(&stream);
    store_dump_reader_fini(&reader);
    jsm_destroy(m);
    return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span rest = cb_span(data, size), piece;
    struct cb_buf dump = CB_BUF_NULL;
    struct store_dump_writer writer;
    size_t step = 7 + size % 200;
    (void)load(rest, step);
    store_dump_write_header(&writer, CLUSTER, &(struct store_meta){.index = 1}, &dump);
    size_t header_len = dump.end;
    cb_buf_append(&dump, data, size); /* raw records after a valid header */
    (void)load(cb_buf_span(&dump), step);
    dump.end = header_len;
    while (pieces_next(&rest, &piece) && piece.len >= 3) {
        const uint8_t key[JSM_BODY_KEY_SIZE] = {
            [0] = piece.ptr[0], [8] = piece.ptr[1], [16] = piece.ptr[2]};
        store_dump_write_record(&writer, cb_span(key, sizeof key),
                                cb_span(piece.ptr + 3, piece.len - 3), &dump);
    }
    store_dump_write_trailer(&writer, &dump);
    CB_ASSERT(load(cb_buf_span(&dump), step) == STORE_NOT_FOUND);
    cb_buf_fini(&dump);
    return 0;
}
