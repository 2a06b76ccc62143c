/* A put while the policies decide on it. Internal to this folder.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_NODE_JSM_JSM_PUT_H
#define CB_NODE_JSM_JSM_PUT_H

#include "node/jsm/jsm_window.h"

struct jsm_put {
    struct jsm_conn *conn; /* NULL: it was acknowledged earlier, so nothing may refuse it */
    uint64_t request;
    bool is_tracked; /* resend-window waits for the fate of its reply */
    struct jsm_tube *tube;
    struct cb_span body, unique_key, group;
    uint64_t place; /* in its group; 0: the last */
    uint32_t pri, ttr;
    uint64_t delay_ns, age_ns;
    uint64_t id;          /* that it was given; 0 if it was refused */
    bool is_absorbed;     /* no job got its body */
    struct jsm_late late; /* of the remembered put that gave it its id */
};

/* Replies INSERTED. */
void jsm_put_reply(struct jsm_put *p, uint64_t id);
/* Returns true if the limits allow that many more jobs and bytes. Refuses the put otherwise. */
bool jsm_put_admit(struct jsm_put *p, uint64_t jobs, uint64_t bytes);
/* Creates the job of an admitted put, and replies. */
void jsm_put_create(struct jsm_put *p);

/* Returns true if the limits and caps allow one more job in the tube, which need not exist. */
bool jsm_put_fits(const struct jsm *m, struct cb_span tube, uint64_t body_len);
/* Applies a put to `cmd->tube` that no limit refuses and no window absorbs. Returns its id. */
uint64_t jsm_put_scheduled(struct jsm *m, const struct cb_command *cmd);

/* Applies `unique`. Returns false if the put needs no more than a job of its own. */
bool jsm_unique_put(struct jsm_put *p);

#endif
