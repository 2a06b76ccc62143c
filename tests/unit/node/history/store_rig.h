/* One history on a real file, for the tests of its tasks. */
#ifndef CB_UNIT_NODE_HISTORY_STORE_RIG_H
#define CB_UNIT_NODE_HISTORY_STORE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/history/history_task.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define KEEP_S 1000

struct rig {
    char dir[64], folder[96], file[128];
    struct history_store *store;
    struct history_task task;
    struct history_mark last;
    uint64_t salt; /* of the digests */
    struct wire_history_page page;
};
extern struct rig *const r;

void set_keep(uint64_t seconds);
void run(void);
/* Entry N has the time N seconds. */
struct history_mark mark_at(uint64_t index);
/* Starts a process whose state machine is at that entry. */
void restart_at(uint64_t index);
void end_entry(void);
void add(struct jsm_event e);
struct jsm_event event(uint64_t id, enum cb_step step, const char *text);
void step(uint64_t id, enum cb_step kind);
void finish_job(uint64_t id, const char *body);
bool ask(struct history_question *q);
uint32_t list(void);
/* Returns the number of its steps, or 0 if it has no record. */
uint32_t look_up(uint64_t id, bool exists);
int setup(void **state);
int teardown(void **state);

#endif
