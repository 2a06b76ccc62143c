/* Composes a daemon's configuration file, and has the daemon check it before it is written. */
#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "ctl/cmd/setup/install.h"
#include "ctl/local/ctl_args.h"
#include "ctl/offline/census.h"

#define OUTPUT_MAX 8192
#define EXIT_NOT_FOUND 127

/* Leaves a line that already has the value as its author wrote it. */
static void set(struct install_daemon *d, const char *key, const char *value)
{
    if (strcmp(settings_get(cb_buf_span(&d->conf), key).value, value) != 0) {
        settings_set(&d->conf, key, value);
    }
}

static void adopt(struct install_daemon *d, const char *key)
{
    set(d, key, install_bundled(d, key).value);
}

static void compose_node(struct install_daemon *d, bool is_first)
{
    struct setting founders = install_current(d, "cluster");
    if (d->is_reset || (cb_buf_len(&d->env) == 0 && !census_has_log(d->state_path.text))) {
        adopt(d, "name");
        adopt(d, "cluster");
        adopt(d, "join");
    } else if (founders.value[0] != '\0' && strchr(founders.value, ',') == NULL &&
               install_bundled(d, "join").value[0] != '\0') {
        adopt(d, "join"); /* or the sole founder would create a new cluster after a disk loss */
    }
    bool is_local = strncmp(install_current(d, "listen").value, "127.", 4) == 0;
    if (d->is_reset || (!d->has_tls && is_local)) {
        adopt(d, "listen");
    }
    if (is_first) {
        adopt(d, "http");
    }
}

static void compose_proxy(struct install_daemon *d, bool is_first)
{
    if (!d->has_tls) {
        adopt(d, "nodes");
    }
    if (is_first) {
        set(d, "listen", "127.0.0.1");
    }
}

void install_conf_compose(const struct install *in, struct install_daemon *d)
{
    bool is_first = cb_buf_len(&d->old_conf) == 0 && cb_buf_len(&d->env) == 0;
    cb_buf_append(&d->conf, d->old_conf.base, cb_buf_len(&d->old_conf));
    (d->role == TLS_ROLE_NODE ? compose_node : compose_proxy)(d, is_first);
    set(d, "tls-cert", d->cert_path.text);
    set(d, "tls-key", "");
    if (!d->has_tls) {
        set(d, "tls-ca", "");
        set(d, "tls-mode", "");
    }
    if (in->options->mode != NULL) {
        set(d, "tls-mode", in->options->mode);
    }
}

/* ---- checking ---- */

/* Returns a descriptor that child processes inherit. */
static int memory_file(struct cb_span text)
{
    int fd = memfd_create("coolbeans", 0);
    if (fd < 0 || write(fd, text.ptr, text.len) != (ssize_t)text.len) {
        cb_die("cannot create a temporary file: %s", strerror(errno));
    }
    return fd;
}

static struct path path_of(int fd)
{
    return files_path("/proc/self/fd/%d", fd);
}

[[noreturn]] static void exec_check(const struct install_daemon *d, int conf, int cert, int output)
{
    bool is_node = d->role == TLS_ROLE_NODE;
    struct cb_buf flags = CB_BUF_NULL;
    settings_get_variable(is_node && d->is_reset ? CB_SPAN_NULL : cb_buf_span(&d->env),
                          is_node ? "NODE_OPTIONS" : "PROXY_OPTIONS", &flags);
    struct ctl_args args;
    ctl_args_init_or_search(&args, is_node ? "coolbeans-node" : "coolbeans-proxy");
    ctl_args_add(&args, "--check-config");
    ctl_args_add_pair(&args, "--config", path_of(conf).text);
    ctl_args_add_pair(&args, "--tls-cert", path_of(cert).text);
    ctl_args_add_split(&args, (const char *)flags.base);
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    execvp(args.v[0], args.v);
    _exit(EXIT_NOT_FOUND);
}

/* Appends the daemon's last line, with the real path in place of the temporary one. */
static void
quote_error(const struct install *in, const struct install_daemon *d, int conf, int output)
{
    char text[OUTPUT_MAX];
    struct path temporary = path_of(conf);
    ssize_t len = pread(output, text, sizeof text - 1, 0);
    text[len > 0 ? len - 1 : 0] = '\0';
    const char *newline = strrchr(text, '\n');
    const char *line = newline != NULL ? newline + 1 : text;
    const char *name = strstr(line, temporary.text);
    if (name != NULL) {
        cb_buf_printf(in->error, "%.*s%s", (int)(name - line), line, d->conf_path.text);
        line = name + strlen(temporary.text);
    }
    cb_buf_printf(in->error, "%s. Nothing was changed; correct %s and run this command again", line,
                  d->conf_path.text);
}

/* A node that is started manually may get the rest of its options from flags. */
static bool is_partial(const struct install_daemon *d)
{
    struct cb_span conf = cb_buf_span(&d->conf);
    return d->role == TLS_ROLE_NODE && !d->has_unit &&
           (settings_get(conf, "name").value[0] == '\0' ||
            (settings_get(conf, "cluster").value[0] == '\0' &&
             settings_get(conf, "join").value[0] == '\0'));
}

bool install_conf_check(const struct install *in, const struct install_daemon *d)
{
    if (is_partial(d)) {
        return true;
    }
    int conf = memory_file(cb_buf_span(&d->conf));
    int cert = memory_file(d->part.pem);
    int output = memory_file(cb_span_str(""));
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
        exec_check(d, conf, cert, output);
    }
    /* A daemon that is not installed yet has nothing to lose. */
    bool ok = child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) &&
              (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == EXIT_NOT_FOUND);
    if (!ok) {
        quote_error(in, d, conf, output);
    }
    (void)close(conf);
    (void)close(cert);
    (void)close(output);
    return ok;
}
