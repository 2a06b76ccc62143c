/* Reads what common frameworks store in a job's body: its arguments, and Symfony's last error.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   none. A body may be truncated or of any format; the text is then shorter or empty. */
#ifndef CB_CTL_JOBS_CTL_PAYLOAD_H
#define CB_CTL_JOBS_CTL_PAYLOAD_H

#include "common/base/cb_span.h"

#define CTL_PAYLOAD_TEXT_MAX 1024

/* It can hold any bytes. */
struct ctl_payload_text {
    size_t len;
    uint8_t bytes[CTL_PAYLOAD_TEXT_MAX];
};

static inline struct cb_span ctl_payload_span(const struct ctl_payload_text *text)
{
    return cb_span(text->bytes, text->len);
}

/* Returns "order=77 user.id=5" for a PHP object, and the JSON of other arguments. */
struct ctl_payload_text ctl_payload_arguments(struct cb_span body);
/* Returns whether one of a PHP object's arguments is exactly "NAME=VALUE". */
bool ctl_payload_has_argument(struct cb_span body, struct cb_span argument);
/* Returns "CLASS: MESSAGE" of the last exception that Symfony has stamped on a message. */
struct ctl_payload_text ctl_payload_error(struct cb_span body);

#endif
