/* Proves which error texts are of one kind, including those that `work` writes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/cb_math.h"
#include "common/base/cb_step.h"
#include "ctl/cmd/work/work_error.h"
#include "ctl/dashboard/server/dashboard_error.h"
#include "ctl/jobs/ctl_record.h"

enum { TWO, ONE };

static const struct {
    int rows;
    const char *a, *b;
} pairs[] = {
    {ONE, "No such customer: 'cus_Nffr3FeUfNVHib'", "No such customer: 'cus_aPqZxkLmWtrB7c'"},
    {ONE, "02:10:45,437 ERROR timeout", "02:10:46,512 ERROR timeout"},
    {ONE, "[2027-01-10T02:10:45.437Z] down", "[2027-01-11T03:10:45.012Z] down"},
    {ONE, "cannot reach 10.0.0.1:443", "cannot reach 10.0.0.2:587"},
    {ONE, "ann@a.org: rejected", "bob@b.com: rejected"},
    {ONE, "job17 failed", "job18 failed"},
    {ONE, "took 437ms", "took 512ms"},
    {ONE, "no order 399", "no order 600"},
    {ONE, "error 1234", "error 5678"},
    {ONE, "HTTP/1.1 404 for 1", "HTTP/1.1 404 for 2"},
    {ONE, "barcode 1234 is unknown", "barcode 5678 is unknown"},
    {ONE, "Gone\nat a.php", "Gone\nat b.php"},
    {ONE, "signal lost: x\nat a.php", "signal lost: x\nat b.php"},
    {TWO, "Payment API returned 503", "Payment API returned 402"},
    {TWO, "HTTPError: 429", "HTTPError: 404"},
    {TWO, "failed (400).", "failed (599)."},
    {TWO, "got HTTP_503", "got HTTP_404"},
    {TWO, "got 503", "got 17"},
    {TWO, "{\"error\":503,\"id\":1}", "{\"error\":404,\"id\":1}"},
    {TWO, "signal 9", "signal 11"},
    {TWO, "died of signal 9", "died of signal 11"},
    {TWO, "write failed: errno=110", "write failed: errno=28"},
    {TWO, "status: 1", "status: -1"},
    {TWO, "with exit_code=1", "with exit_code=2"},
    {TWO, "with statusCode: 301", "with statusCode: 302"},
    {TWO, "got HTTP/1.1 301", "got HTTP/1.1 302"},
    {TWO, "S3Error: denied", "EC2Error: denied"},
    {TWO, "Aws\\S3\\Denied: no", "Aws\\Ec2\\Denied: no"},
    {TWO, "sqlite3.Busy: no", "psycopg2.Busy: no"},
    {TWO, "ORA-00942 occurred", "ORA-00001 occurred"},
    {TWO, "Uncaught S3Exception: no", "Uncaught Ec2Exception: no"},
    {TWO, "\033[31mTimeout\033[0m", "\033[31mRefused\033[0m"},
    {TWO, "接続できません", "見つかりません"},
    /* Texts of `work`. */
    {ONE, "exit status 1: no order 7", "exit status 1: no order 18"},
    {ONE, "exit status 1: usage\n  no order 7   \n\nusage",
     "exit status 1: usage\n no order 18\nusage"},
    {ONE, "exit status 1: down\nrow 1\ndown", "exit status 1: down\nrow 1\nrow 2\ndown"},
    {ONE, "exit status 1: id 1 is do\nid 1 is down", "exit status 1: id 12 is d\nid 12 is down"},
    {TWO, "exit status 1: down", "exit status 2: down"},
    {TWO, "exit status 1: down", "exit status 1: gone"},
    {TWO, "exit status 1: S3Fault: no", "exit status 1: EC2Fault: no"},
    {TWO, "exit status 1: usage\ndown\nusage", "exit status 1: usage\ngone\nusage"},
    {TWO, "signal 6: abort\ndown\nabort", "signal 6: abort\ngone\nabort"},
    {TWO, "killed at --timeout: x\ndown\nx", "killed at --timeout: x\ngone\nx"},
    {TWO, "exit status 1: Error: down\n at f", "exit status 1: Error: gone\n at f"},
};

