#include "sim/sim_grid_rows.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_buf.h"

#define USUAL "drain|kick|puts|drain+puts"
#define BURSTS_AND_WORKERS "burst|large|cyclers|workers|cyclers+drain|cyclers+puts"

/* Each line stands for all combinations of its words. tests/sim/README.md explains them. */
static const char *const families[][GRID_COLUMNS] = {
    {"3", "up", "x3|x10|one|pause|hung", "fresh|missed", USUAL, "none|kill"},
    {"3", "up", "x1", "missed", USUAL, "none|kill"},
    {"3", "up", "one|mix", "fresh|missed", "drain|drain+puts", "minority"},
    {"3", "down", "x1|x3|x10|pause|hung", "fresh|missed", USUAL, "none"},
    {"5", "up", "x3|mix|pause", "fresh|missed", "kick|drain+puts", "none|kill"},
    {"5", "down", "x3|one|pause", "fresh|missed", "drain|kick|drain+puts", "none"},
    {"3", "down", "x10|hung", "fresh|missed|lagged", BURSTS_AND_WORKERS, "none"},
    {"3", "down", "x10", "fresh|missed", "cycles|cycles+puts", "none"},
    {"3", "down", "x10", "missed", "tight+drain", "none"},
    {"3", "down", "x3", "missed", "touches+crowd", "none"},
    {"3", "up", "x10", "fresh", "tight+drain", "stop"},
    {"3", "up", "one", "fresh", "cycles+drain", "minority"},
    {"3", "up", "x10", "fresh", "crowd|workers", "stop"},
    {"3", "down", "x10", "fresh", "tight+drain", "none"},
    {"3", "down", "x3|x10", "lagged", "puts", "none"},
    {"3", "up", "x1|x10", "fresh", "cyclers|workers|cyclers+drain|crowd", "none"},
    {"3", "down", "x3|x10|hung", "fresh|missed", "crowd|crowd+puts", "none"},
    {"3|5", "down", "x10", "fresh", "long-drain+puts", "none"},
    {"3", "up", "x1|x3|x10|one|mix", "fresh|missed", "drain|drain+puts", "stop"},
};

struct selection {
    const char *pattern;
    struct cb_buf rows;
};

/* Fills in the row from `column` on, in every way that the family allows. */
static void
combine(const char *const *family, int column, struct grid_row *row, struct selection *selected)
{
    if (column == GRID_COLUMNS) {
        char name[sizeof row->name];
        int len = 0;
        for (int i = 0; i < GRID_COLUMNS; i++) {
            len += snprintf(name + len, sizeof name - (size_t)len, "%s%s", i > 0 ? "/" : "",
                            row->columns[i]);
        }
        memcpy(row->name, name, (size_t)len + 1);
        if (fnmatch(selected->pattern, row->name, FNM_EXTMATCH) == 0) {
            cb_buf_append(&selected->rows, row, sizeof *row);
        }
        return;
    }
    for (const char *word = family[column]; *word != '\0'; word += *word == '|') {
        size_t len = strcspn(word, "|");
        CB_ASSERT(len < sizeof row->columns[column]);
        memcpy(row->columns[column], word, len);
        row->columns[column][len] = '\0';
        combine(family, column + 1, row, selected);
        word += len;
    }
}

struct grid_row *grid_rows_take(const char *pattern, size_t *count)
{
    struct selection selected = {pattern, CB_BUF_NULL};
    struct grid_row row = {0};
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        combine(families[i], 0, &row, &selected);
    }
    *count = cb_buf_len(&selected.rows) / sizeof row;
    return (struct grid_row *)selected.rows.base;
}

static bool lists(const char *list, char separator, const char *word)
{
    for (const char *end; *list != '\0'; list = end + (*end != '\0')) {
        end = strchrnul(list, separator);
        if ((size_t)(end - list) == strlen(word) && memcmp(list, word, strlen(word)) == 0) {
            return true;
        }
    }
    return false;
}

bool grid_is(const struct grid_row *row, enum grid_column column, const char *words)
{
    return lists(words, '|', row->columns[column]);
}

bool grid_has_load(const struct grid_row *row, const char *part)
{
    return lists(row->columns[GRID_LOAD], '+', part);
}
