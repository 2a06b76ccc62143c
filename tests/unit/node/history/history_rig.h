/* Three members with real histories, which follow a log of random jobs and changes of `keep`.
 *
 * The rig also stands in for the tool's connections to the members (history_members.h). */
#ifndef CB_UNIT_NODE_HISTORY_HISTORY_RIG_H
#define CB_UNIT_NODE_HISTORY_HISTORY_RIG_H

#include "common/base/cb_rng.h"
#include "node/history/history_collector.h"

#define RIG_MEMBERS 3
#define RIG_TUBES 3
#define RIG_ENTRIES_MAX 8192
#define RIG_WALL_MS UINT64_C(1700000000000) /* when the cluster's clock was 0 */

/* The truth about a job. Its entries are its steps. */
struct rig_job {
    unsigned tube;
    uint32_t attempt;
    enum cb_step last;
    uint64_t put, end; /* indexes of entries; 0: it has not ended */
};

struct rig_entry {
    uint64_t stamp_ms;
    uint64_t id; /* 0: it changes `keep`, or does nothing */
    enum cb_step step;
    uint32_t attempt;
    uint64_t next_id;
    bool changes_keep;
    uint64_t keep_s[RIG_TUBES]; /* after it */
    uint8_t settings[RIG_TUBES];
};

struct rig_member {
    char dir[64];
    struct history_store *store; /* NULL: it is down */
    struct history_collector collector;
    struct history_task task;
    uint64_t applied, durable; /* by its state machine */
    uint64_t stored;           /* the last entry that its history has certainly stored */
    uint64_t started;          /* the entry after which it has seen every one */
    uint64_t missed;           /* the last change of `keep` that fell into one of its gaps */
    uint64_t unseen;           /* the same, but also from before it was a member */
    bool fails_writes;
};

struct rig {
    struct cb_rng rng;
    size_t body_len;
    struct rig_entry log[RIG_ENTRIES_MAX]; /* from index 1 */
    uint64_t last;
    struct rig_job jobs[RIG_ENTRIES_MAX]; /* by id */
    struct rig_member members[RIG_MEMBERS];
};

extern struct rig rig;
extern const char *const rig_tubes[RIG_TUBES];

void rig_start(uint64_t seed, size_t body_len);
void rig_stop(void);

/* Both results last until the next call. */
struct cb_span rig_body(uint64_t id);
struct cb_span rig_error(uint64_t index);

void rig_append_step(void);
void rig_append_change(void);

void rig_apply(struct rig_member *m);
void rig_run_task(struct rig_member *m);
/* Its state machine falls back to some entry since its last commit. */
void rig_crash(struct rig_member *m);
void rig_boot(struct rig_member *m);
void rig_transfer_state(struct rig_member *m);
void rig_replace(struct rig_member *m);
/* Returns false if the member cannot answer. */
bool rig_ask(struct rig_member *m,
             const struct wire_history_query *query,
             struct wire_history_page *page);

#endif
