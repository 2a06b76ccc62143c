/* Revocation lists (RFC 5280, section 5), whose entries are serial numbers or digests of names.
 *
 * OpenSSL's own check does not fit. It rejects all clients of a CA whose list is missing or
 * outdated, and it does not check a trusted intermediate CA against the list of its root. */
#include <openssl/sha.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "common/tls/tls_internal.h"
#include "common/tls/tls_issue.h"

#define NAME_SERIAL_LEN 19 /* RFC 5280 allows 20 bytes, including the sign */

struct tls_list {
    struct tls_list *next;
    X509_CRL *crl;
    EVP_PKEY *signer;
    char *path;
    uint64_t reminded_s; /* that it is outdated */
};

ASN1_INTEGER *tls_revocation_serial_of(const char *name)
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    CB_ASSERT(SHA256((const unsigned char *)name, strlen(name), digest) != NULL);
    BIGNUM *number = BN_bin2bn(digest, NAME_SERIAL_LEN, NULL);
    ASN1_INTEGER *serial = BN_to_ASN1_INTEGER(number, NULL);
    CB_ASSERT(serial != NULL);
    BN_free(number);
    return serial;
}

/* --- checking a certificate --- */

static bool has_serial(const struct tls_list *list, const ASN1_INTEGER *serial)
{
    X509_REVOKED *entry;
    return X509_CRL_get0_by_serial(list->crl, &entry, serial) == 1;
}

static bool has_name(const struct tls_list *list, X509 *cert)
{
    struct tls_identity id;
    if (!tls_x509_identity(cert, &id)) {
        return false;
    }
    ASN1_INTEGER *serial = tls_revocation_serial_of(id.name);
    /* The cluster's next CA has the same subject, and may issue the name again. */
    bool is_listed = has_serial(list, serial) && X509_verify(cert, list->signer) == 1;
    ASN1_INTEGER_free(serial);
    return is_listed;
}

static bool is_among(const X509 *cert, const STACK_OF(X509) * certs)
{
    for (int i = 0; i < sk_X509_num(certs); i++) {
        if (X509_cmp(sk_X509_value(certs, i), cert) == 0) {
            return true;
        }
    }
    return false;
}

bool tls_revocation_has(const struct tls_revocation *r, X509 *cert)
{
    bool is_revoked = is_among(cert, r->revoked_cas);
    (void)ERR_set_mark();
    for (const struct tls_list *list = r->lists; list != NULL && !is_revoked; list = list->next) {
        X509_REVOKED *entry;
        /* The issuer's name decides: a CA with a new key also revokes for its old one. */
        is_revoked = X509_CRL_get0_by_cert(list->crl, &entry, cert) == 1 || has_name(list, cert);
    }
    (void)ERR_pop_to_mark(); /* a handshake must not see the error of a failed signature check */
    return is_revoked;
}

/* --- what follows from the lists --- */

static bool is_issued_by(X509 *cert, X509 *ca)
{
    return X509_check_issued(ca, cert) == X509_V_OK && X509_verify(cert, X509_get0_pubkey(ca)) == 1;
}

/* A chain ends at the first trusted CA, so a check of the chain would miss those above it. */
static void find_revoked_cas(struct tls_revocation *r, const STACK_OF(X509) * cas)
{
    r->revoked_cas = r->revoked_cas != NULL ? r->revoked_cas : sk_X509_new_null();
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        bool is_revoked = tls_revocation_has(r, ca);
        for (int j = 0; !is_revoked && j < sk_X509_num(r->revoked_cas); j++) {
            is_revoked = is_issued_by(ca, sk_X509_value(r->revoked_cas, j));
        }
        if (is_revoked && !is_among(ca, r->revoked_cas)) {
            CB_ASSERT(X509_add_cert(r->revoked_cas, ca, X509_ADD_FLAG_UP_REF) == 1);
            i = -1; /* it may have issued an earlier one */
        }
    }
}

/* Returns the number of CAs that no other has issued. Of two copies of a root, the first counts. */
static uint32_t count_top_cas(const STACK_OF(X509) * cas)
{
    uint32_t count = 0;
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        int others = X509_self_signed(ca, 0) == 1 ? i : sk_X509_num(cas);
        bool is_top = true;
        for (int j = 0; is_top && j < others; j++) {
            is_top = !is_issued_by(ca, sk_X509_value(cas, j));
        }
        count += is_top;
    }
    return count;
}

