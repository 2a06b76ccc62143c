#include "common/tls/tls_issue.h"

#include "common/tls/tls_internal.h"

#define SERIAL_BITS 127 /* random, so that the CA need not count */

static EVP_PKEY *create_key(void)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    if (key == NULL) {
        cb_die("cannot generate a key: %s", tls_x509_take_error());
    }
    return key;
}

static void add_to_subject(X509 *cert, const char *field, const char *value)
{
    CB_ASSERT(X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), field, MBSTRING_UTF8,
                                         (const unsigned char *)value, -1, -1, 0) == 1);
}

static X509 *
create_cert(EVP_PKEY *key, const char *cluster, const char *name, struct tls_validity validity)
{
    X509 *cert = X509_new();
    BIGNUM *serial = BN_new();
    CB_ASSERT(cert != NULL && serial != NULL);
    CB_ASSERT(BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
    CB_ASSERT(BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) != NULL);
    BN_free(serial);
    CB_ASSERT(X509_set_version(cert, X509_VERSION_3) == 1 && X509_set_pubkey(cert, key) == 1);
    CB_ASSERT(ASN1_TIME_set(X509_getm_notBefore(cert), (time_t)validity.from_s) != NULL);
    CB_ASSERT(ASN1_TIME_set(X509_getm_notAfter(cert), (time_t)validity.until_s) != NULL);
    add_to_subject(cert, "O", cluster);
    add_to_subject(cert, "CN", name);
    return cert;
}

/* `value` as in x509v3_config(5). */
static void extend(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    CB_ASSERT(extension != NULL && X509_add_ext(cert, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

static void add_names(X509 *cert, const struct tls_identity *id, const char *host)
{
    char uri[TLS_URI_MAX];
    tls_identity_format(id, uri);
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    CB_ASSERT(sk_GENERAL_NAME_push(names, a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_URI, uri, 0)) > 0);
    if (host != NULL) {
        GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_IPADD, host, 0);
        name = name != NULL ? name : a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, host, 0);
        CB_ASSERT(name != NULL && sk_GENERAL_NAME_push(names, name) > 0);
    }
    CB_ASSERT(X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1);
    GENERAL_NAMES_free(names);
}

static void sign(X509 *cert, X509 *issuer, EVP_PKEY *issuer_key)
{
    CB_ASSERT(X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1);
    extend(cert, issuer, NID_subject_key_identifier, "hash");
    if (X509_sign(cert, issuer_key, EVP_sha256()) <= 0) {
        cb_die("cannot sign with the CA's key: %s", tls_x509_take_error());
    }
}

static void write_and_free(EVP_PKEY *key, X509 *cert, struct cb_buf *out)
{
    tls_x509_write_key(key, out);
    tls_x509_write(cert, out);
    EVP_PKEY_free(key);
    X509_free(cert);
}

void tls_issue_ca(const char *cluster, struct tls_validity validity, struct cb_buf *out)
{
    EVP_PKEY *key = create_key();
    X509 *cert = create_cert(key, cluster, "coolbeans CA", validity);
    extend(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    extend(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign");
    sign(cert, cert, key);
    write_and_free(key, cert, out);
}

struct signer {
    X509 *cert;
    EVP_PKEY *key;
};

/* Returns false unless `ca` is a CA's certificate with its key. Call signer_fini in any case. */
static bool signer_init(struct signer *s, struct cb_span ca)
{
    STACK_OF(X509) *certs = tls_x509_read_all(ca);
    *s = (struct signer){.cert = sk_X509_shift(certs), .key = tls_x509_read_key(ca)};
    tls_x509_free_all(certs);
    return s->cert != NULL && s->key != NULL && X509_check_ca(s->cert) == 1 &&
           X509_check_private_key(s->cert, s->key) == 1;
}

static void signer_fini(struct signer *s)
{
    X509_free(s->cert);
    EVP_PKEY_free(s->key);
    ERR_clear_error();
}

bool tls_issue(struct cb_span ca,
               const struct tls_identity *id,
               const char *host,
               struct tls_validity validity,
               struct cb_buf *out)
{
    struct signer signer;
    bool ok = signer_init(&signer, ca);
    X509 *issuer = signer.cert;
    if (ok) {
        EVP_PKEY *key = create_key();
        X509 *cert = create_cert(key, id->cluster, id->name, validity);
        extend(cert, issuer, NID_basic_constraints, "critical,CA:FALSE");
        extend(cert, issuer, NID_key_usage, "critical,digitalSignature");
        extend(cert, issuer, NID_ext_key_usage,
               id->role == TLS_ROLE_NODE ? "clientAuth,serverAuth" : "clientAuth");
        extend(cert, issuer, NID_authority_key_identifier, "keyid,issuer");
        add_names(cert, id, host);
        sign(cert, issuer, signer.key);
        write_and_free(key, cert, out);
        tls_x509_write(issuer, out);
    }
    signer_fini(&signer);
    return ok;
}

bool tls_issue_list(
    struct cb_span ca, const char *const *names, size_t count, uint64_t now_s, struct cb_buf *out)
{
    struct signer signer;
    X509_CRL *crl = X509_CRL_new();
    ASN1_TIME *now = ASN1_TIME_set(NULL, (time_t)now_s);
    CB_ASSERT(crl != NULL && now != NULL && X509_CRL_set1_lastUpdate(crl, now) == 1);
    for (size_t i = 0; i < count; i++) {
        X509_REVOKED *entry = X509_REVOKED_new();
        ASN1_INTEGER *serial = tls_revocation_serial_of(names[i]);
        CB_ASSERT(entry != NULL && X509_REVOKED_set_serialNumber(entry, serial) == 1 &&
                  X509_REVOKED_set_revocationDate(entry, now) == 1 &&
                  X509_CRL_add0_revoked(crl, entry) == 1);
        ASN1_INTEGER_free(serial);
    }
    bool ok = signer_init(&signer, ca) &&
              X509_CRL_set_issuer_name(crl, X509_get_subject_name(signer.cert)) == 1 &&
              X509_CRL_sign(crl, signer.key, EVP_sha256()) > 0;
    if (ok) {
        tls_x509_write_list(crl, out);
    }
    ASN1_TIME_free(now);
    X509_CRL_free(crl);
    signer_fini(&signer);
    return ok;
}

bool tls_issue_shares_ca(struct cb_span a, struct cb_span b)
{
    STACK_OF(X509) *of_a = tls_x509_read_all(a);
    STACK_OF(X509) *of_b = tls_x509_read_all(b);
    const X509 *ca = sk_X509_value(of_a, sk_X509_num(of_a) - 1);
    bool is_found = false;
    for (int i = 0; ca != NULL && i < sk_X509_num(of_b); i++) {
        is_found |= X509_cmp(ca, sk_X509_value(of_b, i)) == 0;
    }
    tls_x509_free_all(of_a);
    tls_x509_free_all(of_b);
    return is_found;
}

struct tls_validity tls_issue_validity(struct cb_span pem)
{
    STACK_OF(X509) *certs = tls_x509_read_all(pem);
    struct tls_validity validity = {0};
    if (sk_X509_num(certs) > 0) {
        validity.from_s = tls_x509_valid_from_s(sk_X509_value(certs, 0));
        validity.until_s = tls_x509_expires_s(sk_X509_value(certs, 0));
    }
    tls_x509_free_all(certs);
    return validity;
}

uint64_t tls_issue_expires_s(struct cb_span pem)
{
    return tls_issue_validity(pem).until_s;
}
