/* The input is a file of CAs and revocation lists. A file that is no more than lists must hold no
 * certificate, and merging the same lists a second time must change nothing. */
#include "common/tls/tls_issue.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cb_span text = cb_span(data, size);
    struct cb_buf identity = CB_BUF_NULL;
    CB_ASSERT(!tls_issue_is_list(text) || tls_issue_expires_s(text) == 0);
    (void)tls_issue_merge_lists(&identity, text, text);
    size_t len = cb_buf_len(&identity);
    (void)tls_issue_merge_lists(&identity, text, text);
    CB_ASSERT(cb_buf_len(&identity) == len);
    cb_buf_fini(&identity);
    return 0;
}