static const ASN1_INTEGER *serial_at(const struct tls_list *list, int i)
{
    return X509_REVOKED_get0_serialNumber(
        sk_X509_REVOKED_value(X509_CRL_get_REVOKED(list->crl), i));
}

static int length_of(const struct tls_list *list)
{
    return sk_X509_REVOKED_num(X509_CRL_get_REVOKED(list->crl));
}

static void summarize(struct tls_revocation *r, const STACK_OF(X509) * cas)
{
    find_revoked_cas(r, cas);
    r->trust = (struct cb_trust){.cas = count_top_cas(cas), .ignored = r->trust.ignored};
    for (const struct tls_list *list = r->lists; list != NULL; list = list->next) {
        for (int i = 0; i < length_of(list); i++) {
            const ASN1_INTEGER *serial = serial_at(list, i);
            const struct tls_list *first = r->lists;
            while (first != list && !has_serial(first, serial)) {
                first = first->next;
            }
            if (first == list) {
                r->trust.revoked++;
                r->trust.digest += cb_hash_seeded(ASN1_STRING_get0_data(serial),
                                                  (size_t)ASN1_STRING_length(serial), 0);
            }
        }
    }
    ERR_clear_error();
}

/* --- reading and merging --- */

static void append(struct tls_revocation *r, X509_CRL *crl, EVP_PKEY *signer, const char *path)
{
    struct tls_list **end = &r->lists;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    CB_ASSERT(X509_CRL_up_ref(crl) == 1 && EVP_PKEY_up_ref(signer) == 1);
    *end = cb_malloc(sizeof **end);
    **end = (struct tls_list){.crl = crl, .signer = signer, .path = cb_strdup(path)};
}

static void remove_at(struct tls_list **at)
{
    struct tls_list *list = *at;
    *at = list->next;
    X509_CRL_free(list->crl);
    EVP_PKEY_free(list->signer);
    cb_free(list->path);
    cb_free(list);
}

/* Returns the key of the CA that has signed the list, or NULL. */
static EVP_PKEY *find_signer(X509_CRL *crl, const STACK_OF(X509) * cas)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        if (X509_NAME_cmp(X509_get_subject_name(ca), X509_CRL_get_issuer(crl)) == 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(ca)) == 1) {
            return X509_get0_pubkey(ca);
        }
    }
    return NULL;
}

void tls_revocation_read(struct tls_revocation *r,
                         const char *path,
                         struct cb_span text,
                         const STACK_OF(X509) * cas)
{
    struct tls_parts parts = tls_split(text);
    r->trust.ignored += parts.unreadable;
    if (parts.unreadable > 0) {
        (void)snprintf(r->why_ignored, sizeof r->why_ignored,
                       "%s has a corrupt revocation list, or other data that is neither PEM nor a "
                       "list in DER: replace or remove it",
                       path);
    }
    for (int i = 0; i < sk_X509_CRL_num(parts.lists); i++) {
        X509_CRL *crl = sk_X509_CRL_value(parts.lists, i);
        EVP_PKEY *signer = find_signer(crl, cas);
        if (signer != NULL) {
            append(r, crl, signer, path);
            continue;
        }
        char issuer[TLS_URI_MAX];
        tls_x509_format_name(X509_CRL_get_issuer(crl), issuer);
        r->trust.ignored++;
        (void)snprintf(r->why_ignored, sizeof r->why_ignored,
                       "%s: no trusted CA has signed the revocation list of %s: add the CA's "
                       "certificate, or replace or remove the list",
                       path, issuer);
    }
    tls_parts_fini(&parts);
    summarize(r, cas);
}

static bool covers(const struct tls_list *list, const struct tls_list *other)
{
    if (X509_CRL_match(list->crl, other->crl) == 0) { /* it may have entries that revoke nothing */
        return true;
    }
    bool is_covered = EVP_PKEY_eq(list->signer, other->signer) == 1 &&
                      X509_CRL_cmp(list->crl, other->crl) == 0; /* this compares the issuers */
    for (int i = 0; is_covered && i < length_of(other); i++) {
        is_covered = has_serial(list, serial_at(other, i));
    }
    return is_covered;
}

