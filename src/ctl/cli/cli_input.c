#include "ctl/cli/cli_input.h"

#include <errno.h>
#include <stdio.h>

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
        failure = ferror(file) ? errno : cb_buf_len(out) > max ? EFBIG : 0;
    }
    if (file != NULL && !is_stdin) {
        (void)fclose(file);
    }
    if (failure != 0) {
        cb_buf_printf(error, "cannot read %s: %s", cli_input_name(path), strerror(failure));
    }
    return failure == 0;
}
