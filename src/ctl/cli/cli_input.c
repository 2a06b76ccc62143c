#include "ctl/cli/cli_input.h"

#include <errno.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

const char *cli_input_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

bool cli_input_read(const char *path, size_t max, struct cb_buf *out, struct cb_buf *error)
{
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "re");
    int failure = file == NULL ? errno : 0;
    while (file != NULL && failure == 0 && !feof(file)) {
        cb_buf_commit(out, fread(cb_buf_reserve(out, BUFSIZ), 1, BUFSIZ, file));
        if (ferror(file)) {
            failure = errno;
            break;
        }
        failure = cb_buf_len(out) > max ? EFBIG : 0;
    }
    if (file != NULL && !is_stdin) {
        (void)fclose(file);
    }
    if (failure != 0) {
        cb_buf_printf(error, "cannot read %s: %s", cli_input_name(path), strerror(failure));
    }
    return failure == 0;
}

/* Leaving the canonical mode makes an unfinished line readable. The mode is restored at once, so
 * Ctrl-C needs no handler. */
bool cli_input_wants_quit(void)
{
    struct termios saved;
    if (!isatty(STDOUT_FILENO) || tcgetpgrp(STDIN_FILENO) != getpgrp() ||
        tcgetattr(STDIN_FILENO, &saved) != 0) {
        return false;
    }
    struct termios raw = saved;
    raw.c_lflag &= ~(tcflag_t)ICANON;
    raw.c_cc[VMIN] = raw.c_cc[VTIME] = 0;
    char keys[64];
    ssize_t n =
        tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0 ? read(STDIN_FILENO, keys, sizeof(keys)) : 0;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &saved);
    return n > 0 && memchr(keys, 'q', (size_t)n) != NULL;
}