static uint64_t kind_of(struct cb_span text)
{
    return dashboard_error_hash(text, ctl_record_error_line(text));
}

static void pairs_get_one_row_or_two(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        bool is_one = kind_of(cb_span_str(pairs[i].a)) == kind_of(cb_span_str(pairs[i].b));
        if (is_one != (pairs[i].rows == ONE)) {
            fail_msg("%s for '%s' and '%s'", is_one ? "one row" : "two rows", pairs[i].a,
                     pairs[i].b);
        }
    }
}

/* Sets `tail` to what `work` keeps of `n` times `filler`, followed by `end`. */
static void print(struct cb_buf *tail, size_t n, const char *filler, const char *end)
{
    for (size_t i = 0; i < n; i++) {
        cb_buf_append_str(tail, filler);
    }
    cb_buf_append_str(tail, end);
    cb_buf_consume(tail, cb_excess(cb_buf_len(tail), CB_HISTORY_TEXT_MAX));
}

/* Returns the kind of a command that prints `n` times `filler` to each stream before its end. */
static uint64_t kind_of_run(size_t n, const char *filler, const char *errors, const char *output)
{
    struct work_child child = {.report = {.status = 1 << 8}};
    struct cb_buf text = CB_BUF_NULL;
    print(&child.tails[WORK_CHILD_STDERR], n, filler, errors);
    print(&child.tails[WORK_CHILD_STDOUT], n, filler, output);
    work_error_describe(&text, &child);
    struct cb_span all = cb_buf_span(&text);
    assert_true(all.len < CB_HISTORY_TEXT_MAX);
    assert_non_null(memmem(all.ptr, all.len, errors, strlen(errors)));
    assert_non_null(memmem(all.ptr, all.len, output, strlen(output)));
    uint64_t kind = kind_of(all);
    cb_buf_fini(&text);
    cb_buf_fini(&child.tails[0]);
    cb_buf_fini(&child.tails[1]);
    return kind;
}

static void both_streams_decide_at_any_length(void **state)
{
    (void)state;
    const char *line = "reading the next row\n";
    for (size_t n = 0; n < 300; n++) {
        uint64_t kind = kind_of_run(n, line, "Warning: old", "order 7 is down");
        assert_true(kind == kind_of_run(n, line, "Warning: old", "order 123456 is down"));
        assert_true(kind != kind_of_run(n, line, "Warning: old", "order 7 is gone"));
        assert_true(kind != kind_of_run(n, line, "Warning: new", "order 7 is down"));
        const char *words = "a line without any end ";
        assert_true(kind_of_run(n, words, "down\nError 1", "") !=
                    kind_of_run(n, words, "gone\nError 1", ""));
    }
}

/* 0.9.0 filled the text to its limit, wherever that cut a line. */
static uint64_t kind_of_full_text(const char *filler, const char *end)
{
    const char *first = "exit status 1: Error 1\n";
    struct cb_buf tail = CB_BUF_NULL, text = CB_BUF_NULL;
    print(&tail, CB_HISTORY_TEXT_MAX, filler, end);
    cb_buf_consume(&tail, strlen(first));
    cb_buf_append_str(&text, first);
    cb_buf_append(&text, cb_buf_span(&tail).ptr, cb_buf_len(&tail));
    uint64_t kind = kind_of(cb_buf_span(&text));
    cb_buf_fini(&tail);
    cb_buf_fini(&text);
    return kind;
}

static void a_cut_line_decides_only_if_it_is_most_of_the_output(void **state)
{
    (void)state;
    const char *line = "reading the next row\n";
    uint64_t kind = kind_of_full_text(line, "7 is down\nError 1");
    assert_true(kind == kind_of_full_text(line, "123456 is down\nError 1"));
    assert_true(kind != kind_of_full_text(line, "7 is gone\nError 1"));
    assert_true(kind_of_full_text("a ", "down\nError 1") !=
                kind_of_full_text("a ", "gone\nError 1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pairs_get_one_row_or_two),
        cmocka_unit_test(both_streams_decide_at_any_length),
        cmocka_unit_test(a_cut_line_decides_only_if_it_is_most_of_the_output),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
