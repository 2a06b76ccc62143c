/* Proves that line ends, byte order marks, blank lines and the sizes of reads change no line and
 * no line number, and that an invalid line is refused before much of it is buffered. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_math.h"
#include "common/base/cb_rng.h"
#include "ctl/cli/cli_lines.h"
#include "support/seed.h"

#define MARK "\xef\xbb\xbf"
enum { LEN_MAX = 12, READ_MAX = 40, LINES_MAX = 20 };

static struct cb_rng rng;

/* Appends "NUMBER:LINE\n" for each line. Returns the last result, and the number of its line. */
static enum cli_lines_result split(struct cb_span input, struct cb_buf *out, uint64_t *number)
{
    struct cli_lines l = {.len_max = LEN_MAX};
    uint64_t read_max = 1 + cb_rng_below(&rng, READ_MAX);
    enum cli_lines_result result;
    size_t at = 0;
    do {
        struct cb_span line;
        result = cli_lines_take(&l, &line);
        if (result == CLI_LINES_LINE) {
            cb_buf_printf(out, "%" PRIu64 ":", l.n_taken);
            cb_buf_append(out, line.ptr, line.len);
            cb_buf_append_str(out, "\n");
        } else if (result == CLI_LINES_NEEDS_INPUT) {
            assert_false(l.has_ended);
            assert_true(cb_buf_len(&l.in) <= LEN_MAX + strlen(MARK "\r"));
            size_t n = 1 + cb_rng_below(&rng, read_max);
            n = cb_min(n, input.len - at);
            cb_buf_append(&l.in, n > 0 ? input.ptr + at : NULL, n);
            at += n;
            l.has_ended = n == 0;
        }
    } while (result == CLI_LINES_LINE || result == CLI_LINES_NEEDS_INPUT);
    *number = l.n_taken + 1;
    cb_buf_fini(&l.in);
    return result;
}

static void append_random_line(struct cb_buf *out, size_t len)
{
    static const char inner[] = "a \t\xc3\xbc\xbb\xff";
    for (size_t i = 0; i < len; i++) {
        cb_buf_append(out, i == len / 2 ? "x" : &inner[cb_rng_below(&rng, strlen(inner))], 1);
    }
}

static void a_file_gives_the_lines_that_were_written(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 20000; round++) {
        struct cb_buf file = CB_BUF_NULL, wanted = CB_BUF_NULL, got = CB_BUF_NULL;
        uint64_t n = cb_rng_below(&rng, LINES_MAX), too_long = 0, number;
        for (uint64_t i = 1; i <= n; i++) {
            size_t len = cb_rng_chance(&rng, 1, 4) ? 0 : 1 + cb_rng_below(&rng, LEN_MAX);
            if (cb_rng_chance(&rng, 1, 30)) {
                len = LEN_MAX + 1 + cb_rng_below(&rng, round % 2 == 0 ? 3 : 500);
                too_long = too_long != 0 ? too_long : i;
            }
            cb_buf_append_str(&file, cb_rng_chance(&rng, 1, 4) ? MARK : "");
            append_random_line(&file, len);
            cb_buf_append_str(&file, len == 0 && cb_rng_chance(&rng, 1, 2) ? " \t" : "");
            if (len > 0 && too_long == 0) {
                cb_buf_printf(&wanted, "%" PRIu64 ":", i);
                cb_buf_append(&wanted, file.base + file.end - len, len);
                cb_buf_append_str(&wanted, "\n");
            }
            if (i < n || cb_rng_chance(&rng, 1, 2)) {
                cb_buf_append_str(&file, cb_rng_chance(&rng, 1, 2) ? "\r\n" : "\n");
            }
        }
        assert_int_equal(split(cb_buf_span(&file), &got, &number),
                         too_long != 0 ? CLI_LINES_TOO_LONG : CLI_LINES_END);
        assert_true(too_long == 0 || number == too_long);
        assert_true(cb_span_eq(cb_buf_span(&got), cb_buf_span(&wanted)));
        cb_buf_fini(&file);
        cb_buf_fini(&wanted);
        cb_buf_fini(&got);
    }
}

static void utf16_gives_no_line(void **state)
{
    (void)state;
#define BYTES(text) cb_span(text, sizeof(text) - 1)
    const struct cb_span files[] = {
        BYTES("\xff\xfeh\0\n\0"), BYTES("\xfe\xff\0h\0\n"),
        BYTES("h\0\r\0\n\0"),     BYTES("\0h\0\n"),
        BYTES("\n\0h\0"),         BYTES("\r\0\n\0h\0"),
        BYTES("\0\n\0h"),         BYTES("\xff\xfeh\0h\0h\0h\0h\0h\0h\0h\0h\0h\0h\0"),
    };
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct cb_buf got = CB_BUF_NULL;
        uint64_t number;
        assert_int_equal(split(files[i], &got, &number), CLI_LINES_UTF16);
        assert_int_equal(cb_buf_len(&got), 0);
    }
}

static void a_lone_cr_is_refused(void **state)
{
    (void)state;
    const char *const files[] = {"\na\rb\n", "\na\r\r\n", "\none\rtwo\rthree\rfour\rfive\r"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct cb_buf got = CB_BUF_NULL;
        uint64_t number;
        assert_int_equal(split(cb_span_str(files[i]), &got, &number), CLI_LINES_LONE_CR);
        assert_true(number == 2 && cb_buf_len(&got) == 0);
    }
}

int main(int argc, char **argv)
{
    cb_rng_init(&rng, seed_of_test(argc, argv));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_gives_the_lines_that_were_written),
        cmocka_unit_test(utf16_gives_no_line),
        cmocka_unit_test(a_lone_cr_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
