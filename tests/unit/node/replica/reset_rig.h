/* A cluster of replicas that compare their histories, and whose disks a test can reset. */
#ifndef CB_UNIT_NODE_REPLICA_RESET_RIG_H
#define CB_UNIT_NODE_REPLICA_RESET_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "unit/node/replica/replica_harness.h"

extern struct cluster c;
extern struct member *const first, *const second, *const third;

struct copy {
    struct fake_disk_image *log;
    struct toy_state stored;
    struct replica_mark appended;
};

void boot(struct member *m);
int set_up(void **state);
int tear_down(void **state);
struct copy copy_of(const struct member *m);
void reset(struct member *m, struct copy copy);
void crash_all(void);
/* Restarts all members, so that a new term begins, and writes. */
void write_in_new_term(uint64_t count);
/* The third member keeps `old` entries that the other two lose; those then write `new` others. */
struct member *fork_logs(uint64_t old, uint64_t new);
/* Appends `count` entries to the log of `m` that `leader` does not have. */
void deliver_forgotten(struct member *leader, struct member *m, uint64_t count, bool commits);
/* Runs the cluster in a child process, in which a member must exit with a fatal error. */
void check_a_member_exits(void);

#endif
