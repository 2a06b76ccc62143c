/* Linked into the daemons for passes.py: each long copy and hash is a line on stderr. memcpy and
 * memmove are replaced for the libraries too; what the kernel copies is not seen. */
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_hash.h"

/* More than any struct or head, less than the pieces in which a body comes off a socket. */
#define LONG 2048

static void count(const char *kind, size_t len)
{
    if (len >= LONG) {
        dprintf(STDERR_FILENO, "passed %s %zu\n", kind, len);
    }
}

void *memmove(void *to, const void *from, size_t len)
{
    static thread_local void *(*next)(void *, const void *, size_t);
    if (next == NULL) {
        *(void **)&next = dlsym(RTLD_NEXT, "memmove");
    }
    count("copies", len);
    return next(to, from, len);
}

void *memcpy(void *restrict to, const void *restrict from, size_t len)
{
    return memmove(to, from, len);
}

typeof(cb_hash) __real_cb_hash, __wrap_cb_hash;
typeof(cb_hash_seeded) __real_cb_hash_seeded, __wrap_cb_hash_seeded;
typeof(cb_hash_pieces) __real_cb_hash_pieces, __wrap_cb_hash_pieces;

uint64_t __wrap_cb_hash(const void *p, size_t len)
{
    count("hashes", len);
    return __real_cb_hash(p, len);
}

uint64_t __wrap_cb_hash_seeded(const void *p, size_t len, uint64_t seed)
{
    count("hashes", len);
    return __real_cb_hash_seeded(p, len, seed);
}

uint64_t __wrap_cb_hash_pieces(const struct cb_span *pieces, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        count("hashes", pieces[i].len);
    }
    return __real_cb_hash_pieces(pieces, n);
}
