/* Proves that the files of the first release are taken over whole, as libraft wrote them and as a
 * crash left them: torn ends, the remains of a cut and of a state that was installed, two
 * snapshots; that damage is refused, or is an end that the proof tells; and that a crash at any
 * step of it changes nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_mem.h"
#include "node/log/log.h"
#include "support/fake_log_disk.h"

#define SEGMENT (64 * CB_KIB)
#define HEAD 16 /* of an entry */

/* ---- libraft's formats ---- */

static uint32_t crc_of(const uint8_t *p, size_t len)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < 8 * len; i++) {
        bool bit = (p[i / 8] >> (7 - i % 8) & 1) != 0;
        crc = (crc >> 31 != 0) != bit ? crc << 1 ^ 0x04c11db7u : crc << 1;
    }
    return crc;
}

/* Entries say what index they should have, and differ in length. */
static size_t body_len(uint64_t index)
{
    return 8 + (size_t)index % 2 * 8;
}

static void put_batch(struct cb_buf *out, uint64_t first, uint64_t count)
{
    size_t begin = cb_buf_len(out);
    size_t head = 8 + (size_t)count * HEAD;
    cb_put_u64(out, 0);
    cb_put_u64(out, count);
    for (uint64_t i = first; i < first + count; i++) {
        cb_put_u64(out, 3);
        cb_put_u32(out, 1);
        cb_put_u32(out, (uint32_t)body_len(i));
    }
    for (uint64_t i = first; i < first + count; i++) {
        for (size_t at = 0; at < body_len(i); at += 8) {
            cb_put_u64(out, i);
        }
    }
    uint8_t *batch = out->base + out->start + begin;
    size_t data = cb_buf_len(out) - begin - 8 - head;
    cb_store_le(batch, crc_of(batch + 8, head), 4);
    cb_store_le(batch + 4, crc_of(batch + 8 + head, data), 4);
}

/* From `first` to `last`, in batches of two. */
static struct cb_buf segment(uint64_t first, uint64_t last)
{
    struct cb_buf out = CB_BUF_NULL;
    cb_put_u64(&out, 1);
    for (uint64_t i = first; i <= last; i += 2) {
        put_batch(&out, i, i == last ? 1 : 2);
    }
    return out;
}

/* ---- a folder ---- */

static struct fake_log_disk disk;
static struct log_loaded loaded;
static char sentence[LOG_SENTENCE_MAX];

static void at(void *ctx, uint64_t ns, void (*run)(void *), void (*drop)(void *), void *arg)
{
    (void)ctx;
    (void)ns;
    (void)run;
    (void)drop;
    (void)arg;
    fail_msg("a start waits for nothing");
}

static int set_up(void **state)
{
    (void)state;
    const struct fake_log_clock clock = {.at = at};
    fake_log_disk_init(&disk, 1, &clock);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fake_log_disk_fini(&disk);
    return 0;
}

static void put(const char *name, struct cb_buf bytes)
{
    fake_log_disk_put(&disk, name, cb_buf_span(&bytes));
    cb_buf_fini(&bytes);
}

static void put_closed(uint64_t first, uint64_t last)
{
    char name[LOG_NAME_MAX];
    (void)snprintf(name, sizeof name, "%016llu-%016llu", (unsigned long long)first,
                   (unsigned long long)last);
    put(name, segment(first, last));
}

static void put_snapshot(uint64_t index, unsigned time, bool is_whole)
{
    static const char members[] = "members", marker[] = "marker";
    char name[LOG_NAME_MAX * 2];
    struct cb_buf meta = CB_BUF_NULL, data = CB_BUF_NULL;
    cb_put_u64(&meta, 1);
    cb_put_u64(&meta, 0);
    cb_put_u64(&meta, 1);
    cb_put_u64(&meta, sizeof members);
    cb_buf_append(&meta, members, sizeof members);
    uint8_t *p = meta.base + meta.start;
    cb_store_le(p + 8, crc_of(p + 16, cb_buf_len(&meta) - 16) ^ !is_whole, 8);
    cb_buf_append(&data, marker, sizeof marker);
    (void)snprintf(name, sizeof name, "snapshot-3-%llu-%u", (unsigned long long)index, time);
    put(name, data);
    (void)strcat(name, ".meta");
    put(name, meta);
}

static enum log_result open_log(uint64_t proof)
{
    struct log *l;
    const struct log_config config = {.segment_size = SEGMENT, .proof = proof};
    enum log_result r = log_open(&disk.base, &config, &l, &loaded, sentence);
    if (r == LOG_OK) {
        log_destroy(l);
    }
    return r;
}

