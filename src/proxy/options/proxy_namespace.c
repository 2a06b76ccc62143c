#include "proxy/options/proxy_namespace.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_mem.h"

/* Returns what follows `prefix`, or NULL. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* Each of these functions returns the cause of an error, or NULL. */

static const char *parse_address(struct proxy_namespace *n, const char *text)
{
    const char *name = after(text, "fd:");
    if (name == NULL) {
        enum cb_addr_result r = cb_addr_parse(&n->address, text);
        return r == CB_ADDR_OK ? NULL : cb_addr_strerror(r);
    }
    if (after(name, PROXY_NAMESPACE_FD_PREFIX) == NULL) {
        return "the socket's FileDescriptorName must begin with " PROXY_NAMESPACE_FD_PREFIX;
    }
    /* A name that fills the buffer could match a longer one. */
    size_t len = (size_t)snprintf(n->fd_name, sizeof n->fd_name, "%s", name);
    return len + 1 < sizeof n->fd_name ? NULL : "the socket's FileDescriptorName is too long";
}

static const char *parse_limit(const char *text, uint32_t *out)
{
    bool is_number = strspn(text, "0123456789") == strlen(text) && strlen(text) <= 6;
    *out = is_number ? (uint32_t)strtoul(text, NULL, 10) : 0;
    return *out > 0 ? NULL : "max-clients= and put-rate= take a number from 1 to 999999";
}

static const char *parse_setting(struct proxy_namespace *n, const char *text)
{
    const char *may = after(text, "may=");
    const char *max = after(text, "max-clients=");
    const char *rate = after(text, "put-rate=");
    if (may != NULL && n->scope.may == 0) {
        return bs_scope_set_may(&n->scope, cb_span_str(may))
                   ? NULL
                   : "may= takes put, work or read, or several joined by +";
    }
    if (max != NULL && n->scope.clients_max == 0) {
        return parse_limit(max, &n->scope.clients_max);
    }
    if (rate != NULL && n->scope.put_rate == 0) {
        return parse_limit(rate, &n->scope.put_rate);
    }
    if (strcmp(text, "tls") == 0 && !n->is_tls) {
        n->is_tls = true;
        return NULL;
    }
    return "the settings are may=, max-clients=, put-rate= and tls, each at most once";
}

static const char *parse(struct proxy_namespace *n, char *rest)
{
    const char *name = strsep(&rest, "=");
    if (rest == NULL) {
        return "write NAME=ADDRESS, such as shop=127.0.0.1:11310";
    }
    if (strcmp(name, "*") != 0 && !bs_scope_set_name(&n->scope, cb_span_str(name))) {
        return "the name must be a tube name of at most 63 bytes, without /";
    }
    const char *why = parse_address(n, strsep(&rest, ","));
    while (why == NULL && rest != NULL) {
        why = parse_setting(n, strsep(&rest, ","));
    }
    n->scope.may = n->scope.may != 0 ? n->scope.may : (uint8_t)BS_MAY_ALL;
    return why;
}

bool proxy_namespace_parse(struct proxy_namespace *out, const char *text, struct cb_buf *error)
{
    char *copy = cb_strdup(text);
    *out = (struct proxy_namespace){0};
    const char *why = parse(out, copy);
    cb_free(copy);
    if (why != NULL) {
        cb_buf_printf(error, "--namespace: '%s': %s", text, why);
    }
    return why == NULL;
}