/* Returns false if a list of `r` covers `list`. Otherwise `list` replaces those that it covers. */
static bool add_if_new(struct tls_revocation *r, const struct tls_list *list)
{
    for (const struct tls_list *own = r->lists; own != NULL; own = own->next) {
        if (covers(own, list)) {
            return false;
        }
    }
    for (struct tls_list **at = &r->lists; *at != NULL;) {
        if (covers(list, *at)) {
            remove_at(at);
        } else {
            at = &(*at)->next;
        }
    }
    append(r, list->crl, list->signer, list->path);
    return true;
}

bool tls_revocation_add(struct tls_revocation *r,
                        const struct tls_revocation *from,
                        const STACK_OF(X509) * cas)
{
    bool has_grown = false;
    for (const struct tls_list *list = from->lists; list != NULL; list = list->next) {
        has_grown |= add_if_new(r, list);
    }
    if (has_grown) {
        summarize(r, cas);
    }
    return has_grown;
}

bool tls_issue_merge_lists(struct cb_buf *identity, struct cb_span other, struct cb_span more_cas)
{
    struct tls_revocation own = {0};
    struct tls_revocation added = {0};
    struct tls_parts parts = tls_split(cb_buf_span(identity));
    struct cb_buf trusted = CB_BUF_NULL;
    cb_buf_append(&trusted, more_cas.ptr, more_cas.len);
    cb_buf_append_str(&trusted, "\n");
    cb_buf_append(&trusted, parts.rest.base, cb_buf_len(&parts.rest));
    STACK_OF(X509) *cas = tls_x509_read_all(cb_buf_span(&trusted));
    tls_revocation_read(&own, "", cb_buf_span(identity), cas);
    tls_revocation_read(&added, "", other, cas);
    if (tls_revocation_add(&own, &added, cas)) {
        struct cb_span rest = cb_buf_span(&parts.rest);
        cb_buf_clear(identity);
        cb_buf_append(identity, rest.ptr, rest.len);
        cb_buf_append_str(identity, rest.len > 0 && rest.ptr[rest.len - 1] != '\n' ? "\n" : "");
        for (const struct tls_list *list = own.lists; list != NULL; list = list->next) {
            tls_x509_write_list(list->crl, identity);
        }
    }
    bool ok = added.lists != NULL && added.trust.ignored == 0;
    tls_revocation_fini(&own);
    tls_revocation_fini(&added);
    tls_x509_free_all(cas);
    tls_parts_fini(&parts);
    cb_buf_fini(&trusted);
    return ok;
}

bool tls_issue_revokes(struct cb_span identity, const char *name)
{
    struct tls_revocation r = {0};
    STACK_OF(X509) *cas = tls_x509_read_all(identity);
    ASN1_INTEGER *serial = tls_revocation_serial_of(name);
    bool is_listed = false;
    tls_revocation_read(&r, "", identity, cas);
    for (const struct tls_list *list = r.lists; list != NULL; list = list->next) {
        is_listed |= has_serial(list, serial);
    }
    ASN1_INTEGER_free(serial);
    tls_revocation_fini(&r);
    tls_x509_free_all(cas);
    return is_listed;
}

void tls_revocation_fini(struct tls_revocation *r)
{
    while (r->lists != NULL) {
        remove_at(&r->lists);
    }
    tls_x509_free_all(r->revoked_cas);
}

void tls_revocation_remind(struct tls_revocation *r, uint64_t now_s)
{
    if (r->trust.ignored > 0 && now_s - r->reminded_s >= TLS_DAY_S) {
        cb_log(CB_LOG_WARN, "tls.crl_ignored", "err=\"%s\"", r->why_ignored);
        r->reminded_s = now_s;
    }
    for (struct tls_list *list = r->lists; list != NULL; list = list->next) {
        const ASN1_TIME *due = X509_CRL_get0_nextUpdate(list->crl);
        if (due != NULL && now_s >= tls_x509_unix_time_s(due) &&
            now_s - list->reminded_s >= TLS_DAY_S) {
            char issuer[TLS_URI_MAX];
            tls_x509_format_name(X509_CRL_get_issuer(list->crl), issuer);
            cb_log(CB_LOG_WARN, "tls.crl_outdated",
                   "file=\"%s\" issuer=\"%s\" todo=\"replace the list; it still applies\"",
                   list->path, issuer);
            list->reminded_s = now_s;
        }
    }
}
