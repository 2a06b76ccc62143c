/* Proves which clients the revocation lists of client-tls-ca refuse, at a handshake and after a
 * reload, and that a list which cannot be read or verified is never skipped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "common/sys/cb_file.h"
#include "common/tls/tls_internal.h"
#include "common/tls/tls_issue.h"
#include "common/tls/tls_stream.h"
#include "unit/common/tls/tls_kit.h"

#define DAY_S 86400L

struct holder {
    const char *name;
    long serial;
    const struct holder *issuer; /* NULL: itself */
    X509 *cert;
    EVP_PKEY *key;
};

/* `twin` has the name of `root`, and another key. */
static struct holder root = {.name = "root", .serial = 1}, twin = {.name = "root", .serial = 1},
                     team = {.name = "team", .serial = 2, .issuer = &root},
                     squad = {.name = "squad", .serial = 3, .issuer = &team},
                     leaked = {.name = "leaked", .serial = 4, .issuer = &root},
                     app = {.name = "app", .serial = 5, .issuer = &root},
                     of_twin = {.name = "leaked", .serial = 8, .issuer = &twin},
                     of_team = {.name = "a", .serial = 6, .issuer = &team},
                     of_squad = {.name = "b", .serial = 7, .issuer = &squad};
static struct holder *const holders[] = {&root, &twin,    &team,    &squad,   &leaked,
                                         &app,  &of_twin, &of_team, &of_squad};
static const char *own_file;
static BIO *file; /* the next content of client-tls-ca */
static struct tls *tls;

static void issue(struct holder *h)
{
    const struct holder *issuer = h->issuer != NULL ? h->issuer : h;
    X509 *c = h->cert = X509_new();
    X509_EXTENSION *ca = X509V3_EXT_conf_nid(NULL, NULL, NID_basic_constraints, "CA:TRUE");
    X509_EXTENSION *id;
    X509V3_CTX context;
    h->key = EVP_EC_gen("P-256");
    X509_set_version(c, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(c), h->serial);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_ASC,
                               (const unsigned char *)h->name, -1, -1, 0);
    X509_set_issuer_name(c, X509_get_subject_name(issuer->cert));
    X509_gmtime_adj(X509_getm_notBefore(c), -DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(c), 900 * DAY_S);
    X509_set_pubkey(c, h->key);
    X509_add_ext(c, ca, -1);
    X509_EXTENSION_free(ca);
    X509V3_set_ctx(&context, issuer->cert, c, NULL, NULL, 0);
    for (int i = 0; i < 2; i++) { /* by these OpenSSL distinguishes CAs of the same name */
        id = i == 0 ? X509V3_EXT_conf_nid(NULL, &context, NID_subject_key_identifier, "hash")
                    : X509V3_EXT_conf_nid(NULL, &context, NID_authority_key_identifier, "keyid");
        X509_add_ext(c, id, -1);
        X509_EXTENSION_free(id);
    }
    assert_true(X509_sign(c, issuer->key, EVP_sha256()) > 0);
}

static const char *take_file(void)
{
    char *text;
    long len = BIO_get_mem_data(file, &text);
    const char *path = kit_file(cb_span(text, (size_t)len));
    (void)BIO_reset(file);
    return path;
}

static void add_ca(const struct holder *ca)
{
    PEM_write_bio_X509(file, ca->cert);
}

/* Returns a list that is outdated in `days`. */
static X509_CRL *create_list(const struct holder *revoked, const struct holder *signer, long days)
{
    X509_CRL *list = X509_CRL_new();
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *due = X509_gmtime_adj(NULL, days * DAY_S);
    X509_CRL_set_issuer_name(list, X509_get_issuer_name(revoked->cert));
    X509_CRL_set1_lastUpdate(list, X509_get0_notBefore(revoked->cert));
    X509_CRL_set1_nextUpdate(list, due);
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(revoked->cert));
    X509_REVOKED_set_revocationDate(entry, due);
    X509_CRL_add0_revoked(list, entry);
    /* A delta list can also have an entry that takes a certificate off hold. */
    ASN1_ENUMERATED *reason = ASN1_ENUMERATED_new();
    ASN1_ENUMERATED_set(reason, CRL_REASON_REMOVE_FROM_CRL);
    entry = X509_REVOKED_dup(entry);
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(of_twin.cert));
    X509_REVOKED_add1_ext_i2d(entry, NID_crl_reason, reason, 0, 0);
    X509_CRL_add0_revoked(list, entry);
    ASN1_ENUMERATED_free(reason);
    assert_true(X509_CRL_sign(list, signer->key, EVP_sha256()) > 0);
    ASN1_TIME_free(due);
    return list;
}

