#include "common/base/cb_mem.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_assert.h"

[[noreturn]] static void out_of_memory(size_t size)
{
    cb_die("out of memory (allocating %zu bytes): give the host or the service more memory", size);
}

void *cb_malloc(size_t size)
{
    void *p = malloc(size > 0 ? size : 1);
    if (p == NULL) {
        out_of_memory(size);
    }
    return p;
}

void *cb_calloc(size_t count, size_t size)
{
    void *p = calloc(count > 0 ? count : 1, size > 0 ? size : 1);
    if (p == NULL) {
        out_of_memory(count * size);
    }
    return p;
}

void *cb_realloc(void *p, size_t size)
{
    if (size == 0) {
        free(p);
        return NULL;
    }
    void *q = realloc(p, size);
    if (q == NULL) {
        out_of_memory(size);
    }
    return q;
}

void *cb_aligned_malloc(size_t alignment, size_t size)
{
    void *p = aligned_alloc(alignment, size);
    if (p == NULL) {
        out_of_memory(size);
    }
    return p;
}

void *cb_memdup(const void *p, size_t size)
{
    void *q = cb_malloc(size);
    if (size > 0) {
        memcpy(q, p, size);
    }
    return q;
}

char *cb_strdup(const char *s)
{
    return cb_memdup(s, strlen(s) + 1);
}

void cb_free(void *p)
{
    free(p);
}

/* Hints, all of them. */
void cb_mem_tune(void)
{
    /* Bodies come and go on one thread; arenas of the others would only keep memory. */
    (void)mallopt(M_ARENA_MAX, 2);
    /* Else each batch of large jobs is given back to the kernel, and the next one faulted in. */
    (void)mallopt(M_MMAP_THRESHOLD, 16 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 32 << 20);
}

void cb_mem_tune_for_size(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, 1 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 2 << 20);
}

void cb_mem_give_back(void)
{
    (void)malloc_trim(0); /* whether there was anything */
}
