/* Output, error messages and the confirmation prompt. */
#include <errno.h>
#include <stdarg.h>
#include <strings.h>
#include <unistd.h>

#include "common/sys/cb_clock.h"
#include "ctl/cli/cli.h"
#include "ctl/cli/ctl_text.h"

#define PROGRESS_NS (500 * CB_NS_PER_MS)

static uint64_t progress_due_ns; /* 0: none has begun */
static bool is_progress_shown;

static void erase_progress(void)
{
    fputs(is_progress_shown ? "\r\033[K" : "", stderr);
    is_progress_shown = false;
}

void cli_progress(const char *fmt, ...)
{
    uint64_t now_ns = cb_clock_monotonic_ns(cb_clock_system());
    if (now_ns < progress_due_ns) {
        return;
    }
    if (progress_due_ns != 0 && isatty(STDERR_FILENO)) {
        va_list args;
        va_start(args, fmt);
        erase_progress();
        is_progress_shown = vfprintf(stderr, fmt, args) > 0;
        va_end(args);
    }
    progress_due_ns = now_ns + PROGRESS_NS;
}

void cli_progress_end(void)
{
    erase_progress();
    progress_due_ns = 0;
}

void cli_flush(struct cli *cli)
{
    if (is_progress_shown && isatty(STDOUT_FILENO)) {
        erase_progress();
    }
    struct cb_span text = cb_buf_span(&cli->out);
    if ((text.len > 0 && fwrite(text.ptr, 1, text.len, stdout) != text.len) ||
        fflush(stdout) != 0) {
        if (errno != EPIPE) {
            fprintf(stderr, "%s: cannot write the output: %s\n", cli->program, strerror(errno));
        }
        _exit(CLI_FAILED); /* gRPC's threads may still run */
    }
    cb_buf_clear(&cli->out);
}

void cli_print_error(struct cli *cli)
{
    cli_flush(cli);
    if (cb_buf_len(&cli->error) > 0) {
        fprintf(stderr, "%s: %.*s\n", cli->program, CTL_TEXT(cb_buf_span(&cli->error)));
        cb_buf_clear(&cli->error);
    }
}

static int append(const char *bytes, size_t len, void *out)
{
    cb_buf_append(out, bytes, len);
    return 0;
}

void cli_json_append(struct cb_buf *out, json_t *value)
{
    CB_ASSERT(json_dump_callback(value, append, out, JSON_COMPACT | JSON_ENSURE_ASCII) == 0);
    json_decref(value);
}

void cli_print_json(struct cli *cli, json_t *value)
{
    cli_json_append(&cli->out, value);
    cb_buf_append_str(&cli->out, "\n");
}

FILE *cli_notes(const struct cli *cli)
{
    return cli->json ? stderr : stdout;
}

bool cli_confirm(struct cli *cli, enum cli_prompt prompt, const char *question)
{
    CB_ASSERT(cli->command->has_yes);
    /* A script that captures stderr would hang on a prompt that nobody sees. */
    bool is_interactive = isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    if (cli->yes || (prompt == CLI_ASK_IF_INTERACTIVE && !is_interactive)) {
        return true;
    }
    if (!isatty(STDIN_FILENO)) {
        return CB_FAIL(&cli->error,
                       "nothing was changed; to confirm without a terminal, add --yes");
    }
    char reply[16];
    cli_flush(cli);
    fprintf(stderr, "%s %s ", question, prompt == CLI_ASK_STRICTLY ? "Type yes:" : "[y/N]");
    if (fgets(reply, sizeof(reply), stdin) != NULL &&
        (strcasecmp(reply, "yes\n") == 0 ||
         (prompt != CLI_ASK_STRICTLY && strcasecmp(reply, "y\n") == 0))) {
        return true;
    }
    return CB_FAIL(&cli->error, "nothing was changed");
}
