/* The options for mutual TLS in the cluster, which both daemons have.
 *
 * Owns:     nothing.
 * Threads:  any. */
#ifndef CB_COMMON_TLS_TLS_OPTIONS_H
#define CB_COMMON_TLS_TLS_OPTIONS_H

#include "common/sys/cb_options.h"
#include "common/tls/tls.h"

/* clang-format off */
/* One row of a table of options, for `member` of the struct tls_config at offset `at`. */
#define TLS_OPTION(at, member, name, argument, text)                                               \
    {.long_name = (name), .kind = CB_OPTION_STRING, .arg = (argument), .reloads = true,            \
     .offset = (at) + offsetof(struct tls_config, member), .help = (text)}

#define TLS_OPTIONS(at)                                                                            \
    TLS_OPTION(at, cert, "tls-cert", "FILE", "the certificate for mutual TLS in the cluster"),     \
    TLS_OPTION(at, key, "tls-key", "FILE", "its private key, unless that is in the same file"),    \
    TLS_OPTION(at, ca, "tls-ca", "FILE", "the cluster's CA, unless that is in the same file"),     \
    TLS_OPTION(at, mode, "tls-mode", "MODE",                                                       \
               "allow, prefer or require: the steps for turning on TLS in a running cluster "      \
               "(default: require)")
/* clang-format on */

#endif
