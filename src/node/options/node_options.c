#include "node/options/node_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_recovery.h"
#include "common/tls/tls_options.h"

#define CONFIG_FILE "node.conf"
#define SCRUB_RATE_DEFAULT (2 * CB_MIB)
#define SCRUB_PERIOD_NS (CB_NS_PER_S * 3600 * 24)
#define AT(member) offsetof(struct node_options, member)

static_assert(AT(config) == 0, "see cb_config.h");

static const struct cb_option table[] = {
    CB_CONFIG_OPTIONS(CONFIG_FILE),
    {.long_name = "name",
     .kind = CB_OPTION_STRING,
     .arg = "NAME",
     .required = true,
     .offset = AT(name),
     .help = "this node's name, unique in the cluster"},
    {.long_name = "data-dir",
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = AT(data_dir),
     .help =
         "directory for the Raft log and the database; created if its parent exists (required; the "
         "service has "
         "$STATE_DIRECTORY as its default)"},
    {.long_name = "cluster",
     .kind = CB_OPTION_LIST,
     .arg = "NAME=HOST:PORT,...",
     .offset = AT(cluster_given),
     .help = "all nodes of a new cluster, the same list on each; gRPC uses the port and Raft the "
             "next one. If that cluster already runs, a node with an empty data directory waits "
             "for 'coolbeans member add' or 'coolbeans member replace'. Members ignore the list"},
    {.long_name = "join",
     .kind = CB_OPTION_LIST,
     .arg = "HOST:PORT,...",
     .offset = AT(join_given),
     .help = "gRPC addresses of members of an existing cluster. A node with an empty data "
             "directory then waits for 'coolbeans member add', and never creates a cluster"},
    {.long_name = "listen",
     .kind = CB_OPTION_ADDRESS,
     .arg = "ADDR:PORT",
     .offset = AT(listen_text),
     .help = "listen on this address instead of this node's address in --cluster"},
    {.long_name = "http",
     .kind = CB_OPTION_STRING,
     .arg = "[ADDR]:PORT",
     .offset = AT(http),
     .help = "serve /metrics, /status and the health checks over plain HTTP; an address other "
             "than loopback needs --tls-cert or --insecure"},
    TLS_OPTIONS(AT(tls)),
    {.long_name = "insecure",
     .kind = CB_OPTION_FLAG,
     .offset = AT(insecure),
     .help = "allow addresses other than loopback without TLS"},
    {.long_name = "election-ms",
     .kind = CB_OPTION_NUMBER,
     .arg = "MS",
     .def = "500",
     .min = 50,
     .max = 60000,
     .offset = AT(election_ms),
     .help = "election timeout: the time without a leader before an election starts"},
    {.long_name = "heartbeat-ms",
     .kind = CB_OPTION_NUMBER,
     .arg = "MS",
     .def = "100",
     .min = 10,
     .max = 10000,
     .offset = AT(heartbeat_ms),
     .help = "interval between the leader's heartbeats"},
    {.long_name = "session-timeout",
     .kind = CB_OPTION_DURATION,
     .arg = "TIME",
     .def = "30s",
     .min = CB_NS_PER_S,
     .max = 3600 * CB_NS_PER_S,
     .offset = AT(session_timeout_ns),
     .help =
         "after this time without contact with a proxy, its clients' reserved jobs become ready; "
         "ordered jobs wait until their TTR ends"},
    {.long_name = "max-jobs",
     .kind = CB_OPTION_NUMBER,
     .arg = "N",
     .def = "0",
     .min = 0,
     .max = INT64_MAX,
     .reloads = true,
     .offset = AT(jobs_max),
     .help = "maximum number of jobs; further puts fail with OUT_OF_MEMORY. Use the same value on "
             "all nodes; 0 means no limit"},
    {.long_name = "max-bytes",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .def = "0",
     .min = 0,
     .max = INT64_MAX,
     .reloads = true,
     .offset = AT(bytes_max),
     .help = "maximum total size of job bodies; otherwise like --max-jobs"},
    {.long_name = "reserve-space",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .def = "256m",
     .min = 0,
     .max = INT64_MAX,
     .reloads = true,
     .offset = AT(reserve_space),
     .help = "minimum free disk space. Puts fail with OUT_OF_MEMORY unless a majority of nodes has "
             "this much free. Use the same value on all nodes; 0 disables the check"},
    {.long_name = "history-size",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .def = "1g",
     .min = 0,
     .max = INT64_MAX,
     .reloads = true,
     .offset = AT(history_bytes),
     .help = "maximum disk space for the history of jobs; below 8m, this node records none"},
    {.long_name = "scrub",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .def = "2m",
     .min = 0,
     .max = CB_SCRUB_RATE_MAX,
     .offset = AT(scrub_rate),
     .help = "the most bytes per second to read back from disk and check for corruption; an "
             "eighth of that while jobs change. 0 disables the check"},
    {.long_name = "scrub-period",
     .kind = CB_OPTION_DURATION,
     .arg = "TIME",
     .max = 365 * SCRUB_PERIOD_NS,
     .offset = AT(scrub_period_ns),
     .help = "spread each check of the whole database over TIME; 0 checks it continuously at the "
             "rate of --scrub (default: 24h, or 0 if --scrub is above 2m)"},
    {.long_name = "io-threads",
     .kind = CB_OPTION_NUMBER,
     .arg = "N",
     .def = "0",
     .min = 0,
     .max = CB_RPC_IO_THREADS_MAX,
     .offset = AT(io_threads),
     .help = "threads for gRPC messages and their TLS, up to 16; 0 means the number of cores minus "
             "two, but "
             "at least 1 and at most 4"},
    {.long_name = "memory-limit",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .min = NODE_MEMORY_LIMIT_MIN,
     .max = INT64_MAX,
     .offset = AT(memory_limit),
     .help = "memory that this node may use. Caches are sized from it, and puts fail with "
             "OUT_OF_MEMORY before it is reached (default: the cgroup limit, or all RAM)"},
    {.long_name = "body-cache",
     .kind = CB_OPTION_SIZE,
     .arg = "SIZE",
     .min = 0,
     .max = INT64_MAX,
     .offset = AT(body_cache),
     .help = "bytes of job bodies kept in memory, up to half the memory limit; the rest are read "
             "from disk. 0 keeps all (default: 1/16 of the memory limit, at most 256m)"},
    {.long_name = "ready-file",
     .kind = CB_OPTION_STRING,
     .arg = "FILE",
     .offset = AT(ready_file),
     .help = "write FILE once this node is listening"},
    /* Hidden, because it is only for `coolbeans serve --temporary`. */
    {.long_name = "unsafe-no-sync",
     .kind = CB_OPTION_FLAG,
     .flag_only = true,
     .offset = AT(no_sync)},
    {.short_name = 'v',
     .long_name = "verbose",
     .kind = CB_OPTION_COUNT,
     .reloads = true,
     .offset = AT(verbose),
     .help = "log more"},
    {.short_name = 'V',
     .long_name = "version",
     .kind = CB_OPTION_VERSION,
     .help = "show the version"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

static const struct cb_options spec = {
    .program = "coolbeans-node",
    .summary = "A member of a coolbeans cluster. Stores the jobs on disk and replicates them.",
    .options = table,
    .count = sizeof(table) / sizeof(table[0]),
};

static bool is_name(const char *s, size_t len)
{
    return len >= 1 && len <= CB_NODE_NAME_MAX && strspn(s, CB_NODE_NAME_CHARS) >= len;
}

static bool
parse_member(struct roster_member *m, const char *text, size_t len, struct cb_buf *error)
{
    char row[CB_NODE_NAME_MAX + CB_ADDRESS_MAX + 2];
    const char *eq = memchr(text, '=', len);
    if (eq != NULL && len < sizeof(row) && is_name(text, (size_t)(eq - text))) {
        memcpy(row, text, len);
        row[len] = '\0';
        size_t name_len = (size_t)(eq - text);
        memcpy(m->name, row, name_len);
        m->name[name_len] = '\0';
        if (roster_addresses(row + name_len + 1, m->grpc, m->raft)) {
            return true;
        }
    }
    return CB_FAIL(
        error,
        "--cluster: \"%.*s\" is not NAME=HOST:PORT (a name of letters, digits and \"-_.\", an "
        "IP address, IPv6 in brackets, or a host name, a port from 1 to 65534)",
        (int)len, text);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct roster_member *)a)->name, ((const struct roster_member *)b)->name);
}

