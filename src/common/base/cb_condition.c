#include "common/base/cb_condition.h"

#include <string.h>

#include "common/base/cb_extras.h"

const char *cb_condition_name(uint32_t condition)
{
    return condition == CB_CONDITION_FAILED     ? "failed"
           : condition == CB_CONDITION_RETRYING ? "retrying"
                                                : NULL;
}

const char *cb_cause_name(uint32_t cause)
{
    return cause == CB_CAUSE_BURY              ? "bury"
           : cause == CB_CAUSE_EXCEPTION       ? "exception"
           : cause == CB_CAUSE_CONNECTION_LOST ? "connection_lost"
                                               : cb_failure_name(cause);
}

static bool contains(struct cb_span body, const char *text)
{
    return memmem(body.ptr, body.len, text, strlen(text)) != NULL;
}

enum cb_condition cb_condition_of_body(struct cb_span body)
{
    static const char start[] = "{\"body\":";
    if (body.len < sizeof(start) || memcmp(body.ptr, start, sizeof(start) - 1) != 0 ||
        !contains(body, "\\\\RedeliveryStamp")) {
        return CB_CONDITION_NONE;
    }
    return contains(body, "\\\\SentToFailureTransportStamp") ? CB_CONDITION_FAILED
                                                             : CB_CONDITION_RETRYING;
}
