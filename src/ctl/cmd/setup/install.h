/* Puts a bundle in place. Everything is checked before anything is changed.
 *
 * Owns:     nothing.
 * Does not: ever delete a node's data.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_SETUP_INSTALL_H
#define CB_CTL_CMD_SETUP_INSTALL_H

#include "common/base/cb_buf.h"

struct install_options {
    const char *root; /* NULL: this system, with its units */
    const char *mode; /* NULL: as it is */
    bool is_fresh;
    bool no_start;
};

CB_MUST_USE bool
install_bundle(const char *path, const struct install_options *options, struct cb_buf *error);

#endif