static bool check_names(struct node_options *o, struct cb_buf *error)
{
    qsort(o->members, o->n_members, sizeof(o->members[0]), compare_names);
    bool found = false;
    for (size_t i = 0; i < o->n_members; i++) {
        o->members[i].id = i + 1;
        if (i > 0 && strcmp(o->members[i].name, o->members[i - 1].name) == 0) {
            return CB_FAIL(error, "--cluster: the name \"%s\" is listed twice", o->members[i].name);
        }
        if (strcmp(o->members[i].name, o->name) == 0) {
            o->self = i;
            found = true;
        }
    }
    if (!found && o->listen_text == NULL) {
        return CB_FAIL(error,
                       "--name: \"%s\" is not in --cluster; add it there, use one of its names, or "
                       "give --listen to join that cluster",
                       o->name);
    }
    if (!found) { /* a further replica with the command line of the first ones */
        for (size_t i = 0; i < o->n_members && o->join_given.len == 0; i++) {
            memcpy(o->join[o->n_join++], o->members[i].grpc, CB_ADDRESS_MAX);
        }
        o->n_members = 0;
    }
    return true;
}

/* The first `*earlier` members are those of the lists before this one. */
typedef bool (*item_fn)(
    struct node_options *o, size_t *earlier, const char *text, size_t len, struct cb_buf *error);

