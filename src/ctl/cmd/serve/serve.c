#include "ctl/cmd/serve/serve.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_list.h"
#include "common/base/cb_math.h"
#include "common/base/cb_stderr.h"
#include "common/beanstalk/beanstalk.h"
#include "common/sys/cb_file.h"
#include "common/sys/cb_listen_default.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"
#include "common/sys/cb_sync.h"
#include "common/version/cb_version.h"
#include "ctl/cli/cli.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/local/ctl_cluster.h"
#include "ctl/local/ctl_net.h"
#include "ctl/offline/census.h"
#include "ctl/offline/readdress.h"

#define DEFAULT_NAME "n1"
#define LOOPBACK "127.0.0.1"
#define BACKLOG 1024 /* as in beanstalkd */
#define HEALTH_TIMEOUT_NS (4 * CB_NS_PER_S)

/* ---- the command line ---- */

/* Finds this member in --cluster. `own` gets its address. */
static bool read_cluster(struct serve *s, char own[static CB_ADDRESS_MAX])
{
    struct path list = files_path("%.*s", PATH_MAX - 1, s->options->cluster);
    char *rest = list.text;
    for (char *address; (address = strsep(&rest, ",")) != NULL; s->n_members++) {
        struct cb_addr a;
        const char *name = strsep(&address, "=");
        if (address == NULL || cb_addr_parse(&a, address) != CB_ADDR_OK || a.port == 0) {
            return CB_FAIL(s->error, "--cluster: the entry of \"%s\" is not NAME=HOST:PORT", name);
        }
        if (strcmp(name, s->name) == 0) {
            cb_addr_format(&a, own);
        }
        s->nodes = files_path("%s%s%s", s->nodes.text, s->n_members > 0 ? "," : "", address);
    }
    if (own[0] == '\0') {
        cb_buf_printf(s->error, "--name: \"%s\" is not in --cluster", s->name);
    }
    return own[0] != '\0';
}

/* Refuses an option that would make a daemon differ from what serve records about it. */
static bool check_extra(const struct serve *s, const struct ctl_args *extra, const char *source)
{
    static const char *const owned[] = {"--data-dir",   "--state-dir", "--name", "--cluster",
                                        "--cluster-id", "--nodes",     "--port", "-p",
                                        "-l",           "--user",      "-u",     "--listen"};
    /* A member behind NAT listens on another address than the one in --cluster. */
    bool may_listen = extra == &s->supervisor.node.args && s->options->cluster != NULL;
    for (size_t i = 1; i < extra->n; i++) {
        size_t len = strcspn(extra->v[i], "=");
        for (size_t k = 0; k < sizeof(owned) / sizeof(owned[0]) - may_listen; k++) {
            if (cb_span_eq(cb_span(extra->v[i], len), cb_span_str(owned[k]))) {
                return CB_FAIL(s->error, "%s cannot set %s; use the options of serve itself",
                               source, owned[k]);
            }
        }
    }
    return true;
}

/* `own` stays empty without --cluster. */
static bool check_options(struct serve *s, struct cb_addr *listen, char own[static CB_ADDRESS_MAX])
{
    const struct serve_options *o = s->options;
    const char *host = s->host != NULL ? s->host : LOOPBACK;
    enum cb_log_level level = CB_LOG_INFO;
    enum cb_addr_result r = cb_addr_from_host(listen, host, (uint16_t)o->port);
    r = r == CB_ADDR_OK ? r : cb_addr_parse(listen, host);
    s->name = o->name != NULL ? o->name : DEFAULT_NAME;
    size_t len = strlen(s->name);
    if (r != CB_ADDR_OK) {
        cb_buf_printf(s->error, "%s: \"%s\" is not an address, a host name or unix:/ABSOLUTE/PATH",
                      o->listen != NULL ? "-l" : CB_LISTEN_DEFAULT_VARIABLE, host);
    } else if (o->data_dir != NULL && o->data_dir[0] == '\0') {
        cb_buf_append_str(s->error, "-b: the path is empty");
    } else if (o->log_level != NULL && !cb_log_level_parse(o->log_level, &level)) {
        cb_buf_append_str(s->error, "--log-level needs error, warn, info or debug");
    } else if (len == 0 || len > CB_NODE_NAME_MAX || strspn(s->name, CB_NODE_NAME_CHARS) < len) {
        cb_buf_printf(s->error, "--name needs 1 to %d letters, digits and \"-_.\"",
                      CB_NODE_NAME_MAX);
    } else if (o->cluster != NULL && o->name == NULL) {
        cb_buf_append_str(s->error, "--cluster needs --name, to select this member from the list");
    } else {
        cb_log_set_level(level);
        return o->cluster == NULL || read_cluster(s, own);
    }
    return false;
}

