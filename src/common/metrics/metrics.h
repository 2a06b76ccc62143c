/* Prometheus's text format, version 0.0.4: a family of samples begins with what it means.
 *
 * Owns:     nothing: text is appended to a buffer.
 * Does not: check names; they are literals of the callers, by Prometheus's conventions.
 * Threads:  any.
 * Errors:   none. Values of labels may be any text: what has a meaning in the format is escaped. */
#ifndef CB_COMMON_METRICS_METRICS_H
#define CB_COMMON_METRICS_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_buf.h"
#include "common/base/cb_span.h"
#include "common/metrics/histogram.h"

#define METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct metrics_label {
    const char *name;
    struct cb_span value;
};

/* All samples of the family follow, and then the next one. A counter's name ends in "_total". */
void metrics_gauge(struct cb_buf *out, const char *name, const char *help);
void metrics_counter(struct cb_buf *out, const char *name, const char *help);
void metrics_sample(struct cb_buf *out,
                    const char *name,
                    const struct metrics_label *labels,
                    size_t n_labels,
                    uint64_t value);
/* A duration is written in seconds, and its name says so. */
void metrics_sample_ns(struct cb_buf *out,
                       const char *name,
                       const struct metrics_label *labels,
                       size_t n_labels,
                       uint64_t ns);

/* Every bucket is a series that Prometheus keeps, so only those that can matter are written. */
enum metrics_scale {
    METRICS_LATENCY,  /* from 25 microseconds to ten seconds */
    METRICS_LIFETIME, /* from a millisecond to a day */
};

void metrics_histogram(struct cb_buf *out, const char *name, const char *help);
/* `label` may be NULL. */
void metrics_buckets(struct cb_buf *out,
                     const char *name,
                     const struct metrics_label *label,
                     enum metrics_scale scale,
                     const struct histogram *h);

/* A family of one sample without labels. */
void metrics_gauge_of(struct cb_buf *out, const char *name, const char *help, uint64_t value);
void metrics_gauge_ns_of(struct cb_buf *out, const char *name, const char *help, uint64_t ns);
void metrics_counter_of(struct cb_buf *out, const char *name, const char *help, uint64_t value);
void metrics_histogram_of(struct cb_buf *out,
                          const char *name,
                          const char *help,
                          enum metrics_scale scale,
                          const struct histogram *h);

#endif
