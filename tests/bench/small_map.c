/* For LD_PRELOAD: limits LMDB's map, because Valgrind lacks the address space for it. */
#include <dlfcn.h>
#include <stddef.h>

#define MAP_MAX ((size_t)4 << 30)

int mdb_env_set_mapsize(void *env, size_t size);

int mdb_env_set_mapsize(void *env, size_t size)
{
    int (*real)(void *, size_t);
    *(void **)&real = dlsym(RTLD_NEXT, "mdb_env_set_mapsize");
    return real(env, size < MAP_MAX ? size : MAP_MAX);
}
