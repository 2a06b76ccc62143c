/* Keeps other local users away from the node of a single instance whose clients use a unix socket.
 * The node's ports are on loopback, which every user can reach, so they get mutual TLS with a
 * certificate that only the owner of the directory can read. */
#include <sys/socket.h>

#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "common/tls/tls_issue.h"
#include "ctl/cmd/serve/serve.h"
#include "ctl/pki/settings.h"

#define CLUSTER_NAME "serve"
/* From 1970 to 2100, so that neither a wrong clock nor a missed renewal stops the server. */
#define VALIDITY ((struct tls_validity){.from_s = 0, .until_s = 4102444800})

static bool has_only_unix_sockets(const struct cb_listen *l)
{
    for (size_t i = 0; i < l->count; i++) {
        int domain = AF_UNSPEC;
        socklen_t len = sizeof(domain);
        if (getsockopt(l->fds[i], SOL_SOCKET, SO_DOMAIN, &domain, &len) != 0 || domain != AF_UNIX) {
            return false;
        }
    }
    return true;
}

static bool has_own_certificate(const struct serve *s)
{
    const struct ctl_args *node = &s->supervisor.node.args;
    struct cb_buf conf = CB_BUF_NULL;
    bool has_one = s->options->tls_cert != NULL;
    for (size_t i = 1; i < node->n; i++) {
        has_one = has_one || strncmp(node->v[i], "--tls-cert", strlen("--tls-cert")) == 0;
    }
    if (cb_file_read_default(files_path("%s/node.conf", s->home.text).text, CB_CONFIG_SIZE_MAX,
                             &conf)) {
        has_one = has_one || settings_get(cb_buf_span(&conf), "tls-cert").value[0] != '\0';
    }
    cb_buf_fini(&conf);
    return has_one;
}

/* The CA's key is not kept, so nobody can issue a second certificate. */
static bool create_identity(const struct serve *s)
{
    const struct tls_identity id = {
        .cluster = CLUSTER_NAME, .role = TLS_ROLE_NODE, .name = "local"};
    struct cb_buf ca = CB_BUF_NULL;
    struct cb_buf pem = CB_BUF_NULL;
    tls_issue_ca(CLUSTER_NAME, VALIDITY, &ca);
    CB_ASSERT(tls_issue(cb_buf_span(&ca), &id, NULL, VALIDITY, &pem));
    bool ok = files_write(s->identity.text, cb_buf_span(&pem), 0600, FILES_OWN_GROUP, s->error);
    cb_buf_fini(&ca);
    cb_buf_fini(&pem);
    return ok;
}

bool serve_private_prepare(struct serve *s)
{
    s->served.is_private = s->options->cluster == NULL && !s->options->insecure &&
                           has_only_unix_sockets(&s->supervisor.listeners) &&
                           !has_own_certificate(s);
    s->identity = files_path("%s/" CTL_SERVED_IDENTITY, s->served.dir);
    /* An existing file is kept, so that a restart needs no free disk space. */
    return !s->served.is_private || cb_file_exists(s->identity.text) || create_identity(s);
}