static void add_list(const struct holder *revoked, const struct holder *signer, long days)
{
    X509_CRL *list = create_list(revoked, signer, days);
    PEM_write_bio_X509_CRL(file, list);
    X509_CRL_free(list);
}

/* Adds the root's list without its last `cut` bytes. It is in DER if `label` is NULL. */
static void add_encoded(const struct holder *revoked, const char *label, int cut)
{
    unsigned char *der = NULL;
    X509_CRL *list = create_list(revoked, &root, 9);
    int len = i2d_X509_CRL(list, &der) - cut;
    assert_true(label != NULL ? PEM_write_bio(file, label, "", der, len)
                              : BIO_write(file, der, len));
    OPENSSL_free(der);
    X509_CRL_free(list);
}

static bool load(void)
{
    struct cb_buf error = CB_BUF_NULL;
    const struct tls_config config = {.cert = own_file, .ca = take_file()};
    bool ok = tls != NULL ? tls_reload(tls, &config, &error)
                          : tls_open(&tls, &config, TLS_ROLE_NONE, &error);
    cb_buf_fini(&error);
    return ok;
}

struct link {
    SSL *client;
    struct tls_stream *server;
};

static void round_trip(struct link *l)
{
    char bytes[8192];
    struct cb_buf plain = CB_BUF_NULL;
    (void)SSL_read(l->client, bytes, 1); /* this advances the handshake, and takes any ticket */
    int len = BIO_read(SSL_get_wbio(l->client), bytes, sizeof bytes);
    (void)tls_stream_read(l->server, cb_span(bytes, len > 0 ? (size_t)len : 0), &plain);
    struct cb_buf *reply = tls_stream_output(l->server);
    BIO_write(SSL_get_rbio(l->client), cb_buf_span(reply).ptr, (int)cb_buf_len(reply));
    cb_buf_clear(reply);
    cb_buf_fini(&plain);
}

/* The client has not sent its certificate yet. It will send its intermediate CAs too. */
static struct link begin(const struct holder *h, int version)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    struct link l = {SSL_new(context), tls_stream_accept(tls, TLS_ROLE_NONE)};
    SSL_CTX_free(context);
    SSL_set_max_proto_version(l.client, version);
    SSL_use_cert_and_key(l.client, h->cert, h->key, NULL, 1);
    for (h = h->issuer; h->issuer != NULL; h = h->issuer) {
        SSL_add1_chain_cert(l.client, h->cert);
    }
    SSL_set_bio(l.client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(l.client);
    round_trip(&l);
    return l;
}

static struct link shake_hands(const struct holder *h)
{
    struct link l = begin(h, TLS1_3_VERSION);
    round_trip(&l);
    return l;
}

static void end(struct link l)
{
    SSL_free(l.client);
    tls_stream_destroy(l.server);
}

static bool is_served(const struct holder *h)
{
    struct link l = shake_hands(h);
    bool is_open = tls_stream_state(l.server) == TLS_STREAM_OPEN;
    end(l);
    return is_open;
}

static bool stays(struct link l)
{
    assert_int_equal(tls_stream_state(l.server), TLS_STREAM_OPEN);
    bool is_trusted = tls_stream_check_again(l.server) == NULL;
    end(l);
    return is_trusted;
}

static void a_list_refuses_only_what_its_ca_has_revoked(CB_UNUSED void **state)
{
    add_list(&leaked, &root, 9);
    add_ca(&twin);
    add_ca(&root);
    assert_true(load());
    assert_false(is_served(&leaked));
    assert_true(is_served(&app) && is_served(&of_twin) && is_served(&of_team));
}

static void a_list_signed_with_a_new_key_revokes_for_the_old_one(CB_UNUSED void **state)
{
    add_ca(&root);
    add_ca(&twin);
    add_list(&leaked, &twin, 9);
    assert_true(load());
    assert_true(!is_served(&leaked) && is_served(&app));
}