/* The items of all lists that were given. */
static bool for_each_item(struct node_options *o,
                          const struct cb_option_list *given,
                          item_fn take,
                          struct cb_buf *error)
{
    for (size_t i = 0; i < given->len; i++) {
        size_t earlier = o->n_members;
        const char *at = given->items[i];
        for (size_t len;; at += len + 1) {
            len = strcspn(at, ",");
            if (!take(o, &earlier, at, len, error)) {
                return false;
            }
            if (at[len] == '\0') {
                break;
            }
        }
    }
    return true;
}

/* A later list has the last word on a name. */
static bool add_member(
    struct node_options *o, size_t *earlier, const char *text, size_t len, struct cb_buf *error)
{
    struct roster_member m = {.id = 0};
    if (!parse_member(&m, text, len, error)) {
        return false;
    }
    for (size_t i = 0; i < *earlier; i++) {
        if (strcmp(o->members[i].name, m.name) == 0) {
            o->members[i] = o->members[--*earlier]; /* their order does not matter */
            o->members[*earlier] = o->members[--o->n_members];
            break;
        }
    }
    if (o->n_members == CB_CLUSTER_NODES_MAX) {
        return CB_FAIL(error, "--cluster: at most %d nodes", CB_CLUSTER_NODES_MAX);
    }
    o->members[o->n_members++] = m;
    return true;
}

static uint64_t digest_names(const struct node_options *o)
{
    uint64_t digest = 1;
    for (size_t i = 0; i < o->n_members; i++) {
        digest = cb_hash_seeded(o->members[i].name, strlen(o->members[i].name) + 1, digest);
    }
    return digest != 0 ? digest : 1;
}

static bool add_target(
    struct node_options *o, size_t *earlier, const char *text, size_t len, struct cb_buf *error)
{
    (void)earlier;
    char address[CB_ADDRESS_MAX];
    char raft[CB_ADDRESS_MAX];
    if (o->n_join == CB_CLUSTER_NODES_MAX) {
        return CB_FAIL(error, "--join: at most %d addresses", CB_CLUSTER_NODES_MAX);
    }
    (void)snprintf(address, sizeof(address), "%.*s", (int)len, text);
    if (len >= sizeof(address) || !roster_addresses(address, o->join[o->n_join++], raft)) {
        return CB_FAIL(error, "--join: \"%.*s\" is not HOST:PORT, the gRPC address of a member",
                       (int)len, text);
    }
    return true;
}

