/* A job's record from the history, as text for a terminal and as JSON.
 *
 * Owns:     nothing; JSON that is returned is the caller's.
 * Threads:  any. */
#ifndef CB_CTL_JOBS_CTL_RECORD_H
#define CB_CTL_JOBS_CTL_RECORD_H

#include <jansson.h>

#include "ctl/jobs/ctl_history.h"

#define CTL_RECORD_ERROR_WIDTH 60 /* in a list */

/* Returns the step that ended the job, or NULL while it exists. */
const struct wire_step *ctl_record_end(const struct wire_record *r);
/* Returns the error text of the job's last attempt, whose number is `reserves`; it may be empty. */
struct cb_span ctl_record_error(const struct wire_record *r, uint64_t reserves);
/* Returns a step's description for people. */
const char *ctl_record_step_text(const struct wire_step *step);
/* Appends a Unix time in the local zone, to the second. */
void ctl_record_print_time(struct cb_buf *out, uint64_t ms);
/* Appends a framework's type of job and its arguments. Returns false for any other body. */
bool ctl_record_print_type(struct cb_buf *out, struct cb_span body);
/* Returns the first line of an error text that is not empty, or a traceback's exception. */
struct cb_span ctl_record_error_line(struct cb_span text);
/* Appends that line, or "-", in at most `width` columns. */
void ctl_record_print_error(struct cb_buf *out, struct cb_span text, size_t width);
/* Appends a line for each step, and the complete error texts. */
void ctl_record_print_steps(struct cb_buf *out, const struct wire_record *r);

/* Sets "timeline", "steps_dropped" and "error" of a job that has "reserves". */
void ctl_record_json_steps(json_t *object, const struct wire_record *r);
/* Returns a finished job with at most `body_bytes` of its body. */
json_t *ctl_record_json(const struct wire_record *r, size_t body_bytes);

/* Appends what follows "the history": since when it is complete, and which members are missing. */
void ctl_record_print_coverage(struct cb_buf *out, const struct ctl_coverage *c);
void ctl_record_json_coverage(json_t *object, const struct ctl_coverage *c);
/* `error` says that there is no such job. Adds what the history knows, or corrects it. */
void ctl_record_explain_absence(struct cb_buf *error, uint64_t id, const struct ctl_coverage *c);

#endif
