/* Proves that the scrub spreads a pass over its period, and continues it after a restart. */
#include "node/upkeep/upkeep_scrub.h"

#include <stdio.h>

#include "common/base/cb_bytes.h"
#include "common/base/cb_limits.h"
#include "common/sys/cb_clock.h"
#include "common/sys/cb_file.h"
#include "node/store/store_scrub.h"
#include "node/upkeep/upkeep_bookmark.h"
#include "unit/node/store/store_rig.h"

#define DATABASE_BYTES (640 * CB_KIB)
#define DAY_NS (86400 * CB_NS_PER_S)

static struct rig rig;
static char bookmark[RIG_PATH_MAX + 16];

static int init(void **state)
{
    static const uint8_t value[1024];
    (void)state;
    rig_init(&rig, false);
    (void)snprintf(rig.dir, sizeof(rig.dir), "%.*s/state", RIG_PATH_MAX - 8, rig.base);
    (void)snprintf(bookmark, sizeof(bookmark), "%s/scrub", rig.dir);
    rig_open(&rig);
    struct store_batch *b = store_batch_create();
    for (unsigned i = 0; i < DATABASE_BYTES / sizeof(value); i++) {
        char key[24];
        (void)snprintf(key, sizeof(key), "job%06u", i);
        store_batch_put(b, cb_span_str(key), cb_span(value, sizeof(value)));
    }
    store_commit(rig.store, b, &(struct store_meta){.index = 1});
    rig_wait(&rig, 1);
    RIG_UNTIL(rig_usage(&rig).live_bytes > DATABASE_BYTES);
    return 0;
}

static int fini(void **state)
{
    (void)state;
    rig_fini(&rig);
    return 0;
}

static struct upkeep_scrub *start(uint64_t period_ns)
{
    return upkeep_scrub_start(&(struct upkeep_scrub_config){.store = rig.store,
                                                            .clock = cb_clock_system(),
                                                            .data_dir = rig.base,
                                                            .rate = 64 * CB_MIB,
                                                            .period_ns = period_ns});
}

static uint64_t passes(struct upkeep_scrub *s)
{
    struct upkeep_scrub_view view;
    upkeep_scrub_view(s, &view);
    return view.passes;
}

static uint64_t read_bookmark(void)
{
    struct cb_buf file = CB_BUF_NULL;
    uint64_t checksum = 0;
    if (cb_file_read(bookmark, sizeof(checksum), &file) == 0 && cb_buf_len(&file) > 0) {
        memcpy(&checksum, cb_buf_span(&file).ptr, cb_buf_len(&file));
    }
    cb_buf_fini(&file);
    return checksum;
}

/* With a period of a day, each start reads one part. */
static void restarts_complete_a_pass(void **state)
{
    (void)state;
    unsigned starts = 0;
    assert_int_equal(cb_file_replace(bookmark, cb_span_str("corrupt, and longer than a position")),
                     0);
    for (bool is_complete = false; !is_complete; starts++) {
        assert_true(starts < 16);
        uint64_t before = read_bookmark();
        struct upkeep_scrub *s = start(DAY_NS);
        RIG_UNTIL(read_bookmark() != before);
        is_complete = passes(s) > 0;
        upkeep_scrub_stop(s);
    }
    assert_true(starts >= 3);
}

static void a_pass_takes_its_period(void **state)
{
    (void)state;
    const uint64_t period_ns = 1500 * CB_NS_PER_MS;
    uint64_t begun_ns = cb_clock_monotonic_ns(cb_clock_system());
    (void)unlink(bookmark);
    rig_reopen(&rig); /* the size must be known without a commit */
    struct upkeep_scrub *s = start(period_ns);
    RIG_UNTIL(passes(s) > 0); /* before the wait for its last part */
    assert_true(cb_clock_monotonic_ns(cb_clock_system()) - begun_ns > period_ns / 2);
    upkeep_scrub_stop(s);
}

static void a_stored_position_is_read(void **state)
{
    (void)state;
    static const uint8_t position[] = {0, 7, 9, 'j', 'o', 'b', '0', '0', '0', '3', '0', '0'};
    struct cb_buf file = CB_BUF_NULL, saved = CB_BUF_NULL;
    cb_put_u64(&file, 0x663396b7970663fd);
    cb_put_bytes(&file, cb_span(position, sizeof(position)));
    assert_int_equal(cb_file_replace(bookmark, cb_buf_span(&file)), 0);
    struct store_scrub *c = store_scrub_create(rig.store);
    upkeep_bookmark_load(rig.base, c);
    store_scrub_save(c, &saved);
    assert_true(cb_span_eq(cb_buf_span(&saved), cb_span(position, sizeof(position))));
    store_scrub_destroy(c);
    cb_buf_fini(&saved);
    cb_buf_fini(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restarts_complete_a_pass),
        cmocka_unit_test(a_pass_takes_its_period),
        cmocka_unit_test(a_stored_position_is_read),
    };
    return cmocka_run_group_tests(tests, init, fini);
}
