#include "common/metrics/metrics.h"

#include <inttypes.h>
#include <stdio.h>

#define SECONDS_MAX 32 /* twenty digits, a point, nine digits */

static void family(struct cb_buf *out, const char *name, const char *type, const char *help)
{
    cb_buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void metrics_gauge(struct cb_buf *out, const char *name, const char *help)
{
    family(out, name, "gauge", help);
}

void metrics_counter(struct cb_buf *out, const char *name, const char *help)
{
    family(out, name, "counter", help);
}

static void append_escaped(struct cb_buf *out, struct cb_span s)
{
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] == '\n') {
            cb_buf_append_str(out, "\\n");
            continue;
        }
        if (s.ptr[i] == '"' || s.ptr[i] == '\\') {
            cb_buf_append_str(out, "\\");
        }
        cb_buf_append(out, &s.ptr[i], 1);
    }
}

/* A line up to its value. */
static void series(struct cb_buf *out,
                   const char *name,
                   const char *suffix,
                   const struct metrics_label *labels,
                   size_t n_labels)
{
    cb_buf_printf(out, "%s%s", name, suffix);
    for (size_t i = 0; i < n_labels; i++) {
        cb_buf_printf(out, "%s%s=\"", i == 0 ? "{" : ",", labels[i].name);
        append_escaped(out, labels[i].value);
        cb_buf_append_str(out, "\"");
    }
    cb_buf_append_str(out, n_labels > 0 ? "} " : " ");
}

/* Exact, and without zeros at its end. */
static const char *seconds(char text[static SECONDS_MAX], uint64_t s, uint64_t ns)
{
    int len = snprintf(text, SECONDS_MAX, "%" PRIu64 ".%09" PRIu64, s + ns / HISTOGRAM_NS_PER_S,
                       ns % HISTOGRAM_NS_PER_S);
    while (text[len - 1] == '0') {
        len--;
    }
    text[text[len - 1] == '.' ? len - 1 : len] = '\0';
    return text;
}

void metrics_sample(struct cb_buf *out,
                    const char *name,
                    const struct metrics_label *labels,
                    size_t n_labels,
                    uint64_t value)
{
    series(out, name, "", labels, n_labels);
    cb_buf_printf(out, "%" PRIu64 "\n", value);
}

void metrics_sample_ns(struct cb_buf *out,
                       const char *name,
                       const struct metrics_label *labels,
                       size_t n_labels,
                       uint64_t ns)
{
    char text[SECONDS_MAX];
    series(out, name, "", labels, n_labels);
    cb_buf_printf(out, "%s\n", seconds(text, 0, ns));
}

void metrics_histogram(struct cb_buf *out, const char *name, const char *help)
{
    family(out, name, "histogram", help);
}

static bool is_on_scale(enum metrics_scale scale, uint64_t ns)
{
    return scale == METRICS_LATENCY ? ns <= 10 * HISTOGRAM_NS_PER_S
                                    : ns >= HISTOGRAM_NS_PER_S / 1000;
}

void metrics_buckets(struct cb_buf *out,
                     const char *name,
                     const struct metrics_label *label,
                     enum metrics_scale scale,
                     const struct histogram *h)
{
    char text[SECONDS_MAX];
    struct metrics_label labels[2];
    size_t n = 0;
    if (label != NULL) {
        labels[n++] = *label;
    }
    uint64_t count = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        bool is_last = i == HISTOGRAM_BUCKETS - 1;
        count += h->counts[i];
        if (is_last || is_on_scale(scale, histogram_bound_ns(i))) {
            const char *bound = is_last ? "+Inf" : seconds(text, 0, histogram_bound_ns(i));
            labels[n] = (struct metrics_label){"le", cb_span_str(bound)};
            series(out, name, "_bucket", labels, n + 1);
            cb_buf_printf(out, "%" PRIu64 "\n", count);
        }
    }
    series(out, name, "_sum", label, n);
    cb_buf_printf(out, "%s\n", seconds(text, h->sum_s, h->sum_ns));
    series(out, name, "_count", label, n);
    cb_buf_printf(out, "%" PRIu64 "\n", count);
}

void metrics_gauge_of(struct cb_buf *out, const char *name, const char *help, uint64_t value)
{
    metrics_gauge(out, name, help);
    metrics_sample(out, name, NULL, 0, value);
}

void metrics_gauge_ns_of(struct cb_buf *out, const char *name, const char *help, uint64_t ns)
{
    metrics_gauge(out, name, help);
    metrics_sample_ns(out, name, NULL, 0, ns);
}

void metrics_counter_of(struct cb_buf *out, const char *name, const char *help, uint64_t value)
{
    metrics_counter(out, name, help);
    metrics_sample(out, name, NULL, 0, value);
}

void metrics_histogram_of(struct cb_buf *out,
                          const char *name,
                          const char *help,
                          enum metrics_scale scale,
                          const struct histogram *h)
{
    metrics_histogram(out, name, help);
    metrics_buckets(out, name, NULL, scale, h);
}
