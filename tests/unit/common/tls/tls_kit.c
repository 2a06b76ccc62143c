#include "unit/common/tls/tls_kit.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "common/sys/cb_log.h"
#include "common/tls/tls_issue.h"

const char *kit_file(struct cb_span content)
{
    static char paths[256][32];
    static size_t count;
    int fd = memfd_create("pem", MFD_CLOEXEC);
    CB_ASSERT(count < 256 && write(fd, content.ptr, content.len) == (ssize_t)content.len);
    (void)snprintf(paths[count], sizeof paths[count], "/proc/self/fd/%d", fd);
    return paths[count++];
}

static struct tls_validity lasting(int days)
{
    time_t now = time(NULL);
    return (struct tls_validity){(uint64_t)now - 100 * TLS_DAY_S,
                                 (uint64_t)(now + days * (time_t)TLS_DAY_S)};
}

static struct cb_span ca_text(enum kit_ca ca)
{
    static struct cb_buf texts[2];
    if (cb_buf_len(&texts[ca]) == 0) {
        tls_issue_ca("shop", lasting(KIT_CA_DAYS), &texts[ca]);
    }
    return cb_buf_span(&texts[ca]);
}

const char *kit_ca_file(enum kit_ca ca)
{
    return kit_file(ca_text(ca));
}

static struct tls_identity identity_of(const char *uri)
{
    struct tls_identity id;
    CB_ASSERT(tls_identity_parse(&id, cb_span_str(uri)));
    return id;
}

static const char *issue(enum kit_ca ca, const char *uri, int days, struct cb_span appendix)
{
    struct cb_buf pem = CB_BUF_NULL;
    struct tls_identity id = identity_of(uri);
    CB_ASSERT(tls_issue(ca_text(ca), &id, NULL, lasting(days), &pem));
    cb_buf_append(&pem, appendix.ptr, appendix.len);
    const char *path = kit_file(cb_buf_span(&pem));
    cb_buf_fini(&pem);
    return path;
}

const char *kit_issue(enum kit_ca ca, const char *uri, int days)
{
    return issue(ca, uri, days, CB_SPAN_NULL);
}

static struct tls *open_file(const char *path, const char *uri, const char *mode)
{
    struct tls *t;
    struct cb_buf error = CB_BUF_NULL;
    const struct tls_config config = {.cert = path, .mode = mode};
    CB_ASSERT(tls_open(&t, &config, identity_of(uri).role, &error));
    return t;
}

struct tls *kit_open(const char *uri, const char *mode)
{
    return open_file(kit_issue(KIT_OURS, uri, 100), uri, mode);
}

struct tls *kit_open_foreign(const char *uri)
{
    return open_file(issue(KIT_FOREIGN, uri, 100, ca_text(KIT_OURS)), uri, NULL);
}

void kit_reload(struct tls *t, const char *uri, const char *mode)
{
    struct cb_buf error = CB_BUF_NULL;
    const struct tls_config config = {.cert = kit_issue(KIT_OURS, uri, 200), .mode = mode};
    CB_ASSERT(tls_reload(t, &config, &error));
}

static struct cb_buf logged;
static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER; /* gRPC's threads log too */

static void keep_line(void *ctx, const char *line, size_t len)
{
    (void)ctx;
    (void)pthread_mutex_lock(&log_lock);
    cb_buf_append(&logged, line, len);
    (void)pthread_mutex_unlock(&log_lock);
}

void kit_log_begin(void)
{
    cb_buf_clear(&logged);
    cb_log_init(&(struct cb_log_config){.level = CB_LOG_INFO, .sink = keep_line});
}

bool kit_has(const struct cb_buf *b, const char *text)
{
    struct cb_span all = cb_buf_span(b);
    return all.len > 0 && memmem(all.ptr, all.len, text, strlen(text)) != NULL;
}

bool kit_log_has(const char *text)
{
    (void)pthread_mutex_lock(&log_lock);
    bool has = kit_has(&logged, text);
    (void)pthread_mutex_unlock(&log_lock);
    return has;
}
