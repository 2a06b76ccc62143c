/* Reports what happens to the jobs of tubes with `keep`, and workers' error texts (ADR 36).
 *
 * Events are a side output: the state machine stores none, and no result depends on them.
 * Owns:     nothing. An event borrows its texts until the callback returns.
 * Threads:  as jsm.h. The callback runs within jsm_apply, and must not use the machine. */
#ifndef CB_NODE_JSM_JSM_EVENT_H
#define CB_NODE_JSM_JSM_EVENT_H

#include "common/base/cb_step.h"
#include "node/jsm/jsm.h"

struct jsm_event {
    enum cb_step step;
    uint64_t id;
    uint64_t now_ns;
    uint32_t attempt;    /* the job's reserves; of an error, when its worker got the job */
    struct cb_span text; /* of an error; of a put, its schedule; of a move, its new tube if any */
    /* As in cb_peer.h: of a reserve or an error, and of a delete by another client. */
    struct cb_span worker, host;

    /* The rest is empty for an error that follows the job's end. */
    struct cb_span tube;
    struct cb_span kept_in; /* the tube whose `keep` applies: its own, an earlier one, or none */
    struct cb_span ns;      /* the open namespace of `kept_in`, or else of `tube`; may be empty */
    struct cb_span group;
    struct cb_span body; /* NULL and its length if it is evicted */
    uint64_t created_ns;
    uint32_t pri;
    bool is_only_edited; /* all its reservations were edits, so it has had no worker */
    bool is_return;      /* a redrive into the namespace from which the job was dead-lettered */
    bool is_move;        /* a move, or the release of an edit... */
    uint64_t left_ns;    /* ...and the time until the job is due */
};

typedef void (*jsm_event_fn)(void *data, const struct jsm_event *event);

void jsm_set_listener(struct jsm *m, jsm_event_fn fn, void *data);
/* Returns how many error texts were dropped for their sender. The count is not replicated. */
uint64_t jsm_read_foreign_errors(const struct jsm *m);

#endif
