#include "proxy/protocol/bs_yaml.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/cb_counter.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_limits.h"

#define US_PER_S UINT64_C(1000000)

/* cb_counter.def has the keys in the order of stats. */
static const char *const counter_keys[BS_COUNTER_COUNT] = {
#define X(symbol, key) [BS_COUNTER_##symbol] = key,
#include "common/base/cb_counter.def"
#undef X
};

static void begin(struct cb_buf *out)
{
    cb_buf_append_str(out, "---\n");
}

static void add_number(struct cb_buf *out, const char *key, uint64_t value)
{
    cb_buf_printf(out, "%s: %" PRIu64 "\n", key, value);
}

static void add_plain(struct cb_buf *out, const char *key, const char *value)
{
    cb_buf_printf(out, "%s: %s\n", key, value);
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

/* What YAML has a word for: true, nothing, infinity. */
static bool is_word_of_yaml(struct cb_span s)
{
    static const char *const words[] = {"true", "false", "yes",  "no",   "on",   "off",
                                        "y",    "n",     "null", ".inf", ".nan", "~"};
    if (s.len > 1 && is_one_of((char)s.ptr[0], "+-")) {
        s = cb_span(s.ptr + 1, s.len - 1);
    }
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        size_t n = 0;
        while (n < s.len && words[i][n] != '\0' && lower((char)s.ptr[n]) == words[i][n]) {
            n++;
        }
        if (n == s.len && words[i][n] == '\0') {
            return true;
        }
    }
    return false;
}

/* How many bytes from `at` on are in the set. */
static size_t run_of(struct cb_span s, size_t at, const char *set)
{
    size_t n = 0;
    while (at + n < s.len && is_one_of((char)s.ptr[at + n], set)) {
        n++;
    }
    return n;
}

/* Some readers take more for a number than others: 1_000, 0x1f, 0o17, 1e5, and dates too. */
static bool is_number_of_yaml(struct cb_span s)
{
    size_t at = run_of(s, 0, "+-") > 0;
    if (run_of(s, at, "0") > 0 && run_of(s, at + 1, "xXoObB") > 0) {
        return at + 2 + run_of(s, at + 2, "0123456789abcdefABCDEF_") == s.len;
    }
    size_t n = run_of(s, at, "0123456789_.-");
    if (run_of(s, at, "_.-") == n) {
        return false; /* without a digit */
    }
    at += n;
    if (at < s.len && lower((char)s.ptr[at]) == 'e') {
        at++;
        at += run_of(s, at, "+-") > 0;
        n = run_of(s, at, "0123456789");
        return n > 0 && at + n == s.len;
    }
    return at == s.len;
}