static void assert_has(uint64_t base, uint64_t first, uint64_t last)
{
    if (open_log(last) != LOG_OK) {
        fail_msg("%s", sentence);
    }
    assert_int_equal(loaded.base.index, base);
    assert_int_equal(loaded.first, first);
    assert_int_equal(loaded.first + loaded.count, last + 1);
    for (size_t i = 0; i < loaded.count; i++) {
        const struct log_entry *e = &loaded.entries[i];
        assert_int_equal(e->bytes.len, body_len(first + i));
        assert_int_equal(cb_load_le(e->bytes.ptr, 8), first + i);
        assert_int_equal(e->term, 3);
        assert_int_equal(e->kind, 1);
    }
    log_loaded_fini(&loaded);
}

static void assert_refused(enum log_result wanted, uint64_t proof, const char *word)
{
    enum log_result r = open_log(proof);
    log_loaded_fini(&loaded);
    if (r != wanted || strstr(sentence, word) == NULL) {
        fail_msg("result %d, '%s' without '%s'", r, sentence, word);
    }
}

/* ---- what is there ---- */

static void as_libraft_wrote_it(void **state)
{
    (void)state;
    /* The first segment of a cluster of the first release. */
    static const char bytes[] =
        "\1\0\0\0\0\0\0\0\x72\x91\0\xae\x5e\x38\xb9\x2d\1\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\3\0\0\0\x60"
        "\0\0\0"
        "\1\3\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0n1=127.0.0.1:27649\0\1\2\0\0\0\0\0\0\0n2=127.0.0.1:"
        "27652\0\1"
        "\3\0\0\0\0\0\0\0n3=127.0.0.1:27655\0\1\0\0"; /* and the zero that ends it */
    assert_int_equal(sizeof bytes, 136);
    fake_log_disk_put(&disk, "0000000000000001-0000000000000001", cb_span(bytes, sizeof bytes));
    assert_int_equal(open_log(1), LOG_OK);
    assert_int_equal(loaded.count, 1);
    assert_int_equal(loaded.entries[0].term, 1);
    assert_int_equal(loaded.entries[0].kind, 3);
    assert_true(cb_span_eq(loaded.entries[0].bytes, cb_span(bytes + 40, 96)));
    log_loaded_fini(&loaded);
}

static const uint8_t zeros[2 * LOG_BLOCK];

static void put_all(void)
{
    put_closed(1, 4);
    put_closed(5, 9);
    put_snapshot(6, 100, true);
    put("open-3", segment(10, 12));
    put("open-4", segment(13, 13));
    fake_log_disk_put(&disk, "open-5", cb_span(zeros, sizeof zeros));
    fake_log_disk_put(&disk, "metadata1", cb_span_str("what libraft had"));
    fake_log_disk_put(&disk, "tmp-open-6", cb_span_str("what it had begun"));
}

static void all_of_it_is_taken_over(void **state)
{
    (void)state;
    put_all();
    assert_has(6, 1, 13);
    assert_int_equal(fake_log_disk_count(&disk), 1);
    assert_has(6, 1, 13);
}

static void a_crash_at_any_step_changes_nothing(void **state)
{
    uint64_t steps = 1;
    for (uint64_t step = 1; step <= 2 * steps; step++) {
        (void)tear_down(state);
        (void)set_up(state);
        put_all();
        disk.die_at = (step + 1) / 2;
        disk.die_behind = step % 2 == 0;
        (void)open_log(13);
        log_loaded_fini(&loaded);
        steps = disk.steps;
        fake_log_disk_crash(&disk);
        assert_has(6, 1, 13);
    }
    assert_true(steps > 8);
}

/* Too large to be copied into the new file, and with a torn end. */
static void put_large_open_files(void)
{
    struct cb_buf last = segment(2001, 4000);
    cb_buf_append_str(&last, "the beginning of a batch that was never finished");
    put_snapshot(20, 100, true);
    put("open-7", segment(21, 2000));
    put("open-8", last);
}

/* The snapshot, which told their first index, is removed by the first start. */
static void large_open_files_keep_their_indexes(void **state)
{
    uint64_t steps = 1;
    for (uint64_t step = 0; step <= 2 * steps; step++) {
        (void)tear_down(state);
        (void)set_up(state);
        put_large_open_files();
        disk.die_at = (step + 1) / 2;
        disk.die_behind = step % 2 == 0;
        (void)open_log(4000);
        log_loaded_fini(&loaded);
        steps = step == 0 ? disk.steps : steps;
        fake_log_disk_crash(&disk);
        assert_has(20, 21, 4000);
        assert_has(20, 21, 4000);
    }
}

/* ---- what a crash has left ---- */

/* Entries 1 to 9, and an open file with 10 to 13 in two batches of the same size: `len` bytes of
 * it, zeros from `end` on, and so many at the beginning of the second batch. */
static void put_torn(size_t begin, size_t end, size_t len)
{
    struct cb_buf torn = segment(10, 13);
    uint8_t *p = torn.base + torn.start;
    size_t second = cb_buf_len(&torn) / 2 + 4;
    memset(p + second, 0, begin);
    memset(p + end, 0, cb_buf_len(&torn) - end);
    put_closed(1, 9);
    fake_log_disk_put(&disk, "open-3", cb_span(p, len));
    cb_buf_fini(&torn);
}

