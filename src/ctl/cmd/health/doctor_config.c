#include "ctl/cmd/health/doctor_config.h"

#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/cb_addr.h"
#include "common/sys/cb_config.h"
#include "common/sys/cb_file.h"
#include "ctl/local/ctl_args.h"
#include "ctl/pki/settings.h"

#define PROGRAM "coolbeans-node"
#define ADVICE "; fix that, or use --skip-config-check"

/* ---- the installed program ---- */

static bool run_quietly(char **words)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    int status;
    CB_ASSERT(posix_spawn_file_actions_init(&actions) == 0 &&
              posix_spawn_file_actions_addopen(&actions, 1, "/dev/null", O_WRONLY, 0) == 0);
    int e = posix_spawnp(&pid, words[0], &actions, NULL, words, environ);
    CB_ASSERT(posix_spawn_file_actions_destroy(&actions) == 0);
    if (e != 0) {
        fprintf(stderr, "cannot run %s: %s\n", words[0], strerror(e));
    }
    return e == 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

/* Runs the check with the flags that the systemd unit passes. */
static bool check_installed(void)
{
    struct cb_buf environment = CB_BUF_NULL;
    struct cb_buf flags = CB_BUF_NULL;
    struct ctl_args args;
    bool is_installed =
        cb_file_read(CB_CONFIG_DIR "/node.env", CB_CONFIG_SIZE_MAX, &environment) == 0 ||
        access(CB_CONFIG_DIR "/node.conf", F_OK) == 0;
    settings_get_variable(cb_buf_span(&environment), "NODE_OPTIONS", &flags);
    ctl_args_init_or_search(&args, PROGRAM);
    ctl_args_add(&args, "--check-config");
    ctl_args_add_split(&args, (const char *)flags.base);
    bool ok = !is_installed || run_quietly(args.v);
    ctl_args_fini(&args);
    cb_buf_fini(&flags);
    cb_buf_fini(&environment);
    return ok;
}

/* Appends the lines of a configuration file that are not comments. */
static void append_settings(struct cb_buf *out, struct cb_span text)
{
    while (text.len > 0) {
        struct cb_span line = settings_take_line(&text);
        size_t first = 0;
        while (first < line.len && (line.ptr[first] == ' ' || line.ptr[first] == '\t')) {
            first++;
        }
        if (first < line.len && line.ptr[first] != '#') {
            cb_buf_printf(out, " %.*s", (int)line.len, (const char *)line.ptr);
        }
    }
}

bool doctor_config_may_be_service(const struct ctl_member *m)
{
    struct cb_buf file = CB_BUF_NULL;
    struct cb_buf text = CB_BUF_NULL;
    struct cb_addr wanted;
    bool has_address = false;
    bool has_port = cb_addr_parse(&wanted, m->grpc) != CB_ADDR_OK;
    if (cb_file_read(CB_CONFIG_DIR "/node.conf", CB_CONFIG_SIZE_MAX, &file) == 0) {
        append_settings(&text, cb_buf_span(&file));
    }
    cb_buf_clear(&file);
    if (cb_file_read(CB_CONFIG_DIR "/node.env", CB_CONFIG_SIZE_MAX, &file) == 0) {
        struct cb_buf flags = CB_BUF_NULL;
        settings_get_variable(cb_buf_span(&file), "NODE_OPTIONS", &flags);
        cb_buf_printf(&text, " %s", (const char *)flags.base);
        cb_buf_fini(&flags);
    }
    cb_buf_append(&text, "", 1);
    char *rest = (char *)text.base;
    for (const char *word; !has_port && (word = strsep(&rest, " \t\r\n,=\"'\\")) != NULL;) {
        struct cb_addr a;
        bool is_address = cb_addr_parse(&a, word) == CB_ADDR_OK && a.port != 0;
        has_address |= is_address;
        has_port = is_address && a.port == wanted.port;
    }
    cb_buf_fini(&text);
    cb_buf_fini(&file);
    return has_port || !has_address;
}

bool doctor_config_check(const struct ctl_member *m, bool is_local_service, struct cb_buf *error)
{
    /* A newer program may accept keys that the running one does not know. */
    bool is_superseded =
        is_local_service && m->pending.is_program_replaced && !m->pending.is_error_in_tls;
    if (m->pending.config_error[0] != '\0' && !is_superseded) {
        return CB_FAIL(error, "%s would not start again: %s" ADVICE, m->name,
                       m->pending.config_error);
    }
    if (is_local_service && !check_installed()) {
        return CB_FAIL(
            error, "%s would not start again: '" PROGRAM " --check-config' failed" ADVICE, m->name);
    }
    return true;
}