static void a_list_applies_in_any_encoding_and_hides_no_ca(CB_UNUSED void **state)
{
    static const char *const labels[] = {NULL, "X509 CRL", "CRL"};
    static const char *const prefixes[] = {"", "\xef\xbb\xbf", "# a comment\n", "no line end"};
    for (size_t i = 0; i < 3 * 4; i++) {
        add_ca(&root);
        BIO_puts(file, prefixes[i / 3]);
        add_encoded(&app, labels[i % 3], 0);
        add_ca(&twin);
        assert_true(load());
        assert_true(!is_served(&app) && is_served(&leaked) && is_served(&of_twin));
        add_ca(&root);
        add_encoded(&app, labels[i % 3], 1 + (int)i * 10);
        assert_false(load());
    }
    add_ca(&root);
    BIO_puts(file, "# a comment that swallows the first line");
    add_list(&app, &root, 9);
    assert_false(load());
}

static void a_bad_key_does_not_hold_back_a_list(CB_UNUSED void **state)
{
    struct cb_buf error = CB_BUF_NULL;
    add_ca(&root);
    add_list(&leaked, &root, 9);
    assert_true(load());
    struct link open = shake_hands(&of_squad);
    uint64_t generation = tls_generation(tls);
    add_ca(&root);
    add_list(&team, &root, 9);
    const struct tls_config config = {.cert = own_file, .key = "/dev/null", .ca = take_file()};
    for (int i = 0; i < 2; i++) {
        assert_false(tls_reload(tls, &config, &error));
        assert_int_equal(tls_generation(tls), generation + 1);
    }
    assert_true(!stays(open) && !is_served(&of_team) && !is_served(&leaked) && is_served(&app));
    cb_buf_fini(&error);
}

static void a_corrupt_list_in_the_cluster_stops_no_start_and_no_revocation(CB_UNUSED void **state)
{
    struct tls *node;
    struct cb_buf text = CB_BUF_NULL;
    struct tls_config config = {.cert = kit_issue(KIT_OURS, KIT_NODE, 100)};
    assert_int_equal(cb_file_read(kit_ca_file(KIT_OURS), TLS_FILE_MAX, &text), 0);
    assert_true(tls_issue_list(cb_buf_span(&text), &(const char *){"ann"}, 1, 1, &text));
    config.ca = kit_file(cb_buf_span(&text));
    assert_true(tls_open(&node, &config, TLS_ROLE_NODE, &text));
    config.ca = kit_file(cb_span(text.base, cb_buf_len(&text) - 50));
    assert_true(tls_reload(node, &config, &text));
    assert_true(tls_trust(node).revoked == 1 && tls_trust(node).ignored == 1);
    tls_close(node);
    assert_true(tls_open(&node, &config, TLS_ROLE_NODE, &text));
    assert_true(tls_trust(node).revoked == 0 && tls_trust(node).ignored == 1);
    tls_close(node);
    cb_buf_fini(&text);
}

static void a_stored_list_of_names_still_applies(CB_UNUSED void **state)
{
    struct cb_buf text = CB_BUF_NULL;
    struct tls_revocation r = {0};
    assert_int_equal(cb_file_read(STORED_LIST, TLS_FILE_MAX, &text), 0);
    STACK_OF(X509) *certs = tls_x509_read_all(cb_buf_span(&text));
    X509 *holder = sk_X509_shift(certs);
    tls_revocation_read(&r, STORED_LIST, cb_buf_span(&text), certs);
    assert_true(tls_revocation_has(&r, holder) && !tls_revocation_has(&r, sk_X509_value(certs, 0)));
    tls_revocation_fini(&r);
    X509_free(holder);
    tls_x509_free_all(certs);
    cb_buf_fini(&text);
}

static void an_outdated_list_applies_with_a_warning(CB_UNUSED void **state)
{
    for (long days = 9; days >= -1; days -= 10) {
        kit_log_begin();
        add_ca(&root);
        add_list(&leaked, &root, days);
        assert_true(load());
        tls_remind(tls, (uint64_t)time(NULL));
        assert_int_equal(kit_log_has("tls.crl_outdated"), days < 0);
        assert_true(!is_served(&leaked) && is_served(&app));
    }
    kit_log_begin();
    tls_remind(tls, (uint64_t)time(NULL));
    assert_false(kit_log_has("tls.crl_outdated"));
}

