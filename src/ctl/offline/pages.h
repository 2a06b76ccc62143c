/* Answers the questions of the Jobs service from a backup file, with the code that a leader uses.
 *
 * Owns:     the open file, its jobs without their bodies, and the last answer.
 * Threads:  one.
 * Errors:   as archive.h. */
#ifndef CB_CTL_OFFLINE_PAGES_H
#define CB_CTL_OFFLINE_PAGES_H

#include "common/base/cb_buf.h"

struct pages;

/* Unless `ns` is NULL, the answers cover only that namespace, under the names inside it. `file`
 * and `error` outlive the result. NULL: see `error`. */
struct pages *pages_open(const char *file, const char *ns, struct cb_buf *error);
/* ListTubes or ListJobs. `*reply` is borrowed until the next call. */
CB_MUST_USE bool
pages_call(struct pages *p, const char *method, struct cb_span request, struct cb_span *reply);
/* Returns the Unix time of the backup, up to which its jobs' ages count. */
uint64_t pages_taken_ns(const struct pages *p);
/* NULL is none. */
void pages_close(struct pages *p);

#endif
