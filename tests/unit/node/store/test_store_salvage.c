/* The search for leaves outside a corrupt tree, on a database file that is built page by page. */
#include "unit/node/store/store_rig.h"

#include <stdio.h>

#include "node/store/store_page.h"
#include "node/store/store_salvage.h"

enum { PAGE_SIZE = 4096, PAGES = 6, NODE_AT = PAGE_SIZE - 16 };

static uint8_t file[PAGES][PAGE_SIZE];

static void put_head(uint64_t page, unsigned kind)
{
    cb_store_le(file[page], page, 8);
    cb_store_le(file[page] + PAGE_FLAGS_AT, kind, 2);
}

static void put_meta(uint64_t page, uint64_t root)
{
    put_head(page, PAGE_META);
    cb_store_le(file[page] + META_MAGIC_AT, META_MAGIC, 4);
    cb_store_le(file[page] + META_VERSION_AT, META_VERSION, 4);
    cb_store_le(file[page] + META_FREE_AT + TABLE_ROOT_AT, STORE_PAGES_NONE, 8);
    cb_store_le(file[page] + META_MAIN_AT + TABLE_ROOT_AT, root, 8);
    cb_store_le(file[page] + META_LAST_PAGE_AT, PAGES - 1, 8);
}

/* With one key of one byte. */
static void put_leaf(uint64_t page, uint8_t key)
{
    put_head(page, PAGE_LEAF);
    cb_store_le(file[page] + PAGE_LOWER_AT, PAGE_HEAD + 2, 2);
    cb_store_le(file[page] + PAGE_UPPER_AT, NODE_AT, 2);
    cb_store_le(file[page] + PAGE_HEAD, NODE_AT, 2);
    cb_store_le(file[page] + NODE_AT + NODE_HEAD - 2, 1, 2);
    file[page][NODE_AT + NODE_HEAD] = key;
}

static void on_fault(void *data, const char *message, struct cb_span from, struct cb_span until)
{
    (void)data;
    (void)message;
    (void)from;
    (void)until;
}

/* Page 2 is empty. A value starts on page 3 and claims `value_pages`. */
static size_t count_salvaged(uint64_t root, uint32_t value_pages)
{
    struct rig r;
    struct store_salvage *s;
    char path[RIG_PATH_MAX + 16];
    put_meta(0, root);
    put_meta(1, root);
    put_head(3, PAGE_OVERFLOW);
    cb_store_le(file[3] + PAGE_PAGES_AT, value_pages, 4);
    put_leaf(4, 'a');
    put_leaf(5, 'b');
    rig_init(&r, false);
    rig_open(&r);
    rig_close(&r);
    (void)snprintf(path, sizeof(path), "%s/db/data.mdb", r.dir);
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    assert_true(fwrite(file, sizeof(file), 1, f) == 1 && fclose(f) == 0);
    assert_int_equal(store_salvage_open(r.dir, on_fault, NULL, &s, &r.err), STORE_OK);
    size_t n = store_salvage_remains(s)->n_records;
    store_salvage_close(s);
    rig_fini(&r);
    return n;
}

static void a_leaf_inside_a_large_value_is_no_leaf(void **state)
{
    (void)state;
    assert_int_equal(count_salvaged(2, 1), 2);
    assert_int_equal(count_salvaged(2, 2), 1);
}

static void an_impossible_value_hides_nothing(void **state)
{
    (void)state;
    assert_int_equal(count_salvaged(2, PAGES), 2);
    assert_int_equal(count_salvaged(3, 2), 2); /* the write of the root was lost */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leaf_inside_a_large_value_is_no_leaf),
        cmocka_unit_test(an_impossible_value_hides_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
