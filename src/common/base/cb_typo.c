#include "common/base/cb_typo.h"

#include <ctype.h>
#include <string.h>

#include "common/base/cb_math.h"

#define TYPED_MAX 64

size_t cb_typo_distance(const char *typed, const char *known)
{
    size_t len = strnlen(typed, TYPED_MAX);
    size_t row[TYPED_MAX + 1];
    for (size_t i = 0; i <= len; i++) {
        row[i] = i;
    }
    for (; *known != '\0'; known++) {
        size_t diagonal = row[0]++;
        for (size_t i = 1; i <= len; i++) {
            size_t replaced = diagonal + (tolower((unsigned char)typed[i - 1]) != *known);
            diagonal = row[i];
            row[i] = cb_min(replaced, cb_min(row[i], row[i - 1]) + 1);
        }
    }
    return row[len];
}
