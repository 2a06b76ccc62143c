/* Finds what a running daemon has not taken up: an edited configuration file, or a newer program.
 *
 * Owns:     nothing.
 * Threads:  the loop's. A poll costs two system calls unless the file or the options have changed.
 * Errors:   an invalid file is part of the result. */
#ifndef CB_COMMON_SYS_CB_PENDING_H
#define CB_COMMON_SYS_CB_PENDING_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/cb_buf.h"

#define CB_PENDING_KEYS_MAX 160
#define CB_PENDING_ERROR_MAX 400

/* The texts are printable ASCII, and are cut if they are too long. */
struct cb_pending {
    bool is_program_replaced;
    char restart_keys[CB_PENDING_KEYS_MAX];  /* changed keys that need a restart, as "a, b" */
    char reload_keys[CB_PENDING_KEYS_MAX];   /* changed keys that a reload applies */
    char config_error[CB_PENDING_ERROR_MAX]; /* why the daemon would not start with the file */
    bool is_error_in_tls;                    /* or with its certificate files */
};

/* Makes the rejection of the certificate files the error, unless it is empty. */
void cb_pending_note_tls(struct cb_pending *p, const char *rejection);

struct cb_config;

/* The owner sets the first three members and zeroes the rest. */
struct cb_pending_watch {
    const struct cb_config *running; /* the start of the daemon's struct of options */
    size_t options_size;
    /* Parses the command line and the file into zeroed options. Returns whether they are valid. */
    bool (*parse)(void *options, int argc, char **argv, struct cb_buf *error);

    uint64_t stamp; /* of the file that `result` describes */
    struct cb_pending result;
};

/* Returns the current state, valid until the next call. */
const struct cb_pending *cb_pending_poll(struct cb_pending_watch *w);
/* Call this after a reload, which changes the running options. */
void cb_pending_reloaded(struct cb_pending_watch *w);

#endif
