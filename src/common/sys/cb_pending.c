#include "common/sys/cb_pending.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_config.h"

#define DELETED " (deleted)" /* proc(5) */

static bool is_program_replaced(void)
{
    char path[PATH_MAX + sizeof(DELETED)];
    ssize_t len = readlink("/proc/self/exe", path, sizeof(path));
    return len > (ssize_t)strlen(DELETED) &&
           memcmp(path + len - strlen(DELETED), DELETED, strlen(DELETED)) == 0;
}

/* Returns a non-zero digest that changes with the file's content, owner and mode. */
static uint64_t stamp_of(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        return 1;
    }
    const uint64_t facts[] = {st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_ctim.tv_sec,
                              (uint64_t)st.st_ctim.tv_nsec};
    return cb_hash_seeded(facts, sizeof(facts), 0) | 2;
}

static void
list_changes(const struct cb_config *running, const struct cb_config *fresh, struct cb_pending *out)
{
    const struct cb_options *spec = running->spec;
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        char *keys = o->reloads ? out->reload_keys : out->restart_keys;
        size_t len = strlen(keys);
        if (cb_config_differs(o, running, fresh)) {
            (void)snprintf(keys + len, CB_PENDING_KEYS_MAX - len, "%s%s", len > 0 ? ", " : "",
                           o->long_name);
        }
    }
}

static void set_error(struct cb_pending *p, struct cb_span text)
{
    size_t i = 0;
    for (; i < text.len && i + 1 < CB_PENDING_ERROR_MAX; i++) {
        p->config_error[i] = text.ptr[i] >= ' ' && text.ptr[i] < 0x7f ? (char)text.ptr[i] : '?';
    }
    p->config_error[i] = '\0';
}

void cb_pending_note_tls(struct cb_pending *p, const char *rejection)
{
    if (rejection[0] != '\0') {
        set_error(p, cb_span_str(rejection));
        p->is_error_in_tls = true;
    }
}

static void compare(struct cb_pending_watch *w)
{
    struct cb_buf error = CB_BUF_NULL;
    struct cb_config *fresh = cb_calloc(1, w->options_size);
    w->result = (struct cb_pending){.is_program_replaced = false};
    if (w->parse(fresh, w->running->argc, w->running->argv, &error)) {
        list_changes(w->running, fresh, &w->result);
    } else {
        set_error(&w->result, cb_buf_span(&error));
    }
    cb_free(fresh);
    cb_buf_fini(&error);
}

const struct cb_pending *cb_pending_poll(struct cb_pending_watch *w)
{
    uint64_t stamp = w->running->path[0] != '\0' ? stamp_of(w->running->path) : 0;
    if (stamp != w->stamp) {
        w->stamp = stamp;
        compare(w);
    }
    w->result.is_program_replaced = is_program_replaced();
    return &w->result;
}

void cb_pending_reloaded(struct cb_pending_watch *w)
{
    w->stamp = 0;
}
