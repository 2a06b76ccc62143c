/* One --namespace option: NAME=ADDRESS[,may=LIST][,max-clients=N][,put-rate=N][,tls].
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_PROXY_OPTIONS_PROXY_NAMESPACE_H
#define CB_PROXY_OPTIONS_PROXY_NAMESPACE_H

#include "common/base/cb_buf.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_service.h"
#include "proxy/protocol/bs_scope.h"

/* Begins the FileDescriptorName of a namespace's socket. Such a socket is never an ordinary
 * listener, even after its option is removed. */
#define PROXY_NAMESPACE_FD_PREFIX "namespace-"

struct proxy_namespace {
    struct bs_scope scope;
    struct cb_addr address;
    char fd_name[CB_SERVICE_NAME_MAX]; /* if not empty, it replaces `address` */
    bool is_tls;
};

CB_MUST_USE bool
proxy_namespace_parse(struct proxy_namespace *out, const char *text, struct cb_buf *error);

#endif
