#include "common/sys/cb_sync.h"

#include <unistd.h>

static bool is_enabled = true;

void cb_sync_disable(void)
{
    is_enabled = false;
}

bool cb_sync_is_enabled(void)
{
    return is_enabled;
}

int cb_sync(int fd)
{
    return is_enabled ? fsync(fd) : 0;
}
