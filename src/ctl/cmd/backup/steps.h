/* Prints the commands that put a recovered or restored data directory into service.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   none; an unreadable node.conf counts as none. */
#ifndef CB_CTL_CMD_BACKUP_STEPS_H
#define CB_CTL_CMD_BACKUP_STEPS_H

#include <stdio.h>

struct steps {
    const char *dir;
    const char *member; /* NAME=HOST:PORT of the new cluster's only member */
    const char *former; /* NAME=HOST:PORT,... of the members before; NULL: as in node.conf */
    const char *attic;  /* the folder with the old data; NULL: none */
};

void steps_print(const struct steps *s, FILE *out);

#endif
