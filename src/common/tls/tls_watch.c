/* Reloads certificate files that have changed. Comparing their content works for every way to
 * replace a file: a write in place, a rename, or a swapped symbolic link anywhere in the path. */
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "common/tls/tls_internal.h"

uint64_t tls_watch_digest(const struct tls *t)
{
    const char *const paths[] = {t->path, t->key_path, t->ca_path};
    struct cb_buf text = CB_BUF_NULL;
    uint64_t digest = 0;
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat file;
        cb_buf_clear(&text);
        /* Reading a pipe would consume its content, or block. */
        if (paths[i] != NULL && stat(paths[i], &file) == 0 && S_ISREG(file.st_mode)) {
            (void)!cb_file_read(paths[i], TLS_FILE_MAX, &text); /* the reload reports errors */
        }
        cb_buf_append(&text, "", 1);
        digest = cb_hash_seeded(cb_buf_span(&text).ptr, cb_buf_len(&text), digest);
    }
    cb_buf_fini(&text);
    return digest;
}

void tls_poll(struct tls *t)
{
    if (t == NULL) {
        return;
    }
    uint64_t digest = tls_watch_digest(t);
    /* A half-written chain or list of CAs can be valid, so wait until the writer is done. */
    bool is_stable = digest == t->watch.seen;
    t->watch.seen = digest;
    if (digest == t->watch.loaded) {
        t->watch.rejected = 0;
        t->watch.why_rejected[0] = '\0';
    }
    if (!is_stable || digest == t->watch.loaded) {
        return;
    }
    const struct tls_config config = {
        .cert = t->path, .key = t->key_path, .ca = t->ca_path, .mode = tls_mode_text(t)};
    struct cb_buf error = CB_BUF_NULL;
    if (!tls_reload(t, &config, &error) && t->watch.rejected != digest) {
        t->watch.rejected = digest;
        (void)snprintf(t->watch.why_rejected, sizeof(t->watch.why_rejected), "%.*s",
                       (int)cb_buf_len(&error), (const char *)cb_buf_span(&error).ptr);
        cb_config_refuse(&error);
    }
    cb_buf_fini(&error);
}

const char *tls_rejection(const struct tls *t)
{
    return t != NULL ? t->watch.why_rejected : "";
}
