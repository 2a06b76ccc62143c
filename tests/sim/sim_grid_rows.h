/* The situations of the grid. A row's name is MEMBERS/PRESENCE/SPEEDS/PAST/LOAD/EVENT.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_GRID_ROWS_H
#define CB_TESTS_SIM_SIM_GRID_ROWS_H

#include <stddef.h>

enum grid_column {
    GRID_MEMBERS,
    GRID_PRESENCE,
    GRID_SPEEDS,
    GRID_PAST,
    GRID_LOAD,
    GRID_EVENT,
    GRID_COLUMNS
};

struct grid_row {
    char name[96];
    char columns[GRID_COLUMNS][24];
};

/* Returns the rows that match a pattern of fnmatch(3), in which @(a|b) is a choice, and stores
 * their number. The caller owns them. */
struct grid_row *grid_rows_take(const char *pattern, size_t *count);
/* Returns true if the column is one of these words, which `|` separates. */
bool grid_is(const struct grid_row *row, enum grid_column column, const char *words);
/* Returns true if the row's load has that part. `+` separates the parts. */
bool grid_has_load(const struct grid_row *row, const char *part);

#endif