static bool has_option(const char *options, const char *name)
{
    return options != NULL && strstr(options, name) != NULL;
}

static bool is_beanstalkd_link(const struct cli *cli)
{
    return strcmp(cli->command->name, CLI_BEANSTALKD) == 0;
}

/* Returns the host of the clients' listener, or NULL for loopback. */
static const char *choose_host(const struct cli *cli, const struct serve_options *o)
{
    if (o->listen != NULL) {
        return o->listen;
    }
    if (has_option(o->proxy_options, "--listen-tls")) {
        return NULL; /* only the tool and --health need the port without TLS */
    }
    const char *host = cb_listen_default_host();
    return host == NULL && is_beanstalkd_link(cli) ? "::" : host;
}

/* Decides whether the server is temporary. Returns a usage error, or NULL. */
static const char *choose_lifetime(const struct cli *cli, struct serve_options *o)
{
    const char *of_service = getenv("STATE_DIRECTORY");
    if (o->temporary) {
        if (cli_has_flag(cli, "data-dir") || cli_has_flag(cli, "cluster")) {
            return "--temporary deletes all jobs at exit, so it cannot have -b or --cluster";
        }
        o->data_dir = o->cluster = NULL;
    } else if (is_beanstalkd_link(cli)) {
        o->temporary = o->data_dir == NULL && o->cluster == NULL &&
                       (of_service == NULL || of_service[0] == '\0');
    }
    return o->temporary && has_option(o->proxy_options, "--migrate")
               ? "a temporary server would lose the migrated jobs; use a data directory (-b DIR)"
               : NULL;
}

/* ---- the steps of a start ---- */

static enum cb_listen_result bind_listeners(struct serve *s, const struct cb_addr *a)
{
    if (s->host != NULL) {
        return cb_listen_open(&s->supervisor.listeners, a, BACKLOG, s->error);
    }
    enum cb_listen_result result =
        cb_listen_open_loopback(&s->supervisor.listeners, a->port, BACKLOG, s->error);
    if (result == CB_LISTEN_OK) {
        cb_listen_log_loopback();
    }
    return result;
}

/* Takes the sockets of systemd's socket activation, if there are any, as beanstalkd does. */
static bool
open_listeners(struct serve *s, const struct cb_addr *a, char out[static CB_ADDRESS_MAX])
{
    struct cb_listen *l = &s->supervisor.listeners;
    size_t activated = cb_min((size_t)cb_service_listen_fds(), CB_LINK_LISTENERS_MAX);
    s->supervisor.are_listeners_chosen = activated == 0 && s->options->listen != NULL;
    for (; l->count < activated; l->count++) {
        l->fds[l->count] = CB_SERVICE_FIRST_FD + (int)l->count;
    }
    if (l->count == 0 && bind_listeners(s, a) != CB_LISTEN_OK) {
        return false;
    }
    if (!cb_listen_describe(l->fds[0], out)) {
        return CB_FAIL(s->error, "the socket from the service manager is neither TCP nor unix");
    }
    return true;
}

