/* coolbeans set-aside: empties a stopped node's data directory without deleting anything. Unlike
 * `mv`, it works on a mount point, and refuses a running node and another member's directory. */

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/sys/cb_advice.h"
#include "ctl/cmd/backup/backup_run.h"
#include "ctl/offline/census.h"
#include "ctl/offline/place.h"
#include "ctl/pki/files.h"

/* A corrupt directory may have lost its owner's name, and must be accepted. */
static bool check_owner(const struct backup_run *r)
{
    char owner[CB_NODE_NAME_MAX + 1];
    return !census_owner(r->data_dir, owner) || strcmp(owner, r->operand) == 0 ||
           CB_FAIL(r->error,
                   "%s is the data directory of %s, not of %s; nothing was changed. Run this "
                   "command on the host of %s",
                   r->data_dir, owner, r->operand, r->operand);
}

/* Takes the lock of node/store/store_dir.c without opening the store, which may be corrupt. `*fd`
 * is -1 if no node has ever created it. */
static bool exclude_node(const struct backup_run *r, int *fd)
{
    struct path lock = files_path("%s/state/lock", r->data_dir);
    *fd = open(lock.text, O_RDONLY | O_CLOEXEC);
    if (*fd < 0) {
        return errno == ENOENT || archive_fail_errno(r->error, "open", lock.text);
    }
    if (flock(*fd, LOCK_EX | LOCK_NB) == 0) {
        return true;
    }
    return errno == EWOULDBLOCK
               ? CB_FAIL(r->error, "%s is in use; nothing was changed. Stop its node first",
                         r->data_dir)
               : archive_fail_errno(r->error, "lock", lock.text);
}

static void print_result(struct backup_run *r, const char *aside)
{
    struct cb_buf *out = &r->cli->out;
    struct cb_advice a = {.kind = cb_installation_own(), .name = r->operand, .data_dir = aside};
    if (a.kind == CB_INSTALLATION_MANUAL && getenv("SUDO_USER") != NULL) {
        a.kind = CB_INSTALLATION_PACKAGES; /* the next command needs sudo too */
    }
    cb_buf_printf(out, "The data of %s is now in %s, and the node will start empty.\n", r->operand,
                  aside);
    cb_advice_append(out, &a,
                     "It may hold jobs that exist nowhere else. To save them, {save jobs}.\n"
                     "operations/recovery.md#jobs-that-were-set-aside shows how to load them.\n");
}

static bool move_data(struct backup_run *r, const struct place *place)
{
    int lock = -1;
    struct path aside = files_unused_name(files_path("%s/aside", r->data_dir).text);
    bool ok = check_owner(r) && exclude_node(r, &lock) && place_set_aside(place, aside.text);
    if (lock >= 0) {
        (void)close(lock);
    }
    if (ok) {
        print_result(r, aside.text);
    }
    return ok;
}

static bool report_no_data(struct backup_run *r)
{
    cb_buf_printf(&r->cli->out, "%s holds no node's data; nothing was changed.\n", r->data_dir);
    return true;
}

static bool set_aside(struct backup_run *r)
{
    struct place place;
    if (r->data_dir == NULL) {
        return backup_run_misused(r, "stop the node, and name its directory with --data-dir");
    }
    if (access(r->data_dir, F_OK) != 0 && errno == ENOENT) {
        return report_no_data(r);
    }
    if (!backup_run_become_owner(r, r->data_dir) || !place_open(&place, r->data_dir, r->error)) {
        return false;
    }
    bool has_data;
    bool ok = place_has_data(&place, &has_data);
    if (ok && has_data) {
        ok = move_data(r, &place);
    } else if (ok) {
        ok = report_no_data(r);
    }
    place_close(&place);
    return ok;
}

static enum cli_exit run_set_aside(struct cli *cli)
{
    return backup_run(cli, set_aside);
}

static const struct cb_option set_aside_flags[] = {
    {CLI_OPTION(backup_run, data_dir, "data-dir", STRING, "DIR"),
     .help = "the data directory of the stopped node"},
};

const struct cli_command cmd_set_aside = {
    .name = "set-aside",
    .operands = "NAME",
    .least = 1,
    .most = 1,
    .summary = "move a stopped node's data aside, so that it starts empty",
    .description = "Moves the data of the member NAME to DIR/aside.DATE-TIME, and prints how to "
                   "save its jobs. Nothing is deleted. The empty node then waits for 'coolbeans "
                   "member replace' or 'coolbeans member add'.",
    .examples = "coolbeans set-aside n2 --data-dir /var/lib/coolbeans/node",
    .effect = CLI_CHANGES,
    CLI_OPTIONS(backup_run, set_aside_flags),
    .run = run_set_aside,
};
