/* What the files of this folder share. Not for other folders. */
#ifndef CB_COMMON_TLS_TLS_INTERNAL_H
#define CB_COMMON_TLS_TLS_INTERNAL_H

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/tls/tls.h"

#define TLS_REJECTION_MAX 400
/* A node of 0.9.0 throttles a client that does not offer this ALPN name. */
#define TLS_CURRENT_PROTOCOL "coolbeans/2"

/* The state of tls_poll. Each number is a digest of the content of all files. */
struct tls_watch {
    uint64_t loaded;
    uint64_t seen;                        /* by the previous poll */
    uint64_t rejected;                    /* and logged */
    char why_rejected[TLS_REJECTION_MAX]; /* empty while the files are the loaded ones */
};

/* The revocation lists in effect. All zero is empty. */
struct tls_revocation {
    struct tls_list *lists;
    STACK_OF(X509) * revoked_cas; /* trusted CAs that are revoked, or are below a revoked one */
    struct cb_trust trust;
    char why_ignored[TLS_REJECTION_MAX]; /* about the last list that has no effect */
    uint64_t reminded_s;                 /* of that */
};

struct tls {
    enum tls_role role; /* that it was opened with */
    enum tls_mode mode;
    char *path;     /* of the certificate */
    char *key_path; /* may be NULL */
    char *ca_path;  /* may be NULL */
    struct tls_watch watch;
    SSL_CTX *context;
    STACK_OF(X509) * cas; /* those in the context's store; NULL: peers need no certificate */
    struct tls_revocation revocation;
    struct tls_identity identity;
    uint64_t valid_from_s;
    uint64_t renew_by_s;
    uint64_t expires_s;
    uint64_t ca_expires_s;
    uint64_t reminded_s;
    uint64_t generation;
};

/* A reload holds this lock while it replaces a struct tls, and a stream while it reads one. */
void tls_lock(void);
void tls_unlock(void);
/* Returns a number that grows with each reload in this process. It needs no lock. */
uint64_t tls_reloads(void);

/* Returns a digest of the current content of the files of `t`. */
uint64_t tls_watch_digest(const struct tls *t);

/* --- tls_revocation.c --- */

/* Adds the lists in `text` that one of `cas` has signed, and counts the others as ignored. */
void tls_revocation_read(struct tls_revocation *r,
                         const char *path,
                         struct cb_span text,
                         const STACK_OF(X509) * cas);
/* Adds the lists of `from` that revoke something new. Returns whether there were any. */
bool tls_revocation_add(struct tls_revocation *r,
                        const struct tls_revocation *from,
                        const STACK_OF(X509) * cas);
void tls_revocation_fini(struct tls_revocation *r);
/* Returns whether a list of its issuer names `cert`. The list's dates do not matter. */
bool tls_revocation_has(const struct tls_revocation *r, X509 *cert);
/* Warns about ignored and outdated lists, once a day. */
void tls_revocation_remind(struct tls_revocation *r, uint64_t now_s);
/* Returns the serial number by which a list revokes all certificates of a holder. The caller frees
 * it. Installed lists depend on its value. */
ASN1_INTEGER *tls_revocation_serial_of(const char *name);

/* --- tls_split.c --- */

struct tls_parts {
    STACK_OF(X509_CRL) * lists;
    unsigned unreadable; /* corrupt lists; any other binary data counts as one */
    struct cb_buf rest;  /* the text without its lists */
};

struct tls_parts tls_split(struct cb_span text);
void tls_parts_fini(struct tls_parts *parts);

/* --- tls_x509.c --- */

BIO *tls_x509_reader(struct cb_span pem);
/* All certificates in `pem`, which may be none; NULL if it is truncated or corrupt.
 * Freed by tls_x509_free_all. */
STACK_OF(X509) * tls_x509_read_all(struct cb_span pem);
void tls_x509_free_all(STACK_OF(X509) * certs);
/* NULL: there is none, or it has a passphrase. */
EVP_PKEY *tls_x509_read_key(struct cb_span pem);
void tls_x509_write(const X509 *cert, struct cb_buf *pem);
void tls_x509_write_list(const X509_CRL *crl, struct cb_buf *pem);
void tls_x509_write_key(const EVP_PKEY *key, struct cb_buf *pem);
/* False unless it has exactly one. */
bool tls_x509_identity(const X509 *cert, struct tls_identity *out);
/* See tls_stream_find_uri. */
unsigned tls_x509_find_uri(const X509 *cert, const char *scheme, struct cb_buf *out);
/* Writes the name in a form that is safe within quotes in a log line. */
void tls_x509_format_name(const X509_NAME *name, char out[static TLS_URI_MAX]);
uint64_t tls_x509_unix_time_s(const ASN1_TIME *when);
uint64_t tls_x509_valid_from_s(const X509 *cert);
uint64_t tls_x509_expires_s(const X509 *cert);
/* Words for an X509_V_ERR. */
const char *tls_x509_explain(long verify_error);
/* Words for the error that OpenSSL has noted, which it then forgets. */
const char *tls_x509_take_error(void);

#endif
