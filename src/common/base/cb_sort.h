/* qsort for the pure modules, which may not include <stdlib.h>. */
#ifndef CB_COMMON_BASE_CB_SORT_H
#define CB_COMMON_BASE_CB_SORT_H

#include <stdlib.h>

/* The sort is not stable, so its result is deterministic only if no two items compare equal. */
static inline void
cb_sort(void *items, size_t n, size_t size, int (*compare)(const void *a, const void *b))
{
    if (items != NULL) { /* an empty cb_buf has no array, and qsort needs one */
        qsort(items, n, size, compare);
    }
}

#endif