static bool become_user(const char *user, struct cb_buf *error)
{
    const struct passwd *pw = user != NULL ? getpwnam(user) : NULL;
    if (user != NULL && pw == NULL) {
        return CB_FAIL(error, "-u %s: there is no such user", user);
    }
    if (pw == NULL || pw->pw_uid == geteuid()) {
        return true;
    }
    uid_t uid = pw->pw_uid;
    gid_t gid = pw->pw_gid;
    if (setenv("HOME", pw->pw_dir, 1) != 0 || initgroups(user, gid) != 0 || setgid(gid) != 0 ||
        setuid(uid) != 0) {
        return CB_FAIL(error, "cannot switch to user %s: %s; start as root, or leave out -u", user,
                       strerror(errno));
    }
    return true;
}

static bool open_dir(struct serve *s)
{
    char dir[PATH_MAX];
    const char *of_service = getenv("STATE_DIRECTORY"); /* may list several */
    if (of_service != NULL && of_service[0] == '/') {
        (void)snprintf(dir, sizeof(dir), "%.*s", (int)strcspn(of_service, ":"), of_service);
    } else {
        ctl_state_dir(dir, "coolbeans-serve");
    }
    if (s->options->temporary) {
        if (cb_file_look_up(files_path("%s/" CTL_SERVED_LOCK, dir).text, 0) == CB_FILE_PRESENT) {
            cb_log(CB_LOG_WARN, "serve.unused_data",
                   "dir=\"%s\" effect=\"its jobs are kept, but only served with -b DIR\"", dir);
        }
        cb_sync_disable();
        return serve_temporary_open(s);
    }
    return serve_dir_open(s, s->options->data_dir != NULL ? s->options->data_dir : dir);
}

/* A single instance avoids 11301 and 11302, where other instances often have their clients. It
 * keeps its ports while they are free. */
static bool choose_loopback_address(struct serve *s, char own[static CB_ADDRESS_MAX])
{
    struct cb_addr last;
    bool is_reusable = cb_addr_parse(&last, s->served.node) == CB_ADDR_OK &&
                       strcmp(last.host, LOOPBACK) == 0 && ctl_port_is_free(last.port) &&
                       ctl_port_is_free((uint16_t)(last.port + 1));
    uint16_t port = is_reusable ? last.port : ctl_free_ports(2);
    if (port == 0) {
        cb_buf_append_str(s->error, "the node needs two ports on " LOOPBACK ", and none are free");
        return false;
    }
    (void)snprintf(own, CB_ADDRESS_MAX, LOOPBACK ":%u", port);
    s->nodes = files_path("%s", own);
    s->n_members = 1;
    return true;
}

