/* The revocation lists of client-tls-ca (RFC 5280, section 5).
 *
 * OpenSSL's own check does not fit. It rejects all clients of a CA whose list is missing or
 * outdated, and it does not check a trusted intermediate CA against the list of its root. */
#include <openssl/pem.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls_internal.h"

struct tls_list {
    struct tls_list *next;
    X509_CRL *crl;
    EVP_PKEY *signer;
    uint64_t reminded_s; /* that it is outdated */
};

/* Returns a new reference to the key of the CA that has signed the list, or NULL. */
static EVP_PKEY *find_signer(X509_CRL *crl, const STACK_OF(X509) * cas)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        if (X509_NAME_cmp(X509_get_subject_name(ca), X509_CRL_get_issuer(crl)) == 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(ca)) == 1) {
            return X509_get_pubkey(ca);
        }
    }
    return NULL;
}

static bool read_lists(struct tls *t, struct cb_span pem)
{
    static char no_passphrase[] = "";
    BIO *bio = BIO_new_mem_buf(pem.ptr, (int)pem.len);
    CB_ASSERT(bio != NULL);
    for (X509_CRL *crl; (crl = PEM_read_bio_X509_CRL(bio, NULL, NULL, no_passphrase)) != NULL;) {
        struct tls_list *list = cb_malloc(sizeof *list);
        *list = (struct tls_list){.next = t->lists, .crl = crl};
        t->lists = list;
    }
    BIO_free(bio);
    return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

static bool is_issued_by_any(X509 *cert, const STACK_OF(X509) * cas)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        if (X509_check_issued(ca, cert) == X509_V_OK &&
            X509_verify(cert, X509_get0_pubkey(ca)) == 1) {
            return true;
        }
    }
    return false;
}

/* A chain ends at the first trusted CA, so a check of the chain would miss those above it. */
static void drop_revoked_cas(const struct tls *t, STACK_OF(X509) * cas)
{
    STACK_OF(X509) *dropped = sk_X509_new_null();
    for (int i = 0; i < sk_X509_num(cas);) {
        X509 *ca = sk_X509_value(cas, i);
        if (tls_revocation_has(t, ca) || is_issued_by_any(ca, dropped)) {
            CB_ASSERT(sk_X509_push(dropped, sk_X509_delete(cas, i)) > 0);
            i = 0; /* it may have issued an earlier one */
        } else {
            i++;
        }
    }
    tls_x509_free_all(dropped);
}

bool tls_revocation_load(struct tls *t,
                         struct cb_span pem,
                         STACK_OF(X509) * cas,
                         struct cb_buf *error)
{
    if (!read_lists(t, pem)) {
        cb_buf_printf(error, "%s is corrupt: a revocation list cannot be parsed", t->ca_path);
        return false;
    }
    for (struct tls_list *list = t->lists; list != NULL; list = list->next) {
        list->signer = find_signer(list->crl, cas);
        if (list->signer == NULL) {
            char issuer[TLS_URI_MAX];
            tls_x509_format_name(X509_CRL_get_issuer(list->crl), issuer);
            cb_buf_printf(error,
                          "%s: no CA in that file has signed the revocation list of %s: add the "
                          "CA's certificate, or replace or remove the list",
                          t->ca_path, issuer);
            return false;
        }
    }
    drop_revoked_cas(t, cas);
    return true;
}

void tls_revocation_fini(struct tls *t)
{
    while (t->lists != NULL) {
        struct tls_list *list = t->lists;
        t->lists = list->next;
        X509_CRL_free(list->crl);
        EVP_PKEY_free(list->signer);
        cb_free(list);
    }
}

bool tls_revocation_has(const struct tls *t, X509 *cert)
{
    bool is_revoked = false;
    (void)ERR_set_mark();
    for (const struct tls_list *list = t->lists; list != NULL && !is_revoked; list = list->next) {
        X509_REVOKED *entry;
        /* Two CAs can have the same name, and issue the same serial number. */
        is_revoked = X509_CRL_get0_by_cert(list->crl, &entry, cert) == 1 &&
                     X509_verify(cert, list->signer) == 1;
    }
    (void)ERR_pop_to_mark(); /* a handshake must not see the error of a failed signature check */
    return is_revoked;
}

void tls_revocation_remind(struct tls *t, uint64_t now_s)
{
    for (struct tls_list *list = t->lists; list != NULL; list = list->next) {
        const ASN1_TIME *due = X509_CRL_get0_nextUpdate(list->crl);
        if (due != NULL && now_s >= tls_x509_unix_time_s(due) &&
            now_s - list->reminded_s >= TLS_DAY_S) {
            char issuer[TLS_URI_MAX];
            tls_x509_format_name(X509_CRL_get_issuer(list->crl), issuer);
            cb_log(CB_LOG_WARN, "tls.crl_outdated",
                   "file=\"%s\" issuer=\"%s\" todo=\"replace the list; it still applies\"",
                   t->ca_path, issuer);
            list->reminded_s = now_s;
        }
    }
}