/* Would a reader find this very text there if it stood without quotes? */
static bool is_plain(struct cb_span s)
{
    static const char harmless[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                   "+/;.$_()-";
    return s.len > 0 && s.ptr[0] != '-' && run_of(s, 0, harmless) == s.len && !is_word_of_yaml(s) &&
           !is_number_of_yaml(s);
}

/* Clients that were made for beanstalkd 1.12 take quotes for a part of the name, so they stand only
 * where a reader of YAML would take the text for something else. */
static void add_text(struct cb_buf *out, const char *key, struct cb_span value)
{
    const char *quote = is_plain(value) ? "" : "\"";
    cb_buf_printf(out, "%s: %s", key, quote);
    for (size_t i = 0; i < value.len; i++) {
        if (value.ptr[i] == '"' || value.ptr[i] == '\\') {
            cb_buf_append(out, "\\", 1);
        }
        cb_buf_append(out, value.ptr + i, 1);
    }
    cb_buf_printf(out, "%s\n", quote);
}

static void add_us(struct cb_buf *out, const char *key, uint64_t us)
{
    cb_buf_printf(out, "%s: %" PRIu64 ".%06" PRIu64 "\n", key, us / US_PER_S, us % US_PER_S);
}

static void add_commands(struct cb_buf *out, const struct bs_stats *s)
{
    for (size_t i = 0; i < BS_COUNTER_COUNT; i++) {
        if (i < cb_counter_count(1) || s->commands[i] != 0) {
            add_number(out, counter_keys[i], s->commands[i]);
        }
    }
}

static void add_process(struct cb_buf *out, const struct bs_stats *s)
{
    add_number(out, "pid", s->pid);
    add_text(out, "version", cb_span_str(BS_VERSION));
    add_us(out, "rusage-utime", s->rusage_utime_us);
    add_us(out, "rusage-stime", s->rusage_stime_us);
    add_number(out, "uptime", s->uptime_s);
    add_number(out, "binlog-oldest-index", 0);
    add_number(out, "binlog-current-index", 0);
    add_number(out, "binlog-records-migrated", 0);
    add_number(out, "binlog-records-written", 0);
    add_number(out, "binlog-max-size", s->binlog_max_size);
    add_plain(out, "draining", s->draining ? "true" : "false");
    add_plain(out, "id", s->id);
    add_text(out, "hostname", cb_span_str(s->hostname));
    add_text(out, "os", cb_span_str(s->os));
    add_text(out, "platform", cb_span_str(s->platform));
}

void bs_yaml_stats(struct cb_buf *out, const struct bs_stats *s)
{
    begin(out);
    add_number(out, "current-jobs-urgent", s->current_jobs_urgent);
    add_number(out, "current-jobs-ready", s->current_jobs_ready);
    add_number(out, "current-jobs-reserved", s->current_jobs_reserved);
    add_number(out, "current-jobs-delayed", s->current_jobs_delayed);
    add_number(out, "current-jobs-buried", s->current_jobs_buried);
    add_commands(out, s);
    add_number(out, "job-timeouts", s->job_timeouts);
    add_number(out, "total-jobs", s->total_jobs);
    add_number(out, "max-job-size", s->max_job_size);
    add_number(out, "current-tubes", s->current_tubes);
    add_number(out, "current-connections", s->current_connections);
    add_number(out, "current-producers", s->current_producers);
    add_number(out, "current-workers", s->current_workers);
    add_number(out, "current-waiting", s->current_waiting);
    add_number(out, "total-connections", s->total_connections);
    add_process(out, s);
}

static const char *state_name(uint32_t state)
{
    static const char *const names[] = {"ready", "delayed", "reserved", "buried"};
    CB_ASSERT(state >= 1 && state <= sizeof(names) / sizeof(names[0]));
    return names[state - 1];
}

#define ADD_U32 add_number
#define ADD_U64 add_number
#define ADD_NS(out, key, v) add_number(out, key, (v) / CB_NS_PER_S)
#define ADD_STATE(out, key, v) add_plain(out, key, state_name(v))
#define ADD_FAILURE(out, key, v) add_plain(out, key, cb_failure_name(v))
#define ADD_TUBE add_text

/* Clients that use no newer feature see exactly the keys of beanstalkd. */
#define ADD_ROW(name, type, key, level)                                                            \
    if ((level) == 1 || CB_IS_SET_##type(s->name)) {                                               \
        ADD_##type(out, key, s->name);                                                             \
    }

void bs_yaml_stats_tube(struct cb_buf *out, const struct cb_tube_stats *s)
{
    begin(out);
#define CB_STAT ADD_ROW
#include "common/base/cb_tube_stat.def"
}

void bs_yaml_stats_job(struct cb_buf *out, const struct cb_job_stats *s)
{
    begin(out);
#define CB_STAT ADD_ROW
#include "common/base/cb_job_stat.def"
}

void bs_yaml_list_begin(struct cb_buf *out)
{
    begin(out);
}

void bs_yaml_list_add(struct cb_buf *out, struct cb_span tube)
{
    cb_buf_append(out, "- ", 2);
    cb_buf_append(out, tube.ptr, tube.len);
    cb_buf_append(out, "\n", 1);
}
