/* The library reports only that it could not listen; an operator needs to know why. */
#include "common/rpc/rpc_internal.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_listen.h"

enum rpc_listen_result rpc_listen_explain(const char *address, struct cb_buf *error)
{
    struct cb_addr a;
    enum cb_addr_result r = cb_addr_parse(&a, address);
    if (r != CB_ADDR_OK) {
        cb_buf_printf(error, "cannot listen on '%s': %s", address, cb_addr_strerror(r));
        return RPC_LISTEN_ERROR;
    }
    if (a.kind == CB_ADDR_UNIX) {
        cb_buf_printf(error, "cannot listen on %s: this port takes TCP addresses only", address);
        return RPC_LISTEN_ERROR;
    }
    switch (cb_listen_try(&a, error)) {
    case CB_LISTEN_OK:
        cb_buf_printf(error,
                      "cannot listen on %s: gRPC could not bind it, but it is free now; try again",
                      address);
        return RPC_LISTEN_ERROR;
    case CB_LISTEN_BUSY:
        return RPC_LISTEN_BUSY;
    case CB_LISTEN_ERROR:
        return RPC_LISTEN_ERROR;
    }
    CB_UNREACHABLE("cb_listen_result");
}
