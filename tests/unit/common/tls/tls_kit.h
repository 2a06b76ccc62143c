/* Credentials for tests, in files that exist in memory only; and the log, to be looked at. */
#ifndef CB_TESTS_UNIT_COMMON_TLS_TLS_KIT_H
#define CB_TESTS_UNIT_COMMON_TLS_TLS_KIT_H

#include "common/tls/tls.h"

#define KIT_NODE "coolbeans://shop/node/n1"
#define KIT_PROXY "coolbeans://shop/proxy/web"
#define KIT_OPERATOR "coolbeans://shop/operator/ann"
#define KIT_CA_DAYS 1000

enum kit_ca { KIT_OURS, KIT_FOREIGN };

/* Each returns a path, good until the process ends. */
const char *kit_file(struct cb_span content);
const char *kit_ca_file(enum kit_ca ca);
/* Key, certificate and CA. It expires in `days`, which may be negative. */
const char *kit_issue(enum kit_ca ca, const char *uri, int days);

/* With the role that `uri` names; `mode` may be NULL. */
struct tls *kit_open(const char *uri, const char *mode);
void kit_reload(struct tls *t, const char *uri, const char *mode);
/* Signed by the foreign CA. It trusts both, so that it is the other side that refuses. */
struct tls *kit_open_foreign(const char *uri);

/* Forgets what was logged so far. */
void kit_log_begin(void);
bool kit_log_has(const char *text);
bool kit_has(const struct cb_buf *b, const char *text);

#endif
