/* The body of a put to CB_ERRORS_TUBE: `error ID TEXT`. It may be a JSON string, because some
 * client libraries encode every body.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_PROXY_PROTOCOL_BS_ERROR_TEXT_H
#define CB_PROXY_PROTOCOL_BS_ERROR_TEXT_H

#include "common/base/cb_span.h"
#include "common/base/cb_step.h"

#define BS_ERROR_PREFIX "error "
#define BS_ERROR_DIGITS_MAX 19
/* The part of such a body that matters. */
#define BS_ERROR_BODY_MAX (sizeof(BS_ERROR_PREFIX) + BS_ERROR_DIGITS_MAX + CB_HISTORY_TEXT_MAX)

/* Returns false if the body has another form. `text` borrows from it or from `decoded`, and is
 * cut to its limit. */
bool bs_error_text_parse(struct cb_span body,
                         uint8_t decoded[BS_ERROR_BODY_MAX],
                         uint64_t *id,
                         struct cb_span *text);

#endif
