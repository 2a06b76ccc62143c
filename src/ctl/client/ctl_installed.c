#include "ctl/client/ctl_installed.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/rpc/rpc.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "ctl/pki/bundle.h"

struct ctl_identity ctl_installed_identity(void)
{
    const char *chosen = getenv(CTL_IDENTITY_VARIABLE);
    if (chosen != NULL && chosen[0] != '\0') {
        return (struct ctl_identity){strcmp(chosen, "none") == 0 ? CTL_IDENTITY_NONE
                                                                 : CTL_IDENTITY_ENVIRONMENT,
                                     files_path("%s", chosen)};
    }
    struct path path = bundle_user_path();
    if (cb_file_is_reachable(path.text)) {
        return (struct ctl_identity){CTL_IDENTITY_USER, path};
    }
    path = bundle_host_path(CB_CONFIG_DIR, TLS_ROLE_OPERATOR);
    return (struct ctl_identity){
        cb_file_is_reachable(path.text) ? CTL_IDENTITY_HOST : CTL_IDENTITY_NONE, path};
}

/* Reads a file, or joins the files of a directory that is laid out as a Kubernetes TLS Secret. */
static bool read_file_or_directory(const char *path, struct cb_buf *text, struct cb_buf *error)
{
    static const char *const parts[] = {"tls.key", "tls.crt", "ca.crt"};
    struct stat st;
    if (stat(path, &st) != 0 || !S_ISDIR(st.st_mode)) {
        return files_read(path, text, error);
    }
    struct path settings = files_path("%s/tool.conf", path);
    bool ok = files_read_if_present(settings.text, text, error);
    for (size_t i = 0; ok && i < sizeof(parts) / sizeof(parts[0]); i++) {
        struct path part = files_path("%s/%s", path, parts[i]);
        cb_buf_append_str(text, "\n");
        ok = files_read(part.text, text, error);
    }
    return ok;
}

static struct cb_buf identity_text;

/* Reads the file only once, because it may be a pipe. */
static bool read_identity(const struct ctl_identity *id, struct cb_span *out, struct cb_buf *error)
{
    if (cb_buf_len(&identity_text) == 0 &&
        !read_file_or_directory(id->path.text, &identity_text, error)) {
        cb_buf_clear(&identity_text);
        if (id->kind == CTL_IDENTITY_HOST) {
            cb_buf_append_str(error, "; use sudo, or install your own operator bundle");
        }
        return false;
    }
    *out = cb_buf_span(&identity_text);
    return true;
}

bool ctl_installed_nodes(const struct ctl_identity *id, struct setting *out, struct cb_buf *error)
{
    struct cb_span text = CB_SPAN_NULL;
    bool ok = id->kind == CTL_IDENTITY_NONE || read_identity(id, &text, error);
    *out = settings_get(text, "nodes");
    return ok;
}

static struct path used_path;

static bool open_or_reload(struct cb_span text, struct cb_buf *error)
{
    struct setting mode = settings_get(text, "tls-mode");
    const struct tls_config config = {
        .cert = used_path.text, .text = text, .mode = mode.value[0] != '\0' ? mode.value : NULL};
    struct tls *tls = rpc_tls();
    bool ok = tls != NULL ? tls_reload(tls, &config, error)
                          : tls_open(&tls, &config, TLS_ROLE_VIEWER, error);
    rpc_use_tls(tls);
    return ok;
}

bool ctl_installed_use(const struct ctl_identity *id, struct cb_buf *error)
{
    struct cb_span text;
    if (id->kind == CTL_IDENTITY_NONE || rpc_tls() != NULL) {
        return true;
    }
    used_path = id->path;
    return read_identity(id, &text, error) && open_or_reload(text, error);
}

bool ctl_installed_is_viewer(void)
{
    return rpc_tls() != NULL && tls_identity(rpc_tls())->role == TLS_ROLE_VIEWER;
}

bool ctl_installed_is_operator(void)
{
    return rpc_tls() != NULL && tls_identity(rpc_tls())->role >= TLS_ROLE_OPERATOR;
}

const char *ctl_installed_cluster(void)
{
    return rpc_tls() != NULL ? tls_identity(rpc_tls())->cluster : NULL;
}

const char *ctl_installed_namespace(void)
{
    const char *ns = rpc_tls() != NULL ? tls_identity(rpc_tls())->ns : "";
    return ns[0] != '\0' ? ns : NULL;
}

