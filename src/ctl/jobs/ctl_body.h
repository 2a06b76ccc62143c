/* Recognizes the job bodies of common frameworks, for people who read and search lists of jobs.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_BODY_H
#define CB_CTL_JOBS_CTL_BODY_H

#include "common/base/cb_span.h"

#define CTL_BODY_TYPE_BYTES 4096 /* limits the start of a body that lists fetch for its type */
#define CTL_BODY_TYPE_MAX 200    /* limits a class name */
/* The same for failed jobs. Symfony puts a stack trace in front of their message. */
#define CTL_BODY_FAILURE_BYTES 65536

struct ctl_body_type {
    char name[CTL_BODY_TYPE_MAX + 1]; /* printable ASCII; empty if the type is unknown */
};

/* Returns the class of a Laravel, Symfony Messenger, Backburner or Active Job job. `start` may be a
 * truncated body, which a JSON parser would reject. */
struct ctl_body_type ctl_body_type(struct cb_span start);

/* Return what Symfony Messenger has stamped on a message that it put again: its failed attempts,
 * and the transport in which it finally failed. Other bodies give 0 and an empty name. */
uint64_t ctl_body_attempts(struct cb_span start);
struct ctl_body_type ctl_body_transport(struct cb_span start);

/* Returns what follows the first `text`, or CB_SPAN_NULL if there is none. */
struct cb_span ctl_body_after(struct cb_span s, const char *text);
/* Returns whether the body contains `text`. A PHP class name also matches its escaped forms. */
bool ctl_body_contains(struct cb_span body, const char *text);

#endif
