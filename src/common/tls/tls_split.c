/* Separates the revocation lists in a file from its certificates and keys.
 *
 * OpenSSL's PEM reader silently skips all that it does not recognize: a list in DER, one with
 * another label, and one that does not begin a line. */
#include <openssl/pem.h>

#include "common/tls/tls_internal.h"
#include "common/tls/tls_issue.h"

#define BEGIN "-----BEGIN "
#define END "-----END "
#define DER_SEQUENCE 0x30

/* Returns the offset of `text` in `s`, or the length of `s`. */
static size_t find(struct cb_span s, const char *text)
{
    const uint8_t *at = s.len > 0 ? memmem(s.ptr, s.len, text, strlen(text)) : NULL;
    return at != NULL ? (size_t)(at - s.ptr) : s.len;
}

static struct cb_span after(struct cb_span s, size_t len)
{
    return cb_span(s.ptr + len, s.len - len);
}

/* Returns the length of the first line, with its end. */
static size_t line_len(struct cb_span s)
{
    size_t len = find(s, "\n");
    return len + (len < s.len);
}

/* Returns the length of the PEM block at the start of `s` if it can hold a list, or else 0. A
 * truncated block ends where the next one begins. */
static size_t pem_list_len(struct cb_span s)
{
    size_t skip = strlen(BEGIN);
    if (!cb_span_starts_with(s, BEGIN)) {
        return 0;
    }
    struct cb_span block = cb_span(s.ptr, skip + find(after(s, skip), BEGIN));
    struct cb_span label = cb_span(s.ptr, line_len(block));
    if (find(label, "CRL") == label.len && find(label, "PKCS7") == label.len) {
        return 0;
    }
    size_t end = find(block, END);
    return end + line_len(after(block, end));
}

static X509_CRL *parse_pem(struct cb_span block)
{
    char *label = NULL;
    char *headers = NULL;
    unsigned char *der = NULL;
    long len;
    BIO *bio = tls_x509_reader(block);
    bool ok = PEM_read_bio(bio, &label, &headers, &der, &len) == 1;
    X509_CRL *crl = ok ? d2i_X509_CRL(NULL, &(const unsigned char *){der}, len) : NULL;
    OPENSSL_free(label);
    OPENSSL_free(headers);
    OPENSSL_free(der);
    BIO_free(bio);
    return crl;
}

/* Returns the length of the list at the start of `s`, or 0. `*crl` is NULL if it is corrupt. */
static size_t take_list(struct cb_span s, X509_CRL **crl)
{
    size_t len = pem_list_len(s);
    if (len > 0) {
        *crl = parse_pem(cb_span(s.ptr, len));
        return len;
    }
    /* The length of a list needs the long form, whose first byte is not ASCII. */
    const unsigned char *end = s.ptr;
    bool is_der = s.len > 1 && s.ptr[0] == DER_SEQUENCE && s.ptr[1] > 0x80;
    *crl = is_der ? d2i_X509_CRL(NULL, &end, (long)s.len) : NULL;
    return *crl != NULL ? (size_t)(end - s.ptr) : 0;
}

struct tls_parts tls_split(struct cb_span text)
{
    struct tls_parts parts = {.lists = sk_X509_CRL_new_null()};
    bool is_binary = false;
    bool is_line_start = true;
    for (size_t len; text.len > 0; text = after(text, len)) {
        X509_CRL *crl;
        len = take_list(text, &crl);
        if (len > 0) {
            CB_ASSERT(crl == NULL || sk_X509_CRL_push(parts.lists, crl) > 0);
            parts.unreadable += crl == NULL;
            cb_buf_append_str(&parts.rest, is_line_start ? "" : "\n");
            is_line_start = true;
            continue;
        }
        /* Such a list has lost its first line. */
        parts.unreadable += cb_span_starts_with(text, END "X509 CRL");
        /* A list that is commented out must stay so. */
        len = is_line_start && text.ptr[0] == '#' ? line_len(text) : 1;
        for (size_t i = 0; i < len; i++) {
            is_binary |= text.ptr[i] < '\t'; /* DER has such tags, and UTF-16 has NULs */
        }
        is_line_start = text.ptr[len - 1] == '\n';
        cb_buf_append(&parts.rest, text.ptr, len);
    }
    parts.unreadable += is_binary;
    ERR_clear_error();
    return parts;
}

void tls_parts_fini(struct tls_parts *parts)
{
    sk_X509_CRL_pop_free(parts->lists, X509_CRL_free);
    cb_buf_fini(&parts->rest);
}

bool tls_issue_is_list(struct cb_span text)
{
    struct tls_parts parts = tls_split(text);
    struct cb_span rest = cb_buf_span(&parts.rest);
    bool is_list = sk_X509_CRL_num(parts.lists) > 0 && find(rest, BEGIN) == rest.len;
    tls_parts_fini(&parts);
    return is_list;
}
