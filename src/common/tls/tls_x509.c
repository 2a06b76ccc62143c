/* Certificates and keys: from PEM, to PEM, and what stands in them. */
#include <openssl/pem.h>
#include <time.h>

#include "common/tls/tls_internal.h"

/* OpenSSL would free its tables at exit, while a thread of gRPC may still be using them. This
 * counts only before any other call of it. */
__attribute__((constructor)) static void keep_openssl_at_exit(void)
{
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* a failure shows at the next call */
}

BIO *tls_x509_reader(struct cb_span pem)
{
    BIO *bio = BIO_new_mem_buf(pem.len > 0 ? (const void *)pem.ptr : "", (int)pem.len);
    CB_ASSERT(bio != NULL);
    return bio;
}

/* Without one OpenSSL would ask at the terminal. */
static char no_passphrase[] = "";

/* Returns whether `pem` ends within a BEGIN line, which OpenSSL would skip as a comment. */
static bool ends_in_begin_line(struct cb_span pem)
{
    static const char begin[] = "-----BEGIN ";
    size_t len = 0;
    while (len < pem.len && pem.ptr[pem.len - len - 1] != '\n') {
        len++;
    }
    size_t compared = len < strlen(begin) ? len : strlen(begin);
    return len > 0 && memcmp(pem.ptr + pem.len - len, begin, compared) == 0;
}

STACK_OF(X509) * tls_x509_read_all(struct cb_span pem)
{
    STACK_OF(X509) *certs = sk_X509_new_null();
    struct tls_parts parts = tls_split(pem); /* a list in DER would hide the next certificate */
    pem = cb_buf_span(&parts.rest);
    BIO *bio = tls_x509_reader(pem);
    for (X509 *cert; (cert = PEM_read_bio_X509(bio, NULL, NULL, no_passphrase)) != NULL;) {
        CB_ASSERT(sk_X509_push(certs, cert) > 0);
    }
    BIO_free(bio);
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE || ends_in_begin_line(pem)) {
        tls_x509_free_all(certs);
        certs = NULL;
    }
    ERR_clear_error(); /* the end of the text counts as one */
    tls_parts_fini(&parts);
    return certs;
}

void tls_x509_free_all(STACK_OF(X509) * certs)
{
    sk_X509_pop_free(certs, X509_free);
}

EVP_PKEY *tls_x509_read_key(struct cb_span pem)
{
    BIO *bio = tls_x509_reader(pem);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, NULL, no_passphrase);
    BIO_free(bio);
    ERR_clear_error();
    return key;
}

static void drain(BIO *bio, struct cb_buf *out)
{
    char *text;
    long len = BIO_get_mem_data(bio, &text);
    cb_buf_append(out, text, (size_t)len);
    BIO_free(bio);
}

void tls_x509_write(const X509 *cert, struct cb_buf *pem)
{
    BIO *bio = BIO_new(BIO_s_mem());
    CB_ASSERT(bio != NULL && PEM_write_bio_X509(bio, cert) == 1);
    drain(bio, pem);
}

void tls_x509_write_list(const X509_CRL *crl, struct cb_buf *pem)
{
    BIO *bio = BIO_new(BIO_s_mem());
    CB_ASSERT(bio != NULL && PEM_write_bio_X509_CRL(bio, crl) == 1);
    drain(bio, pem);
}

void tls_x509_write_key(const EVP_PKEY *key, struct cb_buf *pem)
{
    BIO *bio = BIO_new(BIO_s_mem());
    CB_ASSERT(bio != NULL && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1);
    drain(bio, pem);
}

/* Returns an empty text for a name of another type. */
static struct cb_span uri_of(const GENERAL_NAME *name)
{
    if (name->type != GEN_URI) {
        return cb_span_str("");
    }
    const ASN1_STRING *uri = name->d.uniformResourceIdentifier;
    return cb_span(ASN1_STRING_get0_data(uri), (size_t)ASN1_STRING_length(uri));
}

bool tls_x509_identity(const X509 *cert, struct tls_identity *out)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    unsigned found = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        found += tls_identity_parse(out, uri_of(sk_GENERAL_NAME_value(names, i)));
    }
    GENERAL_NAMES_free(names);
    return found == 1;
}

unsigned tls_x509_find_uri(const X509 *cert, const char *scheme, struct cb_buf *out)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    size_t skip = strlen(scheme);
    unsigned found = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        struct cb_span uri = uri_of(sk_GENERAL_NAME_value(names, i));
        if (uri.len >= skip && strncasecmp((const char *)uri.ptr, scheme, skip) == 0) {
            cb_buf_append(out, uri.ptr + skip, uri.len - skip);
            found++;
        }
    }
    GENERAL_NAMES_free(names);
    return found;
}

void tls_x509_format_name(const X509_NAME *name, char out[static TLS_URI_MAX])
{
    /* This escapes what is not printable. A quote would end the value in a log line. */
    (void)X509_NAME_oneline(name, out, TLS_URI_MAX);
    for (char *c = out; (c = strpbrk(c, "\"\\")) != NULL;) {
        *c = '?';
    }
}

uint64_t tls_x509_unix_time_s(const ASN1_TIME *when)
{
    struct tm tm;
    time_t at = ASN1_TIME_to_tm(when, &tm) == 1 ? timegm(&tm) : 0;
    return at > 0 ? (uint64_t)at : 0;
}

uint64_t tls_x509_valid_from_s(const X509 *cert)
{
    return tls_x509_unix_time_s(X509_get0_notBefore(cert));
}

uint64_t tls_x509_expires_s(const X509 *cert)
{
    return tls_x509_unix_time_s(X509_get0_notAfter(cert));
}

const char *tls_x509_explain(long verify_error)
{
    switch (verify_error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return "the certificate has expired: see 'coolbeans cluster renew'";
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return "the certificate is not valid yet: check the clocks";
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        return "the certificate is not signed by a CA that is trusted here";
    case X509_V_ERR_CERT_REVOKED:
        return "the certificate, or a CA above it, is revoked";
    case X509_V_ERR_INVALID_PURPOSE:
        return "the certificate lacks a usage: all need clientAuth, a node also serverAuth";
    default:
        return X509_verify_cert_error_string(verify_error);
    }
}

const char *tls_x509_take_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != NULL ? reason : "OpenSSL reported no reason";
}