static void a_revoked_intermediate_ca_takes_all_below_it(CB_UNUSED void **state)
{
    for (int n_trusted = 1; n_trusted <= 3; n_trusted++) {
        const struct holder *const cas[] = {&root, &team, &squad};
        for (int i = n_trusted; i-- > 0;) {
            add_ca(cas[i]);
        }
        add_list(&team, &root, 9);
        assert_true(load());
        assert_true(!is_served(&of_team) && !is_served(&of_squad) && is_served(&app));
    }
    add_ca(&team);
    add_list(&of_team, &team, 9);
    assert_true(load());
    assert_true(!is_served(&of_team) && is_served(&of_squad));
}

static void a_list_that_cannot_be_verified_rejects_the_file(CB_UNUSED void **state)
{
    add_ca(&root);
    add_list(&leaked, &root, 9);
    assert_true(load());
    add_ca(&root);
    add_list(&app, &twin, 9);
    assert_false(load());
    add_ca(&root);
    add_list(&of_team, &team, 9);
    assert_false(load());
    add_ca(&root);
    BIO_puts(file, "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n");
    assert_false(load());
    assert_true(!is_served(&leaked) && is_served(&app));
}

static void a_reload_withdraws_only_revoked_certificates_and_removed_cas(CB_UNUSED void **state)
{
    add_ca(&root);
    add_ca(&twin);
    add_ca(&squad);
    assert_true(load());
    struct link links[] = {shake_hands(&leaked),  shake_hands(&of_twin),
                           shake_hands(&app),     shake_hands(&of_squad),
                           shake_hands(&of_team), begin(&of_twin, TLS1_3_VERSION)};
    add_ca(&root);
    add_list(&leaked, &root, 9);
    assert_true(load());
    assert_true(!stays(links[0]) && !stays(links[1]) && stays(links[2]));
    assert_true(stays(links[3])); /* its root is still trusted */
    round_trip(&links[5]);
    assert_false(stays(links[5]));
    add_ca(&root);
    add_list(&team, &root, 9);
    assert_true(load());
    assert_false(stays(links[4]));
}

/* A resumed session would skip the certificate. */
static void no_session_can_be_resumed(CB_UNUSED void **state)
{
    add_ca(&root);
    assert_true(load());
    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        struct link l = begin(&app, version);
        round_trip(&l);
        round_trip(&l);
        assert_false(SSL_SESSION_is_resumable(SSL_get0_session(l.client)));
        assert_true(stays(l));
    }
}

static int setup(CB_UNUSED void **state)
{
    file = BIO_new(BIO_s_mem());
    for (size_t i = 0; i < sizeof holders / sizeof holders[0]; i++) {
        issue(holders[i]);
    }
    add_ca(&root);
    PEM_write_bio_PrivateKey(file, root.key, NULL, NULL, 0, NULL, NULL);
    own_file = take_file();
    return 0;
}

static int teardown(CB_UNUSED void **state)
{
    for (size_t i = 0; i < sizeof holders / sizeof holders[0]; i++) {
        X509_free(holders[i]->cert);
        EVP_PKEY_free(holders[i]->key);
    }
    BIO_free(file);
    tls_close(tls);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_refuses_only_what_its_ca_has_revoked),
        cmocka_unit_test(a_list_signed_with_a_new_key_revokes_for_the_old_one),
        cmocka_unit_test(a_list_applies_in_any_encoding_and_hides_no_ca),
        cmocka_unit_test(a_bad_key_does_not_hold_back_a_list),
        cmocka_unit_test(a_corrupt_list_in_the_cluster_stops_no_start_and_no_revocation),
        cmocka_unit_test(a_stored_list_of_names_still_applies),
        cmocka_unit_test(an_outdated_list_applies_with_a_warning),
        cmocka_unit_test(a_revoked_intermediate_ca_takes_all_below_it),
        cmocka_unit_test(a_list_that_cannot_be_verified_rejects_the_file),
        cmocka_unit_test(a_reload_withdraws_only_revoked_certificates_and_removed_cas),
        cmocka_unit_test(no_session_can_be_resumed),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