static bool parse_members(struct node_options *o, struct cb_buf *error)
{
    o->join_text = o->join_given.len > 0 ? o->join_given.items[0] : NULL;
    if (o->cluster_given.len == 0 && o->join_text == NULL) {
        return CB_FAIL(error, "give --cluster for a node of a new cluster, or --join for a node "
                              "that joins an existing cluster");
    }
    if (!is_name(o->name, strlen(o->name))) {
        return CB_FAIL(error, "--name: \"%s\" is not a name of 1 to %d letters, digits and \"-_.\"",
                       o->name, CB_NODE_NAME_MAX);
    }
    if (o->cluster_given.len > 0 &&
        !(for_each_item(o, &o->cluster_given, add_member, error) && check_names(o, error))) {
        return false;
    }
    if (o->listen_text == NULL && o->n_members == 0) {
        return CB_FAIL(error,
                       "--join: give --listen too, with the address that this node listens on");
    }
    if (o->no_sync && (o->n_members != 1 || o->join_text != NULL)) {
        return CB_FAIL(error,
                       "a temporary node does not sync, so it cannot be one of several members");
    }
    return for_each_item(o, &o->join_given, add_target, error);
}

bool node_options_may_listen_outside(const struct node_options *o)
{
    return o->insecure || o->tls.cert != NULL;
}

void node_options_explain_insecure(const char *address, struct cb_buf *error)
{
    cb_buf_printf(
        error,
        "%s is not a loopback address, and this node has no certificate: install a bundle of "
        "'coolbeans cluster new', or give --insecure if only trusted hosts reach it",
        address);
}

static bool choose_listen(struct node_options *o, struct cb_buf *error)
{
    const char *text = o->listen_text != NULL ? o->listen_text : o->members[o->self].grpc;
    if (!roster_addresses(text, o->listen_grpc, o->listen_raft)) {
        return CB_FAIL(
            error,
            "--listen: \"%s\" is not ADDR:PORT with an IP address and a port from 1 to 65534",
            text);
    }
    struct cb_addr a;
    CB_ASSERT(cb_addr_parse(&a, o->listen_grpc) == CB_ADDR_OK);
    if (o->listen_text != NULL && a.kind == CB_ADDR_NAME) {
        return CB_FAIL(error, "--listen: \"%s\" is a name; give the IP address to listen on", text);
    }
    /* What a name stands for, node_listen.c looks up. */
    if (!node_options_may_listen_outside(o) && a.kind != CB_ADDR_NAME && !cb_addr_is_loopback(&a)) {
        node_options_explain_insecure(o->listen_grpc, error);
        return false;
    }
    return true;
}

static bool check_http(struct node_options *o, struct cb_buf *error)
{
    struct cb_addr a;
    if (o->http == NULL) {
        return true;
    }
    if (!cb_config_http(o->http, &a, o->http_address, error)) {
        return false;
    }
    o->http = o->http_address;
    if (!node_options_may_listen_outside(o) && !cb_addr_is_loopback(&a)) {
        cb_buf_append_str(error, "--http: ");
        node_options_explain_insecure(o->http, error);
        return false;
    }
    return true;
}

static bool check_times(const struct node_options *o, struct cb_buf *error)
{
    if (o->heartbeat_ms * 2 > o->election_ms) {
        return CB_FAIL(error, "--election-ms must be at least twice --heartbeat-ms");
    }
    /* A leader that was cut off must have noticed before its proxies' leases are over. */
    if (o->session_timeout_ns < 2 * o->election_ms * CB_NS_PER_MS) {
        return CB_FAIL(error, "--session-timeout must be at least twice --election-ms");
    }
    return true;
}

