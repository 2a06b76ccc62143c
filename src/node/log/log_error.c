/* Classifies failed disk operations at startup. An errno is no evidence of corrupt data. */
#include "node/log/log_internal.h"

#include <errno.h>
#include <string.h>

enum log_result log_error(struct log_disk *disk,
                          const char *verb,
                          const char *name,
                          int error,
                          char sentence[static LOG_SENTENCE_MAX])
{
    bool is_denied = error == EACCES || error == EPERM;
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_printf(&text, "cannot %s %s: %s", verb, name, strerror(error));
    if (is_denied && disk->ops->explain_denial != NULL) {
        cb_buf_append_str(&text, "; ");
        disk->ops->explain_denial(disk, name, &text);
    }
    (void)snprintf(sentence, LOG_SENTENCE_MAX, "%.*s", (int)cb_buf_len(&text),
                   (const char *)text.base);
    cb_buf_fini(&text);
    return is_denied ? LOG_DENIED : error == ENOSPC ? LOG_FULL : LOG_IO;
}
