/* Adds revocation lists to a host's identity files. Unlike a file or a setting of their own, lists
 * in that place need no reload, and every earlier release still starts with them. */
#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"
#include "common/tls/tls_issue.h"
#include "ctl/cmd/setup/install.h"

bool install_read_installed(const char *path, struct cb_buf *out)
{
    int err = cb_file_read(path, TLS_FILE_MAX, out);
    if (err != 0 && !cb_errno_is_absence(err)) {
        cb_die("cannot read %s: %s; nothing was changed. Either %s, or rename that file if it is "
               "beyond repair. Then run this command again",
               path, strerror(err), cb_errno_advice(err));
    }
    return err == 0;
}

/* During a change of CA, the lists of both CAs count. */
static bool merge(struct cb_buf *identity, struct cb_span lists, struct cb_span conf)
{
    struct cb_buf cas = CB_BUF_NULL;
    (void)install_read_installed(settings_get(conf, "tls-ca").value, &cas); /* optional */
    bool ok = tls_issue_merge_lists(identity, lists, cb_buf_span(&cas));
    cb_buf_fini(&cas);
    return ok;
}

void install_list_keep(struct install_daemon *d)
{
    struct cb_buf installed = CB_BUF_NULL;
    (void)install_read_installed(d->cert_path.text, &installed); /* there may be none yet */
    cb_buf_append(&d->identity, d->part.pem.ptr, d->part.pem.len);
    (void)merge(&d->identity, cb_buf_span(&installed), cb_buf_span(&d->conf));
    cb_buf_fini(&installed);
}

bool install_list_add(const struct install *in,
                      enum tls_role role,
                      struct cb_span list,
                      struct cb_buf *out)
{
    struct path path = bundle_host_path(in->config_dir.text, role);
    struct path conf_path = files_path("%s/%s.conf", in->config_dir.text, tls_role_name(role));
    struct cb_buf conf = CB_BUF_NULL;
    bool ok = files_read_if_present(conf_path.text, &conf, in->error);
    struct setting cert = settings_get(cb_buf_span(&conf), "tls-cert");
    if (ok && cert.value[0] != '\0' && strcmp(cert.value, path.text) != 0) {
        cb_buf_printf(in->error,
                      "tls-cert in %s is not an installed bundle; append %s to the file %s instead",
                      conf_path.text, in->bundle_path, cert.value);
        ok = false;
    }
    if (ok && (role == TLS_ROLE_OPERATOR ? cb_file_exists(path.text) : cert.value[0] != '\0')) {
        ok = files_read(path.text, out, in->error);
        if (ok && !merge(out, list, cb_buf_span(&conf))) {
            cb_buf_printf(in->error,
                          "%s is corrupt, or is not signed by the CA in %s; use the list of this "
                          "host's cluster",
                          in->bundle_path, path.text);
            ok = false;
        }
    }
    cb_buf_fini(&conf);
    return ok;
}