/* A file that is checked by hand may be meant for the service, which has a default. */
static bool choose_data_dir(struct node_options *o, struct cb_buf *error)
{
    const char *of_service = getenv("STATE_DIRECTORY");
    if (o->data_dir == NULL && of_service != NULL && strchr(of_service, ':') == NULL) {
        o->data_dir = of_service;
    }
    if (o->data_dir == NULL && !o->config.only_check) {
        return CB_FAIL(error, "--data-dir is missing; give it as --data-dir DIR");
    }
    return true;
}

enum cb_options_result
node_options_parse(struct node_options *o, int argc, char **argv, struct cb_buf *text)
{
    memset(o, 0, sizeof(*o));
    o->body_cache = o->memory_limit = o->scrub_period_ns = NODE_OPTION_UNSET;
    enum cb_options_result r = cb_config_parse(&o->config, &spec, CONFIG_FILE, argc, argv, text);
    if (r != CB_OPTIONS_OK) {
        return r;
    }
    if (!choose_data_dir(o, text) || !parse_members(o, text) || !choose_listen(o, text) ||
        !check_http(o, text) || !check_times(o, text)) {
        cb_config_blame(&o->config, text);
        return CB_OPTIONS_ERROR;
    }
    o->cluster = o->n_members > 0 ? digest_names(o) : 0;
    /* Up to 0.4.0, a higher rate was the way to ask for faster passes. */
    if (o->scrub_period_ns == NODE_OPTION_UNSET) {
        o->scrub_period_ns = o->scrub_rate > SCRUB_RATE_DEFAULT ? 0 : SCRUB_PERIOD_NS;
    }
    return CB_OPTIONS_OK;
}

void node_options_reload(struct node_options *o)
{
    struct node_options *fresh = cb_malloc(sizeof *fresh);
    struct cb_buf error = CB_BUF_NULL;
    if (node_options_parse(fresh, o->config.argc, o->config.argv, &error) == CB_OPTIONS_OK) {
        cb_config_set_log_level(&fresh->config, fresh->verbose > 0);
        cb_config_take_up(&spec, &o->config, &fresh->config);
    } else {
        cb_config_refuse(&error);
    }
    cb_buf_fini(&error);
    cb_free(fresh);
}

/* Appends ",ADDRESS" unless it is listed or does not fit. */
static void list_node(char list[static CB_ADDRESS_MAX], const char *address)
{
    size_t used = strlen(list);
    size_t len = strlen(address);
    for (const char *at = strchr(list, ','); at != NULL; at = strchr(at + 1, ',')) {
        if (strcspn(at + 1, ",") == len && memcmp(at + 1, address, len) == 0) {
            return;
        }
    }
    if (used + 1 + len < CB_ADDRESS_MAX) {
        list[used] = ',';
        memcpy(list + used + 1, address, len + 1);
    }
}

/* The advice lists all other nodes, because any of them may be down. */
void node_options_set_recovery(const struct node_options *o, const struct roster *roster)
{
    const struct roster_member *members = roster != NULL ? roster->members : o->members;
    size_t n = roster != NULL ? roster->n : o->n_members;
    char nodes[CB_ADDRESS_MAX] = "";
    struct cb_advice self = {
        .kind = cb_installation_own(), .name = o->name, .data_dir = o->data_dir};
    for (size_t i = 0; i < n; i++) {
        if (strcmp(members[i].name, o->name) == 0) {
            self.address = members[i].grpc;
        } else {
            list_node(nodes, members[i].grpc);
        }
    }
    for (size_t i = 0; i < o->n_join; i++) {
        list_node(nodes, o->join[i]);
    }
    bool is_only_member = roster != NULL && n == 1 && nodes[0] == '\0';
    /* After a reset to before the cluster grew, only the options list the other members. */
    for (size_t i = 0; i < o->n_members; i++) {
        if (strcmp(o->members[i].name, o->name) != 0) {
            list_node(nodes, o->members[i].grpc);
        }
    }
    self.nodes = nodes[0] != '\0' ? nodes + 1 : NULL;
    cb_recovery_set(&self, is_only_member);
}