/* Runs in a child process, because it loads the node's state and starts threads. */
static int readdress(void *data)
{
    const struct serve *s = data;
    size_t members;
    if (!readdress_only_member(s->node_dir.text, s->name, s->served.node, &members, s->error)) {
        cb_stderr_fatal("%.*s", (int)cb_buf_len(s->error), cb_buf_span(s->error).ptr);
        return CLI_FAILED;
    }
    if (members > 1 && s->options->cluster == NULL) {
        cb_stderr_fatal("%s is one of %zu members; start it with --name and --cluster", s->name,
                        members);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

/* New members learn the first one's address from it, so it must know its own. Checking that loads
 * the whole state, so it is skipped if serve.lock has the same address for the same cluster.
 * Restore, recover and import all create a new cluster. */
static bool update_address(struct serve *s, const struct ctl_served *last, bool has_imported)
{
    bool has_moved = strcmp(last->node, s->served.node) != 0;
    if (has_moved && last->cluster != 0) {
        /* After an interruption, the data may have either address. */
        struct ctl_served unknown = *last;
        unknown.cluster = 0;
        if (ctl_served_save(&unknown, s->supervisor.lock, s->error) != 0) {
            return false;
        }
    }
    bool is_known =
        !has_moved && last->cluster != 0 && last->cluster == census_cluster(s->node_dir.text);
    if (is_known || has_imported || !census_has_log(s->node_dir.text) ||
        supervisor_run_task(&s->supervisor, readdress, s) == CLI_DONE) {
        return true;
    }
    if (!s->supervisor.is_stopping) {
        cb_buf_printf(s->error, "cannot start the node in %s as %s; see the line above",
                      s->node_dir.text, s->self.text);
    }
    return false;
}

/* Call only when the node's data has the current address. Returns an errno. */
static int record(struct serve *s, struct cb_buf *error)
{
    s->served.cluster = census_cluster(s->node_dir.text);
    return ctl_served_save(&s->served, s->supervisor.lock, error);
}

/* The node can start on a full disk, because it releases its ballast. */
static bool record_before_start(struct serve *s, const struct ctl_served *last)
{
    int code = record(s, s->error);
    if ((code != ENOSPC && code != EDQUOT) || strcmp(last->node, s->served.node) != 0) {
        return code == 0;
    }
    cb_log(CB_LOG_WARN, "serve.unrecorded", "err=\"%.*s\"", (int)cb_buf_len(s->error),
           cb_buf_span(s->error).ptr);
    cb_buf_clear(s->error);
    return true;
}

/* A new node gets its cluster only after it has started, and a full disk may get space. */
static bool record_after_start(struct supervisor *supervisor)
{
    struct cb_buf ignored = CB_BUF_NULL;
    struct serve *s = CB_CONTAINER(supervisor, struct serve, supervisor);
    int code = record(s, &ignored);
    cb_buf_fini(&ignored);
    return serve_member_bind_proxy(s) && code == 0;
}

static bool continue_without_node(struct supervisor *supervisor)
{
    struct serve *s = CB_CONTAINER(supervisor, struct serve, supervisor);
    s->served.is_node_stopped = serve_member_outlives_node(s);
    supervisor->after_ready = record_after_start;
    return s->served.is_node_stopped;
}

static void add_shared_args(const struct serve *s, struct ctl_args *a)
{
    const struct serve_options *o = s->options;
    ctl_args_add_pair(a, "--log-level", o->verbose > 0 ? "debug" : o->log_level);
    ctl_args_add_pair(a, "--tls-cert", s->served.is_private ? s->identity.text : o->tls_cert);
    ctl_args_add_pair(a, "--tls-key", o->tls_key);
    ctl_args_add_pair(a, "--tls-ca", o->tls_ca);
}

static void add_args(struct serve *s)
{
    const struct serve_options *o = s->options;
    struct ctl_args *node = &s->supervisor.node.args;
    struct ctl_args *proxy = &s->supervisor.proxy.args;
    ctl_args_add_pair(node, "--data-dir", s->node_dir.text);
    ctl_args_add_pair(node, "--name", s->name);
    ctl_args_add_pair(node, "--cluster", o->cluster != NULL ? o->cluster : s->self.text);
    ctl_args_add_split(node, o->insecure ? "--insecure" : NULL);
    ctl_args_add_split(node, o->temporary ? "--unsafe-no-sync" : NULL);
    if (o->temporary && !has_option(o->node_options, "--reserve-space")) {
        ctl_args_add_pair(node, "--reserve-space", "16m"); /* a container's /tmp can be small */
    }
    add_shared_args(s, node);

    ctl_args_add_pair(proxy, "--nodes", s->nodes.text);
    /* No --state-dir: it must not remember a cluster that a restore or a recovery has replaced. */
    ctl_args_add_pair(proxy, "--name", s->name);
    ctl_args_add_pair(proxy, "-z", o->job_size_max);
    add_shared_args(s, proxy);
}

static bool add_dashboard(struct serve *s)
{
    const struct serve_options *o = s->options;
    struct ctl_args *a = &s->supervisor.dashboard.args;
    if (!ctl_args_init(a, "coolbeans", s->error)) {
        return false;
    }
    ctl_args_add(a, "dashboard");
    ctl_args_add_split(a, o->dashboard);
    ctl_args_add_pair(a, "--dir", s->served.dir);
    /* An identity that is installed for this user may belong to another cluster. */
    (void)setenv(CTL_IDENTITY_VARIABLE, o->tls_cert != NULL ? o->tls_cert : "none", 0);
    return true;
}

static bool prepare(struct serve *s, const struct cb_addr *listen, char own[static CB_ADDRESS_MAX])
{
    char *bound = s->supervisor.address;
    bool has_imported;
    /* The port comes first: it may need root, and if it is taken, nothing must be imported. */
    if (!open_listeners(s, listen, bound) || !become_user(s->options->user, s->error) ||
        !open_dir(s) || (own[0] == '\0' && !choose_loopback_address(s, own))) {
        return false;
    }
    const struct ctl_served last = s->served;
    memcpy(s->served.node, own, CB_ADDRESS_MAX);
    ctl_installed_address(bound, 0, s->served.proxy);
    s->served.is_node_stopped = false;
    s->self = files_path("%s=%s", s->name, own);
    s->supervisor.is_temporary = s->options->temporary;
    s->supervisor.config_dir = s->home.text;
    s->supervisor.after_ready = record_after_start;
    s->supervisor.outlives_node = continue_without_node;
    cb_log(CB_LOG_INFO, "serve.starting", "dir=\"%s\" name=%s node=%s", s->served.dir, s->name,
           own);
    if (!serve_private_prepare(s) || !serve_import(s, &has_imported)) {
        return false;
    }
    if (s->options->temporary) {
        cb_log(CB_LOG_WARN, "serve.temporary", "effect=\"all jobs are deleted when it stops\"");
    } else if (!census_has_log(s->node_dir.text)) {
        cb_log(CB_LOG_WARN, "serve.empty", "dir=\"%s\" effect=\"the node starts without data\"",
               s->served.dir);
    }
    return update_address(s, &last, has_imported) && record_before_start(s, &last);
}

/* ---- the command ---- */

static void serve_fini(void *data)
{
    struct serve *s = data;
    serve_temporary_close(s);
    supervisor_close(&s->supervisor);
    if (s->beanstalkd_lock >= 0) {
        (void)close(s->beanstalkd_lock);
    }
}

/* The tool's own way to print an error waits for the reader, while stop signals are blocked. */
static enum cli_exit fail(struct cli *cli)
{
    cb_stderr_fatal("%s: %.*s", cli->program, (int)cb_buf_len(&cli->error),
                    cb_buf_span(&cli->error).ptr);
    cb_buf_clear(&cli->error);
    return CLI_FAILED;
}

static enum cli_exit serve(struct cli *cli)
{
    const struct serve_options *o = cli->options;
    struct serve *s = cli_own(cli, sizeof(*s), serve_fini);
    struct ctl_args *node = &s->supervisor.node.args;
    struct ctl_args *proxy = &s->supervisor.proxy.args;
    struct cb_addr listen;
    char own[CB_ADDRESS_MAX] = "";
    *s = (struct serve){.options = o,
                        .host = choose_host(cli, o),
                        .error = &cli->error,
                        .beanstalkd_lock = -1,
                        .temporary_lock = -1};
    if (!supervisor_open(&s->supervisor, s->error) ||
        !ctl_args_init(node, "coolbeans-node", s->error) ||
        !ctl_args_init(proxy, "coolbeans-proxy", s->error)) {
        return CLI_FAILED;
    }
    ctl_args_add_split(node, o->node_options);
    ctl_args_add_split(proxy, o->proxy_options);
    if (!check_options(s, &listen, own) || !check_extra(s, node, "--node-options") ||
        !check_extra(s, proxy, "--proxy-options")) {
        return cli_usage(cli, "");
    }
    if (o->listen == NULL && has_option(o->proxy_options, "--namespace")) {
        return cli_usage(cli, "--namespace needs -l, because that listener sees all namespaces; "
                              "use -l unix:PATH to keep it private");
    }
    /* A private dashboard would print its secret address to the log. */
    if (o->dashboard != NULL && !has_option(o->dashboard, "--listen") &&
        !has_option(o->dashboard, "--public-url")) {
        return cli_usage(cli, "--dashboard-options must include --listen or --public-url");
    }
    if (!prepare(s, &listen, own) || (o->dashboard != NULL && !add_dashboard(s))) {
        return cb_buf_len(s->error) > 0 ? fail(cli) : CLI_DONE;
    }
    add_args(s);
    return (enum cli_exit)supervisor_run(&s->supervisor);
}

/* list-tubes needs a leader that is in contact with a quorum. */
static enum cli_exit check_health(struct cli *cli, const char *dir)
{
    char found[PATH_MAX];
    struct ctl_served served;
    unsigned n = dir != NULL ? 1 : ctl_served_find(false, found);
    n = n > 0 ? n : ctl_served_find(true, found);
    if (n != 1) {
        cb_buf_append_str(&cli->error,
                          n > 1 ? CTL_SERVED_SEVERAL " -b"
                                : "no 'coolbeans serve' of this user has a running node");
        return CLI_FAILED;
    }
    if (!ctl_served_load(&served, dir != NULL ? dir : found, &cli->error)) {
        return CLI_FAILED;
    }
    struct beanstalk proxy = {.fd = -1};
    bool is_healthy = beanstalk_connect(&proxy, served.proxy, HEALTH_TIMEOUT_NS) == NULL &&
                      beanstalk_ask(&proxy, "list-tubes") && beanstalk_said(&proxy, "OK");
    beanstalk_close(&proxy);
    if (!is_healthy) {
        cb_buf_printf(&cli->error, "the server at %s does not reply; run 'coolbeans status'",
                      served.proxy);
        return CLI_FAILED;
    }
    cb_buf_printf(&cli->out, "serving at %s\n", served.proxy);
    /* This is no failure: a restart would only disconnect the clients. */
    if (served.is_node_stopped) {
        cb_buf_append_str(&cli->out,
                          "this host's node has stopped, because its data differs from the "
                          "other members'; run 'coolbeans doctor'\n");
    }
    return CLI_DONE;
}

static enum cli_exit run(struct cli *cli)
{
    const struct serve_options *o = cli->options;
    if (o->version) {
        cb_version_print("coolbeans");
        return CLI_DONE;
    }
    const char *mistake = choose_lifetime(cli, cli->options);
    if (mistake != NULL) {
        return cli_usage(cli, mistake);
    }
    return o->health ? check_health(cli, o->data_dir) : serve(cli);
}

#define OPTION(member, name, kind, argument) CLI_OPTION(serve_options, member, name, kind, argument)

static const struct cb_option serve_flags[] = {
    {OPTION(data_dir, "data-dir", STRING, "DIR"), .short_name = 'b',
     .help = "store the jobs in DIR, and import a beanstalkd binlog that is there (default: "
             "$STATE_DIRECTORY, or ~/.local/state/coolbeans-serve)"},
    {OPTION(temporary, "temporary", FLAG, NULL), .flag_only = true,
     .help = "for tests: start empty, do not sync, and delete all jobs at exit"},
    {OPTION(listen, "listen", STRING, "ADDR"), .short_name = 'l',
     .help = "listen for clients on ADDR or unix:PATH, or on all addresses with :: (default: "
             "127.0.0.1 and ::1; all addresses in the container image)"},
    {OPTION(port, "port", NUMBER, "PORT"), .short_name = 'p', .def = "11300", .max = UINT16_MAX,
     .help = "listen for clients on PORT"},
    {OPTION(job_size_max, "max-job-size", STRING, "BYTES"), .short_name = 'z',
     .help = "the largest job that clients may put, up to 4194304 (default: 65535)"},
    {OPTION(user, "user", STRING, "USER"), .short_name = 'u',
     .help = "switch to USER after opening the clients' port"},
    {OPTION(verbose, "verbose", COUNT, NULL), .short_name = 'V', .help = "log more"},
    {OPTION(log_level, "log-level", STRING, "LEVEL"),
     .help = "error, warn, info or debug (default: info)"},
    {OPTION(allow_partial, "allow-partial", FLAG, NULL),
     .help = "import the readable jobs even if binlog files are corrupt or missing"},
    {OPTION(name, "name", STRING, "NAME"),
     .help = "this member's name; required with --cluster (default: " DEFAULT_NAME ")"},
    {OPTION(cluster, "cluster", STRING, "NAME=HOST:PORT,..."),
     .help = "all members, the same list on each; a node uses PORT and the next one (default: a "
             "single node on loopback)"},
    {OPTION(insecure, "insecure", FLAG, NULL),
     .help = "allow node addresses other than loopback without TLS; with -l unix:PATH, let all "
             "local users reach the node"},
    {OPTION(tls_cert, "tls-cert", STRING, "FILE"),
     .help = "the node certificate for mutual TLS in the cluster; the proxy uses it too"},
    {OPTION(tls_key, "tls-key", STRING, "FILE"),
     .help = "its private key, unless that is in the same file"},
    {OPTION(tls_ca, "tls-ca", STRING, "FILE"),
     .help = "the cluster's CA, unless that is in the same file"},
    {OPTION(node_options, "node-options", STRING, "OPTIONS"),
     .help = "more options for coolbeans-node, separated by spaces"},
    {OPTION(proxy_options, "proxy-options", STRING, "OPTIONS"),
     .help = "more options for coolbeans-proxy, separated by spaces"},
    {OPTION(dashboard, "dashboard-options", STRING, "OPTIONS"),
     .help = "also run a shared 'coolbeans dashboard' with these options, separated by spaces"},
    {OPTION(health, "health", FLAG, NULL), .flag_only = true,
     .help = "start nothing; exit with 0 if the running server replies to a command"},
    {OPTION(version, "version", FLAG, NULL), .short_name = 'v', .flag_only = true,
     .help = "show the version"},
    /* beanstalkd's options for its binlog. The command table needs long names. */
    {OPTION(ignored_value, "fsync-ms", STRING, "MS"), .short_name = 'f', .flag_only = true},
    {OPTION(ignored_flag, "no-fsync", FLAG, NULL), .short_name = 'F', .flag_only = true},
    {OPTION(ignored_value, "binlog-size", STRING, "BYTES"), .short_name = 's', .flag_only = true},
    {OPTION(ignored_flag, "compact", FLAG, NULL), .short_name = 'c', .flag_only = true},
    {OPTION(ignored_flag, "no-compact", FLAG, NULL), .short_name = 'n', .flag_only = true},
};

const struct cli_command cmd_serve = {
    .name = "serve",
    .summary = "run a node and a proxy in place of one beanstalkd",
    .description =
        "Runs a node and a proxy in the foreground, and restarts one that dies. Takes beanstalkd's "
        "options; -f, -F, -s, -c and -n have no effect, because every change is synced before its "
        "reply. A binlog in DIR is imported once and left unchanged.\n"
        "\n"
        "Through a link named beanstalkd, the tool runs this command. The server then listens on "
        "all addresses by default, and is temporary unless it has a data directory or a cluster.\n"
        "\n"
        "Environment variables set the same options: COOLBEANS_DATA_DIR for --data-dir, and so on. "
        "A flag overrides its variable.\n"
        "\n"
        "SIGTERM and SIGINT stop the server, after up to 8 s for workers to finish their jobs; a "
        "second signal stops it at once. SIGUSR1 makes it refuse puts. SIGHUP reloads the "
        "daemons' configuration.\n"
        "Exit status: 0 stopped by a signal, 1 failed, 2 invalid options, 78 the node's data is "
        "incomplete or another node's.",
    .examples = "coolbeans serve -l 127.0.0.1 -p 11300 -b /var/lib/beanstalkd\n"
                "coolbeans serve -l :: -b data --insecure --name n1 \\\n"
                "    --cluster n1=a:11301,n2=b:11301,n3=c:11301",
    .effect = CLI_CHANGES,
    .reads_environment = true,
    CLI_OPTIONS(serve_options, serve_flags),
    .run = run,
};
