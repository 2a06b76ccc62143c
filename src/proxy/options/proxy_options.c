#include "proxy/options/proxy_options.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_listen_default.h"
#include "common/tls/tls_options.h"

#define CONFIG_FILE "proxy.conf"
#define AT(member) offsetof(struct proxy_options, member)
#define STR(x) STR_(x)
#define STR_(x) #x
#define RESTART_DRAIN STR(PROXY_DRAIN_RESTART_S) "s"

static_assert(AT(config) == 0, "see cb_config.h");

static const struct cb_option table[] = {
    CB_CONFIG_OPTIONS(CONFIG_FILE),
    {.long_name = "nodes",
     .kind = CB_OPTION_LIST,
     .arg = "HOST:PORT,...",
     .required = true,
     .offset = AT(nodes_given),
     .help = "the gRPC addresses of the cluster's nodes; may be repeated"},
    {.long_name = "cluster-id",
     .kind = CB_OPTION_STRING,
     .arg = "ID",
     .offset = AT(cluster_id),
     .help = "follow only the cluster with this id (default: the cluster of most nodes)"},
    TLS_OPTIONS(AT(tls)),
    {.long_name = "name",
     .kind = CB_OPTION_STRING,
     .arg = "NAME",
     .offset = AT(name),
     .help = "this proxy's name, unique in the cluster (default: a generated name)"},
    {.long_name = "migrate-from",
     .kind = CB_OPTION_ADDRESS,
     .arg = "HOST:PORT",
     .offset = AT(migrate_from),
     .help = "give workers the jobs of this beanstalkd first; new jobs go to the cluster"},
    {.long_name = "state-dir",
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = AT(state_dir),
     .help = "store the proxy's name and the cluster's nodes in DIR (default: "
             "$STATE_DIRECTORY, if it is set)"},
    {.short_name = 'l',
     .long_name = "listen",
     .kind = CB_OPTION_LIST,
     .arg = "ADDR",
     .offset = AT(listen),
     .help = "listen on ADDR, ADDR:PORT or unix:PATH, or on all addresses with ::; may be repeated "
             "(default: 127.0.0.1 and ::1)"},
    {.long_name = "listen-tls",
     .kind = CB_OPTION_LIST,
     .arg = "ADDR",
     .offset = AT(listen_tls),
     .help = "listen on ADDR for TLS clients; --listen then has no default"},
    {.long_name = "namespace",
     .kind = CB_OPTION_LIST,
     .arg = "NAME=ADDR",
     .reloads = true,
     .offset = AT(namespaces_given),
     .help = "serve only the namespace NAME on ADDR:PORT, unix:PATH or fd:SOCKET; may be repeated, "
             "and --listen then has no default. These settings can follow, each after a comma: "
             "may=put+work+read, max-clients=N, put-rate=N, tls"},
    TLS_OPTION(
        AT(client_tls), cert, "client-tls-cert", "FILE", "the server certificate for TLS clients"),
    TLS_OPTION(AT(client_tls),
               key,
               "client-tls-key",
               "FILE",
               "that certificate's key, unless it is in the same file"),
    TLS_OPTION(AT(client_tls),
               ca,
               "client-tls-ca",
               "FILE",
               "require TLS clients to have a certificate from a CA in FILE, which may also hold "
               "revocation lists"),
    {.short_name = 'p',
     .long_name = "port",
     .kind = CB_OPTION_NUMBER,
     .arg = "PORT",
     .def = "11300",
     .max = 65535,
     .offset = AT(port),
     .help = "listen on PORT; 0 lets the system choose"},
    {.short_name = 'z',
     .long_name = "max-job-size",
     .kind = CB_OPTION_SIZE,
     .arg = "BYTES",
     .def = STR(CB_JOB_SIZE_DEFAULT),
     .reloads = true,
     .offset = AT(job_size_max),
     .help = "the largest job that clients may put, up to 4194304"},
    {.long_name = "drain-timeout",
     .kind = CB_OPTION_DURATION,
     .arg = "TIME",
     .max = 3600 * CB_NS_PER_S,
     .reloads = true,
     .offset = AT(drain_timeout_ns),
     .help = "before closing a client, wait up to TIME for it to finish its reserved jobs and "
             "commands (default: 0 for a stop, or 8s in coolbeans serve; " RESTART_DRAIN
             " for a reload, and for a restart, which closes only TLS clients)"},
    {.long_name = "early-delete",
     .kind = CB_OPTION_FLAG,
     .reloads = true,
     .offset = AT(early_delete),
     .help = "acknowledge a worker's delete before the cluster has it; the job runs again if this "
             "proxy fails within those milliseconds"},
    {.long_name = "http",
     .kind = CB_OPTION_STRING,
     .arg = "[ADDR]:PORT",
     .offset = AT(http),
     .help = "serve /metrics and the health checks over plain HTTP, without authentication"},
    {.long_name = "no-io-uring",
     .kind = CB_OPTION_FLAG,
     .offset = AT(no_io_uring),
     .help = "never call io_uring; use this under a system call filter that kills the process"},
    {.short_name = 'u',
     .long_name = "user",
     .kind = CB_OPTION_STRING,
     .arg = "USER",
     .offset = AT(user),
     .help = "switch to USER after opening the ports"},
    {.long_name = "ready-file",
     .kind = CB_OPTION_STRING,
     .arg = "FILE",
     .offset = AT(ready_file),
     .help = "write each listener's address to FILE once clients can connect"},
    {.short_name = 'b',
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = AT(binlog_dir),
     .help = "ignored: the nodes keep all jobs on disk"},
    {.short_name = 'f',
     .kind = CB_OPTION_STRING,
     .arg = "MS",
     .offset = AT(binlog_sync_ms),
     .help = "ignored: a majority syncs every change before the reply"},
    {.short_name = 'F', .kind = CB_OPTION_FLAG, .offset = AT(binlog_no_sync), .help = "ignored"},
    {.short_name = 's',
     .kind = CB_OPTION_STRING,
     .arg = "BYTES",
     .offset = AT(binlog_size),
     .help = "ignored"},
    {.short_name = 'c', .kind = CB_OPTION_FLAG, .offset = AT(binlog_compact), .help = "ignored"},
    {.short_name = 'n', .kind = CB_OPTION_FLAG, .offset = AT(binlog_no_compact), .help = "ignored"},
    {.short_name = 'V', .kind = CB_OPTION_COUNT, .offset = AT(verbose), .help = "log more"},
    {.short_name = 'v',
     .long_name = "version",
     .kind = CB_OPTION_VERSION,
     .help = "show the version"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

static const struct cb_options spec = {
    .program = "coolbeans-proxy",
    .summary =
        "Serves the beanstalkd protocol to clients, and forwards their commands to a cluster.",
    .options = table,
    .count = sizeof table / sizeof table[0],
};

static bool is_known(const struct proxy_options *o, const char *node)
{
    for (uint32_t i = 0; i < o->n_nodes; i++) {
        if (strcmp(o->nodes[i], node) == 0) {
            return true;
        }
    }
    return false;
}

static bool add_node(struct proxy_options *o, const char *text, struct cb_buf *error)
{
    struct cb_addr a;
    char formatted[CB_ADDRESS_MAX];
    enum cb_addr_result r = cb_addr_parse(&a, text);
    if (r != CB_ADDR_OK) {
        return CB_FAIL(error, "--nodes: '%s': %s", text, cb_addr_strerror(r));
    }
    if (a.kind == CB_ADDR_UNIX || a.port == 0) {
        return CB_FAIL(error, "--nodes: '%s' is not HOST:PORT", text);
    }
    cb_addr_format(&a, formatted);
    if (is_known(o, formatted)) {
        return true;
    }
    if (o->n_nodes == CB_CLUSTER_NODES_MAX) {
        return CB_FAIL(error, "--nodes: a cluster has at most %d nodes", CB_CLUSTER_NODES_MAX);
    }
    cb_addr_format(&a, o->node_texts[o->n_nodes]);
    o->nodes[o->n_nodes] = o->node_texts[o->n_nodes];
    o->n_nodes++;
    return true;
}

static bool split_nodes(struct proxy_options *o, const char *list, struct cb_buf *error)
{
    char *copy = cb_strdup(list);
    char *rest = copy;
    char *word;
    bool ok = true;
    while (ok && (word = strsep(&rest, ",")) != NULL) {
        ok = add_node(o, word, error);
    }
    cb_free(copy);
    return ok;
}

static bool parse_nodes(struct proxy_options *o, struct cb_buf *error)
{
    bool ok = true;
    for (size_t i = 0; ok && i < o->nodes_given.len; i++) {
        ok = split_nodes(o, o->nodes_given.items[i], error);
    }
    return ok;
}

/* "::" is for IPv4 too, unless somebody has said which addresses of IPv4 he wants. */
static void set_families(struct proxy_options *o)
{
    for (size_t i = 0; i < o->n_addresses * o->n_addresses; i++) {
        struct cb_addr *a = &o->addresses[i / o->n_addresses];
        const struct cb_addr *other = &o->addresses[i % o->n_addresses];
        if (a->kind == CB_ADDR_IPV6 && other->kind == CB_ADDR_IPV4 && a->port == other->port) {
            a->is_beside_ipv4 = true;
        }
    }
}

/* ADDR:PORT, else ADDR with the port of -p. */
static bool parse_listener(const struct proxy_options *o,
                           const char *source,
                           const char *text,
                           struct cb_addr *out,
                           struct cb_buf *error)
{
    enum cb_addr_result r = cb_addr_from_host(out, text, (uint16_t)o->port);
    if (r != CB_ADDR_OK) {
        r = cb_addr_parse(out, text);
    }
    if (r != CB_ADDR_OK) {
        return CB_FAIL(error, "%s: '%s': %s", source, text, cb_addr_strerror(r));
    }
    return true;
}

static bool parse_listeners(struct proxy_options *o, struct cb_buf *error)
{
    o->n_addresses = o->listen.len + o->listen_tls.len;
    for (size_t i = 0; i < o->n_addresses; i++) {
        bool is_plain = i < o->listen.len;
        const char *text = is_plain ? o->listen.items[i] : o->listen_tls.items[i - o->listen.len];
        if (!parse_listener(o, is_plain ? "-l" : "--listen-tls", text, &o->addresses[i], error)) {
            return false;
        }
    }
    set_families(o);
    const char *host = cb_listen_default_host();
    o->has_default_address = host != NULL;
    return host == NULL ||
           parse_listener(o, CB_LISTEN_DEFAULT_VARIABLE, host, &o->default_address, error);
}

static bool is_same_socket(const struct cb_addr *a, const struct cb_addr *b)
{
    return a->kind == b->kind && a->port == b->port && strcmp(a->host, b->host) == 0 &&
           (a->kind == CB_ADDR_UNIX || a->port != 0);
}

/* Returns what is wrong with a namespace beside the other options, or NULL. */
static const char *check_namespace(const struct proxy_options *o, const struct proxy_namespace *n)
{
    bool is_shared = false;
    for (const struct proxy_namespace *other = o->namespaces; other < n; other++) {
        is_shared |= n->fd_name[0] != '\0' ? strcmp(n->fd_name, other->fd_name) == 0
                                           : is_same_socket(&n->address, &other->address);
    }
    for (size_t i = 0; i < o->n_addresses; i++) {
        is_shared |= is_same_socket(&n->address, &o->addresses[i]);
    }
    if (is_shared) {
        return "another listener has that address";
    }
    if (o->migrate_from != NULL) {
        return "beanstalkd has no namespaces; run --migrate-from in a proxy of its own";
    }
    if (n->scope.name[0] == '\0' && (!n->is_tls || o->client_tls.ca == NULL)) {
        return "* takes the name from each client's certificate; give ,tls and --client-tls-ca";
    }
    return n->is_tls && o->client_tls.cert == NULL ? "tls needs --client-tls-cert FILE" : NULL;
}

static bool parse_namespaces(struct proxy_options *o, struct cb_buf *error)
{
    for (size_t i = 0; i < o->namespaces_given.len; i++) {
        const char *text = o->namespaces_given.items[i];
        if (!proxy_namespace_parse(&o->namespaces[i], text, error)) {
            return false;
        }
        const char *why = check_namespace(o, &o->namespaces[i]);
        if (why != NULL) {
            return CB_FAIL(error, "--namespace: '%s': %s", text, why);
        }
    }
    return true;
}

static bool parse_cluster_id(struct proxy_options *o, struct cb_buf *error)
{
    const char *id = o->cluster_id;
    if (id == NULL) {
        return true;
    }
    bool is_hex = strlen(id) == 16 && strspn(id, "0123456789abcdefABCDEF") == 16;
    o->cluster = is_hex ? strtoull(id, NULL, 16) : 0;
    if (o->cluster == 0) {
        cb_buf_printf(error,
                      "--cluster-id: '%s' is not the 16 hexadecimal digits of a cluster's id", id);
    }
    return o->cluster != 0;
}

static bool check_name(const struct proxy_options *o, struct cb_buf *error)
{
    size_t len = o->name == NULL ? 1 : strlen(o->name);
    bool ok = len > 0 && len <= CB_PROXY_NAME_MAX;
    for (size_t i = 0; ok && o->name != NULL && i < len; i++) {
        ok = o->name[i] > ' ' && o->name[i] < 0x7f;
    }
    if (!ok) {
        cb_buf_printf(error, "--name: use 1 to %d printable ASCII characters without blanks",
                      CB_PROXY_NAME_MAX);
    }
    return ok;
}

static bool check_http(struct proxy_options *o, struct cb_buf *error)
{
    struct cb_addr a;
    if (o->http == NULL) {
        return true;
    }
    bool ok = cb_config_http(o->http, &a, o->http_address, error);
    o->http = o->http_address;
    return ok;
}

static bool check_client_tls(const struct proxy_options *o, struct cb_buf *error)
{
    const struct tls_config *c = &o->client_tls;
    if (o->listen_tls.len > 0 && o->migrate_from != NULL) {
        return CB_FAIL(error, "--migrate-from does not work with --listen-tls: migrate first");
    }
    if (o->listen_tls.len > 0 && c->cert == NULL) {
        return CB_FAIL(error, "--listen-tls needs a certificate: give --client-tls-cert FILE");
    }
    bool has_tls = o->listen_tls.len > 0;
    for (size_t i = 0; i < o->namespaces_given.len; i++) {
        has_tls |= o->namespaces[i].is_tls;
    }
    if (!has_tls && (c->cert != NULL || c->key != NULL || c->ca != NULL)) {
        return CB_FAIL(error,
                       "--client-tls-cert, -key and -ca protect only the addresses of "
                       "--listen-tls, and of --namespace with ,tls: give one, or remove them");
    }
    return true;
}

static void clamp_job_size(struct proxy_options *o)
{
    if (o->job_size_max > CB_JOB_SIZE_MAX) {
        o->job_size_max = CB_JOB_SIZE_MAX;
        o->job_size_clamped = true;
    }
}

enum cb_options_result
proxy_options_parse(struct proxy_options *o, int argc, char **argv, struct cb_buf *text)
{
    o->drain_timeout_ns = PROXY_DRAIN_UNSET;
    enum cb_options_result r = cb_config_parse(&o->config, &spec, CONFIG_FILE, argc, argv, text);
    if (r != CB_OPTIONS_OK) {
        return r;
    }
    if (!parse_nodes(o, text) || !parse_cluster_id(o, text) || !parse_listeners(o, text) ||
        !parse_namespaces(o, text) || !check_name(o, text) || !check_http(o, text) ||
        !check_client_tls(o, text)) {
        cb_config_blame(&o->config, text);
        return CB_OPTIONS_ERROR;
    }
    clamp_job_size(o);
    o->ignores_binlog = o->binlog_dir != NULL || o->binlog_sync_ms != NULL ||
                        o->binlog_size != NULL || o->binlog_no_sync || o->binlog_compact ||
                        o->binlog_no_compact;
    return CB_OPTIONS_OK;
}

bool proxy_options_parse_again(const struct proxy_options *o,
                               struct proxy_options *fresh,
                               struct cb_buf *error)
{
    if (proxy_options_parse(fresh, o->config.argc, o->config.argv, error) != CB_OPTIONS_OK) {
        return false;
    }
    if (o->migrate_from != NULL && fresh->namespaces_given.len > 0) {
        return CB_FAIL(error, "--namespace: this proxy still has --migrate-from; restart it");
    }
    return true;
}

void proxy_options_take_up(struct proxy_options *o, const struct proxy_options *fresh)
{
    cb_config_set_log_level(&fresh->config, fresh->verbose > 0);
    cb_config_take_up(&spec, &o->config, &fresh->config);
    memcpy(o->namespaces, fresh->namespaces, sizeof o->namespaces);
}
