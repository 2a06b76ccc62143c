/* A command that is killed at any step, also while it undoes an earlier one, leaves all of the old
 * data or all of the new, and no directory on which a node would start with half of each. */
#include "unit/ctl/archive/sample.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/offline/place.h"
#include "node/datadir/datadir.h"

#define KILLED 9

static struct cb_buf error;
static char dir[] = "place-XXXXXX";
static int syncs_left = -1;

/* Replaces libc's. Each change of the directory is followed by a sync. */
int fsync(int fd)
{
    (void)fd;
    if (syncs_left >= 0 && syncs_left-- == 0) {
        _exit(KILLED);
    }
    return 0;
}

static bool has(const char *name)
{
    char path[PATH_MAX];
    archive_path(path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static bool make_data(const char *in, const char *label)
{
    char command[PATH_MAX];
    archive_path(command, "mkdir -p %s/state/%s %s/raft/%s", in, label, in, label);
    return system(command) == 0;
}

static int remove_dir(void **state)
{
    (void)state;
    char command[PATH_MAX];
    archive_path(command, "rm -r %s", dir);
    return system(command);
}

/* Returns whether the child finished before its n-th sync. */
static bool run_killed_at(int n, bool commits, const char *attic)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct place p;
        syncs_left = n;
        _exit(!(place_open(&p, dir, &error) &&
                (!commits ||
                 (place_begin(&p) && make_data(p.work, "new") && place_commit(&p, attic)))));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status) && (WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == KILLED));
    return WEXITSTATUS(status) == 0;
}

static bool is_consistent(bool had_data)
{
    bool is_new = has("state/new") && has("raft/new") &&
                  (!had_data || (has("attic/state/old") && has("attic/raft/old")));
    bool is_old = had_data ? has("state/old") && has("raft/old") && !has("attic")
                           : !has("state") && !has("raft");
    return is_new || is_old;
}

static void kill_at_each_step(bool had_data)
{
    char attic[PATH_MAX];
    archive_path(attic, "%s/attic", dir);
    int n = 0;
    for (bool is_done = false; !is_done; n++) {
        for (int m = 0, is_undone = false; !is_undone; m++) {
            assert_int_equal(remove_dir(NULL), 0);
            assert_true(had_data ? make_data(dir, "old") : mkdir(dir, 0700) == 0);
            is_done = run_killed_at(n, true, had_data ? attic : NULL);
            assert_true(has(DATADIR_UNFINISHED) || is_consistent(had_data));
            is_undone = run_killed_at(m, false, NULL);
            assert_true(has(DATADIR_UNFINISHED) || is_consistent(had_data));
            assert_true(run_killed_at(-1, false, NULL));
            assert_true(is_consistent(had_data) && !has(DATADIR_UNFINISHED) && !has("partial"));
        }
    }
    assert_true(n > 6 && has("state/new"));
}

static void a_recovery_is_all_or_nothing(void **state)
{
    (void)state;
    kill_at_each_step(true);
}

static void a_restore_is_all_or_nothing(void **state)
{
    (void)state;
    kill_at_each_step(false);
}

static void a_second_command_and_a_new_node_are_respected(void **state)
{
    struct place first, second;
    assert_true(remove_dir(state) == 0 && mkdir(dir, 0700) == 0);
    assert_true(place_open(&first, dir, &error) && place_begin(&first));
    assert_true(make_data(first.work, "new"));
    assert_false(place_open(&second, dir, &error));
    sample_assert_says(&error, "in use by another");
    assert_true(has("partial/state/new"));

    assert_true(make_data(dir, "started"));
    assert_false(place_commit(&first, NULL));
    sample_assert_says(&error, "holds a node's data");
    place_close(&first);
    assert_true(has("state/started") && has("raft/started") && !has(DATADIR_UNFINISHED));
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) == NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_recovery_is_all_or_nothing),
        cmocka_unit_test(a_restore_is_all_or_nothing),
        cmocka_unit_test(a_second_command_and_a_new_node_are_respected),
    };
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
