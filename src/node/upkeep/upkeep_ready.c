#include "node/upkeep/upkeep_ready.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/sys/cb_listen.h"
#include "common/sys/cb_service.h"

void upkeep_ready_check_port(const char *address, const char *what)
{
    struct cb_addr a;
    struct cb_buf error = CB_BUF_NULL;
    CB_ASSERT(cb_addr_parse(&a, address) == CB_ADDR_OK);
    enum cb_listen_result r = cb_listen_try(&a, &error);
    if (r != CB_LISTEN_OK) {
        cb_die("%.*s (%s)%s", (int)cb_buf_len(&error), (const char *)cb_buf_span(&error).ptr, what,
               r == CB_LISTEN_ERROR ? "; use --listen to choose another address" : "");
    }
}

static void write_ready_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0 || dprintf(fd, "%d\n", (int)getpid()) < 0) {
        cb_die("cannot write --ready-file %s: %s", path, strerror(errno));
    }
    close(fd);
}

void upkeep_ready_tell(const char *ready_file)
{
    if (ready_file != NULL) {
        write_ready_file(ready_file);
    }
    cb_service_notify("READY=1");
}