static void the_last_batch_may_be_torn(void **state)
{
    struct cb_buf whole = segment(10, 13);
    size_t len = cb_buf_len(&whole);
    size_t batch = len / 2 - 4;
    cb_buf_fini(&whole);
    for (size_t lost = 8; lost <= batch; lost++) {
        for (unsigned how = 0; how < 3; how++) {
            (void)tear_down(state);
            (void)set_up(state);
            put_torn(how == 0 ? lost : 0, how == 1 ? len - lost : len, how == 2 ? len - lost : len);
            assert_has(0, 1, 11);
        }
    }
}

static void only_the_last_one_may(void **state)
{
    (void)state;
    struct cb_buf whole = segment(10, 13);
    size_t len = cb_buf_len(&whole);
    cb_buf_fini(&whole);
    put_torn(0, len - 9, len);
    put("open-4", segment(14, 15));
    assert_refused(LOG_DAMAGED, 0, "open-3 is corrupt from byte");
}

static void what_lies_before_a_hole_was_to_be_removed(void **state)
{
    put_closed(1, 4);
    put_closed(9, 12);
    put_snapshot(10, 100, true);
    assert_has(10, 9, 12);
    (void)tear_down(state);
    (void)set_up(state);
    put_closed(1, 4);
    put_closed(9, 12);
    put_snapshot(7, 100, true);
    assert_refused(LOG_DAMAGED, 0, "entries 8 to 8 are missing");
}

/* The shorter copy is made before the other goes. */
static void a_cut_that_was_not_finished(void **state)
{
    (void)state;
    put_closed(1, 4);
    put_closed(5, 6);
    put_closed(5, 9);
    put_closed(10, 12);
    assert_has(0, 1, 12);
}

static void a_state_that_was_installed(void **state)
{
    put_closed(1, 4);
    put_snapshot(20, 100, true);
    assert_has(20, 21, 20);
    (void)tear_down(state);
    (void)set_up(state);
    put_snapshot(20, 100, true);
    put("open-7", segment(21, 23));
    assert_has(20, 21, 23);
}

static void the_newest_snapshot_that_is_whole(void **state)
{
    (void)state;
    put_closed(1, 30);
    put_snapshot(9, 300, true);
    put_snapshot(10, 100, true);
    put_snapshot(20, 200, false);
    fake_log_disk_put(&disk, "snapshot-3-25-400.meta", cb_span_str("torn"));
    assert_int_equal(open_log(30), LOG_OK);
    assert_int_equal(loaded.base.index, 10);
    assert_int_equal(loaded.base.term, 3);
    static const char bytes[] = "\1\0\0\0\0\0\0\0\7\0\0\0marker\0members";
    assert_true(cb_span_eq(loaded.base.bytes, cb_span(bytes, sizeof bytes)));
    log_loaded_fini(&loaded);
    assert_has(10, 1, 30);
}

/* ---- damage ---- */

static void each_bit_of_a_full_file_counts(void **state)
{
    struct cb_buf file = segment(5, 7);
    uint8_t *p = file.base + file.start;
    for (size_t bit = 0; bit < 8 * cb_buf_len(&file); bit++) {
        (void)tear_down(state);
        (void)set_up(state);
        p[bit / 8] ^= (uint8_t)(1u << bit % 8);
        put_closed(1, 4);
        fake_log_disk_put(&disk, "0000000000000005-0000000000000007", cb_buf_span(&file));
        put("open-1", segment(8, 9));
        assert_refused(LOG_DAMAGED, 0, "0000000000000005-0000000000000007");
        p[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    cb_buf_fini(&file);
}

static void each_bit_of_an_open_one_counts_or_is_an_end(void **state)
{
    struct cb_buf file = segment(5, 8);
    uint8_t *p = file.base + file.start;
    for (size_t bit = 0; bit < 8 * cb_buf_len(&file); bit++) {
        (void)tear_down(state);
        (void)set_up(state);
        p[bit / 8] ^= (uint8_t)(1u << bit % 8);
        put_closed(1, 4);
        fake_log_disk_put(&disk, "open-1", cb_buf_span(&file));
        assert_refused(bit < 64 ? LOG_DAMAGED : LOG_SHORTER, 8,
                       bit < 64 ? "open-1" : "acknowledged 8");
        p[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    cb_buf_fini(&file);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(as_libraft_wrote_it),
        TEST(all_of_it_is_taken_over),
        TEST(a_crash_at_any_step_changes_nothing),
        TEST(large_open_files_keep_their_indexes),
        TEST(the_last_batch_may_be_torn),
        TEST(only_the_last_one_may),
        TEST(what_lies_before_a_hole_was_to_be_removed),
        TEST(a_cut_that_was_not_finished),
        TEST(a_state_that_was_installed),
        TEST(the_newest_snapshot_that_is_whole),
        TEST(each_bit_of_a_full_file_counts),
        TEST(each_bit_of_an_open_one_counts_or_is_an_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
