/* What a client shows, and whom it accepts as a server. */
#include <grpc/grpc_security.h>
#include <grpc/support/string_util.h>

#include "common/base/cb_mem.h"
#include "common/rpc/rpc_internal.h"
#include "common/tls/tls.h"

/* The library's, which frees it when the last connection of the channel has gone. */
struct verifier {
    grpc_tls_certificate_verifier_external calls;
    struct tls_identity own;
};

/* On a thread of the library, which has checked the chain. The role counts and not the host's name:
 * a node may be dialled by any address that leads to it. */
static int verify(void *ctx,
                  grpc_tls_custom_verification_check_request *request,
                  grpc_tls_on_custom_verification_check_done_cb later,
                  void *later_arg,
                  grpc_status_code *status,
                  char **why)
{
    const struct verifier *v = ctx;
    struct tls_identity id = {.role = TLS_ROLE_NONE};
    unsigned found = 0;
    (void)later;
    (void)later_arg;
    for (size_t i = 0; i < request->peer_info.san_names.uri_names_size; i++) {
        found += tls_identity_parse(&id, cb_span_str(request->peer_info.san_names.uri_names[i]));
    }
    *status = GRPC_STATUS_OK;
    if (found != 1 || id.role != TLS_ROLE_NODE || strcmp(id.cluster, v->own.cluster) != 0) {
        *status = GRPC_STATUS_UNAUTHENTICATED;
        *why = gpr_strdup("its certificate is not that of a node of this cluster");
    }
    return 1; /* decided now */
}

static void cancel(void *ctx, grpc_tls_custom_verification_check_request *request)
{
    (void)ctx; /* nothing is ever under way */
    (void)request;
}

static void set_certificates(grpc_tls_credentials_options *options, const struct tls_pem *pem)
{
    grpc_tls_identity_pairs *pairs = grpc_tls_identity_pairs_create();
    grpc_tls_identity_pairs_add_pair(pairs, pem->key, pem->cert);
    grpc_tls_certificate_provider *provider =
        grpc_tls_certificate_provider_static_data_create(pem->ca, pairs); /* takes `pairs` */
    grpc_tls_credentials_options_set_certificate_provider(options, provider);
    grpc_tls_certificate_provider_release(provider);
    grpc_tls_credentials_options_watch_root_certs(options);
    grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
}

static void set_verifier(grpc_tls_credentials_options *options, const struct tls *tls)
{
    struct verifier *v = cb_malloc(sizeof *v);
    v->own = *tls_identity(tls);
    v->calls = (grpc_tls_certificate_verifier_external){
        .user_data = v, .verify = verify, .cancel = cancel, .destruct = cb_free};
    grpc_tls_certificate_verifier *verifier =
        grpc_tls_certificate_verifier_external_create(&v->calls);
    grpc_tls_credentials_options_set_certificate_verifier(options, verifier);
    grpc_tls_certificate_verifier_release(verifier);
    grpc_tls_credentials_options_set_verify_server_cert(options, 1);
    grpc_tls_credentials_options_set_check_call_host(options, 0);
}

grpc_channel_credentials *rpc_credentials_create(const struct tls *tls)
{
    if (!tls_is_spoken(tls)) {
        return grpc_insecure_credentials_create();
    }
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    set_certificates(options, tls_pem_get(tls));
    set_verifier(options, tls);
    return grpc_tls_credentials_create(options); /* takes them */
}