struct cb_trust ctl_installed_trust(void)
{
    return tls_trust(rpc_tls());
}

struct ctl_certificate ctl_installed_certificate(void)
{
    const struct tls *t = rpc_tls();
    if (t == NULL) {
        return (struct ctl_certificate){.name = ""};
    }
    return (struct ctl_certificate){tls_identity(t)->name, tls_expires_s(t), tls_renew_by_s(t),
                                    tls_ca_expires_s(t)};
}

void ctl_installed_renew(void)
{
    struct cb_buf text = CB_BUF_NULL;
    struct cb_buf error = CB_BUF_NULL;
    struct stat st;
    if (rpc_tls() == NULL || (stat(used_path.text, &st) == 0 && S_ISFIFO(st.st_mode))) {
        return; /* a second read of a pipe could block */
    }
    if (read_file_or_directory(used_path.text, &text, &error) && cb_buf_len(&text) > 0 &&
        !cb_span_eq(cb_buf_span(&text), cb_buf_span(&identity_text)) &&
        open_or_reload(cb_buf_span(&text), &error)) {
        cb_buf_fini(&identity_text);
        identity_text = cb_buf_take(&text);
    }
    if (cb_buf_len(&error) > 0) {
        cb_config_refuse(&error);
    }
    cb_buf_fini(&text);
    cb_buf_fini(&error);
}

void ctl_installed_address(const char *listener, uint16_t port, char out[static CB_ADDRESS_MAX])
{
    struct cb_addr a;
    out[0] = '\0';
    if (cb_addr_parse(&a, listener) != CB_ADDR_OK &&
        cb_addr_from_host(&a, listener, port) != CB_ADDR_OK) {
        return;
    }
    if (cb_addr_is_wildcard(&a)) {
        a = (struct cb_addr){.kind = CB_ADDR_IPV4, .host = "127.0.0.1", .port = a.port};
    }
    cb_addr_format(&a, out);
}

struct setting ctl_installed_addresses(struct cb_span conf, const char *key)
{
    struct setting all = {""};
    while (conf.len > 0) {
        struct setting line = settings_get(settings_take_line(&conf), key);
        char *rest;
        for (char *item = strtok_r(line.value, ", ", &rest); item != NULL;
             item = strtok_r(NULL, ", ", &rest)) {
            const char *equals = strchr(item, '=');
            size_t len = strlen(all.value);
            (void)snprintf(all.value + len, sizeof(all.value) - len, "%s%s", len > 0 ? "," : "",
                           equals != NULL ? equals + 1 : item);
        }
    }
    return all;
}

static void read_proxy(struct cb_span conf, struct ctl_services *out)
{
    struct setting listener = settings_get(conf, "listen");
    struct setting port = settings_get(conf, "port");
    ctl_installed_address(listener.value[0] != '\0' ? listener.value : "127.0.0.1",
                          (uint16_t)strtoul(port.value[0] != '\0' ? port.value : "11300", NULL, 10),
                          out->proxy);
    out->has_tls = settings_get(conf, "tls-cert").value[0] != '\0';
    /* Flags in proxy.env override the file, so only the running proxy knows its nodes then. */
    if (!cb_file_is_reachable(CB_CONFIG_DIR "/proxy.env")) {
        out->nodes = ctl_installed_addresses(conf, "nodes");
    }
}

static void read_node(struct cb_span conf, struct ctl_services *out)
{
    ctl_installed_address(settings_get(conf, "listen").value, 0, out->nodes.value);
    out->has_tls = settings_get(conf, "tls-cert").value[0] != '\0';
    if (out->nodes.value[0] == '\0') {
        out->nodes = ctl_installed_addresses(conf, "cluster");
    }
}

void ctl_installed_services(struct ctl_services *out)
{
    struct cb_buf conf = CB_BUF_NULL;
    *out = (struct ctl_services){.has_tls = false};
    if (cb_file_read_default(CB_CONFIG_DIR "/proxy.conf", CB_CONFIG_SIZE_MAX, &conf)) {
        read_proxy(cb_buf_span(&conf), out);
    } else if (!cb_file_is_reachable(CB_CONFIG_DIR "/node.env") &&
               cb_file_read_default(CB_CONFIG_DIR "/node.conf", CB_CONFIG_SIZE_MAX, &conf)) {
        read_node(cb_buf_span(&conf), out);
    }
    cb_buf_fini(&conf);
}
