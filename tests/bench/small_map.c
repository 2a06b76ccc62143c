/* For LD_PRELOAD: limits LMDB's map, because Valgrind lacks the address space for it. The node
 * tries a smaller map after ENOMEM, but Valgrind returns EINVAL. */
#include <errno.h>
#include <sys/mman.h>

#define MAP_MAX ((size_t)4 << 30)

void *mmap(void *address, size_t len, int protection, int flags, int fd, off_t offset)
{
    if (len > MAP_MAX) {
        errno = ENOMEM;
        return MAP_FAILED;
    }
    return mmap64(address, len, protection, flags, fd, offset);
}
