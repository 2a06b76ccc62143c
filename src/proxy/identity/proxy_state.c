#include "proxy/identity/proxy_state.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/cb_hash.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_errno.h"
#include "common/sys/cb_file.h"

#define HEAD "coolbeans-proxy 1\n"
#define SUM "sum "
#define SUM_LEN (sizeof SUM - 1 + 16 + 1) /* hexadecimal digits, a newline */
#define SIZE_MAX_READ (16 * CB_KIB)

void proxy_state_format(const struct proxy_state *s, struct cb_buf *out)
{
    CB_ASSERT(cb_buf_len(out) == 0);
    cb_buf_printf(out, HEAD "name %016" PRIx64 "\nnodes %016" PRIx64 "\ncluster %016" PRIx64 "\n",
                  s->name, s->nodes, s->cluster);
    cb_buf_printf(out, "index %016" PRIx64 "\n", s->members_index);
    for (uint32_t i = 0; i < s->n_members; i++) {
        cb_buf_printf(out, "member %s\n", s->members[i]);
    }
    struct cb_span all = cb_buf_span(out);
    cb_buf_printf(out, SUM "%016" PRIx64 "\n", cb_hash(all.ptr, all.len));
}

static bool add_member(struct proxy_state *s, const char *address)
{
    struct cb_addr a;
    if (s->n_members == CB_CLUSTER_NODES_MAX || cb_addr_parse(&a, address) != CB_ADDR_OK ||
        a.kind == CB_ADDR_UNIX || a.port == 0) {
        return false;
    }
    cb_addr_format(&a, s->members[s->n_members++]);
    return true;
}

/* A word that this program does not know is a later one's, and no harm. */
static bool take_line(struct proxy_state *s, const char *line)
{
    static const char member[] = "member ";
    if (strncmp(line, member, sizeof member - 1) == 0) {
        return add_member(s, line + sizeof member - 1);
    }
    (void)sscanf(line, "name %16" SCNx64, &s->name);
    (void)sscanf(line, "nodes %16" SCNx64, &s->nodes);
    (void)sscanf(line, "cluster %16" SCNx64, &s->cluster);
    (void)sscanf(line, "index %16" SCNx64, &s->members_index);
    return true;
}

static bool take_lines(struct proxy_state *s, struct cb_span text)
{
    while (text.len > 0) {
        char line[CB_ADDRESS_MAX + 16];
        const uint8_t *end = memchr(text.ptr, '\n', text.len);
        size_t len = end != NULL ? (size_t)(end - text.ptr) : text.len;
        if (end == NULL || len >= sizeof line) {
            return false;
        }
        memcpy(line, text.ptr, len);
        line[len] = '\0';
        if (!take_line(s, line)) {
            return false;
        }
        text = cb_span(end + 1, text.len - len - 1);
    }
    return true;
}

static bool is_whole(struct cb_span text)
{
    char sum[SUM_LEN + 1];
    size_t head = sizeof HEAD - 1;
    if (text.len < head + SUM_LEN || memcmp(text.ptr, HEAD, head) != 0) {
        return false;
    }
    size_t len = text.len - SUM_LEN;
    (void)snprintf(sum, sizeof sum, SUM "%016" PRIx64 "\n", cb_hash(text.ptr, len));
    return memcmp(text.ptr + len, sum, SUM_LEN) == 0;
}

bool proxy_state_parse(struct proxy_state *s, struct cb_span text)
{
    *s = (struct proxy_state){.name = 0};
    size_t head = sizeof HEAD - 1;
    bool ok = is_whole(text) && take_lines(s, cb_span(text.ptr + head, text.len - head - SUM_LEN));
    if (!ok) {
        *s = (struct proxy_state){.name = 0};
    }
    return ok;
}

static void put_path(const char *directory, struct cb_buf *out)
{
    cb_buf_printf(out, "%s/proxy.state", directory);
    cb_buf_append(out, "", 1);
}

/* Another user's file never becomes readable, and would keep this proxy from saving its state. */
static bool set_aside(const char *path, struct cb_buf *error)
{
    char aside[PATH_MAX];
    bool is_moved = snprintf(aside, sizeof aside, "%s.unreadable", path) < (int)sizeof aside &&
                    rename(path, aside) == 0;
    if (is_moved) {
        cb_buf_printf(error, "; it is now %s", aside);
    }
    return is_moved;
}

bool proxy_state_read(struct proxy_state *s, const char *directory, struct cb_buf *error)
{
    struct cb_buf path = CB_BUF_NULL;
    struct cb_buf text = CB_BUF_NULL;
    put_path(directory, &path);
    const char *name = (const char *)cb_buf_span(&path).ptr;
    *s = (struct proxy_state){.name = 0};
    int err = cb_file_read(name, SIZE_MAX_READ, &text);
    bool is_known = err == 0 || cb_errno_is_absence(err);
    if (!is_known) {
        cb_buf_printf(error, "cannot read %s: %s", name, strerror(err));
        is_known = err == EACCES && set_aside(name, error);
    } else if (err == 0 && !proxy_state_parse(s, cb_buf_span(&text))) {
        cb_buf_printf(error, "%s is corrupt, or belongs to another program: it is ignored", name);
    }
    cb_buf_fini(&path);
    cb_buf_fini(&text);
    return is_known;
}

bool proxy_state_write(const struct proxy_state *s, const char *directory, struct cb_buf *error)
{
    struct cb_buf path = CB_BUF_NULL;
    struct cb_buf text = CB_BUF_NULL;
    put_path(directory, &path);
    const char *name = (const char *)cb_buf_span(&path).ptr;
    proxy_state_format(s, &text);
    int of_directory = cb_file_make_dir(directory, 0755);
    int err = cb_file_replace(name, cb_buf_span(&text));
    err = err == ENOENT && of_directory != 0 ? of_directory : err;
    if (err != 0) {
        cb_buf_printf(error, "cannot write %s: %s", name, strerror(err));
    }
    cb_buf_fini(&path);
    cb_buf_fini(&text);
    return err == 0;
}

uint64_t proxy_state_digest(const char *const *addresses, uint32_t count)
{
    uint64_t digest = 0;
    for (uint32_t i = 0; i < count; i++) {
        digest += cb_hash(addresses[i], strlen(addresses[i]));
    }
    return digest;
}
