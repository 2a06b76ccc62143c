/* Checks a bundle against the host: its addresses, and who has the proxy's port. */
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_listen.h"
#include "ctl/cmd/setup/install.h"
#include "ctl/cmd/setup/install_units.h"

#define PROXY_PORT 11300

static bool is_this_host(const struct cb_addr *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list;
    bool is_local = false;
    if (getaddrinfo(address->host, "0", &hints, &list) != 0) {
        return false;
    }
    for (const struct addrinfo *a = list; a != NULL && !is_local; a = a->ai_next) {
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0) {
            is_local = bind(fd, a->ai_addr, a->ai_addrlen) == 0;
            (void)close(fd);
        }
    }
    freeaddrinfo(list);
    return is_local;
}

/* Bundles of release 0.2.0 have the node's address only in `cluster`, or not at all. */
static bool find_own_address(const struct install_daemon *node, struct cb_addr *out)
{
    struct setting list = install_bundled(node, "cluster");
    struct path prefix = files_path("%s=", install_bundled(node, "name").value);
    char *rest = list.value;
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        if (strncmp(item, prefix.text, strlen(prefix.text)) == 0) {
            return cb_addr_parse(out, item + strlen(prefix.text)) == CB_ADDR_OK;
        }
    }
    return cb_addr_parse(out, install_bundled(node, "address").value) == CB_ADDR_OK;
}

static bool find_local_node(const struct install *in, struct cb_addr *out)
{
    struct setting list = settings_get(in->bundle.parts[TLS_ROLE_OPERATOR].settings, "nodes");
    char *rest = list.value;
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        if (cb_addr_parse(out, item) == CB_ADDR_OK && is_this_host(out)) {
            return true;
        }
    }
    return false;
}

bool install_host_check(const struct install *in)
{
    struct cb_addr own;
    struct cb_addr other;
    if (in->options->root != NULL || !find_own_address(in->node, &own) || is_this_host(&own)) {
        return true;
    }
    if (!find_local_node(in, &other)) {
        fprintf(stderr,
                "warning: %s is for %s, which is not an address of this host. That is correct "
                "only behind NAT.\n",
                in->bundle_path, own.host);
        return true;
    }
    fprintf(stderr, "%s is for the host %s, but this is %s, which has its own bundle.\n",
            in->bundle_path, own.host, other.host);
    return cli_confirm(in->cli, CLI_ASK, "Install it anyway?");
}

static bool is_port_in_use(const struct install_daemon *proxy)
{
    struct setting listen = settings_get(cb_buf_span(&proxy->conf), "listen");
    struct setting port = settings_get(cb_buf_span(&proxy->conf), "port");
    const char *host = listen.value[0] != '\0' ? listen.value : "0.0.0.0";
    uint16_t number = port.value[0] != '\0' ? (uint16_t)strtoul(port.value, NULL, 10) : PROXY_PORT;
    struct cb_addr a;
    struct cb_buf ignored = CB_BUF_NULL;
    bool is_busy = (cb_addr_from_host(&a, host, number) == CB_ADDR_OK ||
                    cb_addr_parse(&a, host) == CB_ADDR_OK) &&
                   a.kind != CB_ADDR_UNIX && cb_listen_try(&a, &ignored) == CB_LISTEN_BUSY;
    cb_buf_fini(&ignored);
    return is_busy;
}

/* The package leaves the proxy disabled beside an enabled beanstalkd, even a stopped one. */
bool install_host_is_port_claimed(const struct install_daemon *proxy)
{
    return proxy->has_unit && !proxy->was_active &&
           (is_port_in_use(proxy) ||
            (!install_units_test("is-enabled", proxy->role) && install_units_have_beanstalkd()));
}
