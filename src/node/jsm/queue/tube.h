/* Tubes: named queues that exist while a client uses or watches them, or while they hold a job.
 *
 * Owns:     the tubes.
 * Threads:  one. */
#ifndef CB_NODE_JSM_QUEUE_TUBE_H
#define CB_NODE_JSM_QUEUE_TUBE_H

#include "node/jsm/index/catalog.h"
#include "node/jsm/index/row.h"
#include "node/jsm/queue/machine.h"
#include "node/jsm/queue/timer.h"

struct jsm_tube {
    struct jsm_stored stored;
    struct jsm *machine;
    uint64_t id;
    uint32_t place; /* in jsm.tubes */
    uint32_t n_due; /* its delays that the entry `due_index` has ended */
    uint64_t due_index;
    struct jsm_timer pause_timer, delay_timer;
    uint64_t pause_until_ns;

    struct jsm_catalog catalog; /* all its jobs, by id */
    struct cb_heap ready;       /* unless jsm_ask_ready_heap chooses another heap */
    struct cb_heap batches;     /* of deferred jobs, which are ready too (bulk.h) */
    struct jsm_row delayed;     /* by deadline and id */
    struct jsm_row buried;      /* by seq */
    struct cb_list bulk_kicks;  /* oldest first */
    uint32_t n_bulk_kicks;
    uint64_t n_ready, n_urgent, n_deferred, n_reserved;
    uint64_t body_bytes;

    struct cb_heap waiters;        /* the watches of waiting connections, by arrival */
    struct cb_list recheck;        /* in jsm.recheck */
    struct cb_heap_node unmatched; /* in jsm.unmatched */
    uint8_t use;                   /* enum jsm_tube_use */
    uint64_t n_using, n_watching;

#define JSM_TUBE_FIELD(feature, type, name) type name;
#include "node/jsm/seam/fields.def"
#define CB_STORED(name, type, key, level, tag) CB_TYPE_##type name;
#include "common/base/cb_tube_stat.def"
    void *same_hash; /* the next one in its slot of jsm.tubes_by_name */
    uint8_t name_len;
    char name[];
};

void jsm_tubes_init(struct jsm *m);
void jsm_tubes_fini(struct jsm *m);
/* Creates a tube at the end of the list, without marking it. */
struct jsm_tube *jsm_tube_create(struct jsm *m, uint64_t id, struct cb_span name);
/* Returns NULL if there is no such tube. */
struct jsm_tube *jsm_tube_find(const struct jsm *m, struct cb_span name);
/* The caller must give the tube a use, or call jsm_tube_end_if_unused. */
struct jsm_tube *jsm_tube_get_or_make(struct jsm *m, struct cb_span name);
/* To be called after the reason why the tube exists may have changed. It never ends the tube. */
void jsm_tube_update_use(struct jsm_tube *t);
void jsm_tube_end_if_unused(struct jsm_tube *t);

/* Applies pause-tube. With 0 seconds it may end the tube. */
void jsm_tube_pause(struct jsm_tube *t, uint32_t seconds);
/* Pauses the tube unless it has a longer pause. Counts no command. */
void jsm_tube_extend_pause(struct jsm_tube *t, uint32_t seconds);
/* May end the tube. */
void jsm_tube_unpause(struct jsm_tube *t);
void jsm_tube_update_timer(struct jsm_tube *t);

/* Returns the first by priority and id of the jobs in `ready` and `batches`, or NULL. */
struct jsm_job *jsm_tube_first_ready(const struct jsm_tube *t);

static inline struct cb_span jsm_tube_name(const struct jsm_tube *t)
{
    return cb_span(t->name, t->name_len);
}

static inline uint64_t jsm_tube_n_jobs(const struct jsm_tube *t)
{
    return t->n_ready + t->delayed.len + t->buried.len + t->n_reserved;
}

#endif
