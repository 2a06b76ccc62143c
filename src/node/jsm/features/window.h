/* `dedup-window` and `resend-window`: puts that are remembered, to recognize a repeat (ADR 26).
 *
 * Owns:     the remembered puts, their windows, the recent puts and the standbys. All of them
 *           outlive their jobs and their tubes.
 * Threads:  one. */
#ifndef CB_NODE_JSM_FEATURES_WINDOW_H
#define CB_NODE_JSM_FEATURES_WINDOW_H

#include "common/base/cb_sha256.h"
#include "node/jsm/queue/queue.h"

/* The table of remembered puts. */
struct jsm_windows {
    struct cb_list all;
    struct cb_heap by_size;
    struct cb_heap by_namespace; /* those with windows; the first has the most puts */
    struct cb_map open_by_name;
    struct cb_map loading;    /* windows by id, until jsm_load_done */
    struct cb_heap by_end;    /* all puts */
    struct cb_map by_job;     /* one put of each job and key */
    struct cb_map by_body;    /* the puts of dedup-window */
    struct cb_map candidates; /* heaps of the puts of resend-window that can absorb a resend */
    uint32_t n_open;
    struct cb_map open_by_body; /* one open put of each digest */
    struct cb_list recent;      /* oldest first */
    struct cb_list retained;    /* older recent puts that equal an open put */
    struct cb_map recent_by_body;
    uint64_t recent_after_ns; /* the table may lack puts up to this time */
    struct cb_list standbys;
    uint32_t n_standbys;
    uint64_t standby_bytes;
};

/* The remembered puts of one tube under one policy key. */
struct jsm_window {
    struct jsm_stored stored;
    uint64_t id; /* 0: the puts from before JSM_RULE_WINDOW_PER_TUBE, whose tube is unknown */
    struct cb_list link;            /* in jsm_windows.all */
    struct cb_list puts;            /* oldest first; never empty */
    struct cb_heap_node node;       /* in jsm_windows.by_size */
    struct cb_heap_node share_node; /* in share->windows_by_size */
    struct jsm_namespace *share;    /* of its tube */
    uint32_t n_puts;
    uint8_t key;    /* CB_POLICY_DEDUP_WINDOW or CB_POLICY_RESEND_WINDOW */
    bool is_closed; /* the key was removed, so the puts only wait to be purged */
    uint8_t tube_len;
    char tube[];
};

/* Slow workers that one put remembers. With a further one it is forgotten. */
#define JSM_SLOW_WORKERS_MAX 8

/* A copy of jsm_remembered.slow. */
struct jsm_slow_workers {
    uint64_t seqs[JSM_SLOW_WORKERS_MAX];
    unsigned n;
};

struct jsm_remembered {
    struct jsm_stored stored;
    uint64_t seq;
    uint64_t id; /* that the put was given */
    uint64_t put_ns, until_ns;
    struct jsm_window *window;
    struct cb_list link;      /* in its window */
    struct cb_list same_job;  /* a ring of the puts with this id and key */
    uint64_t *slow;           /* the seq of each connection from which the job was taken */
    struct cb_heap_node node; /* in jsm_windows.by_end */
    uint8_t n_slow;
    uint8_t digest[CB_SHA256_SIZE];
};

/* A put under resend-window. It is open until its proxy reports whether the reply arrived. */
struct jsm_tracked {
    struct jsm_remembered put;
    struct jsm_conn *conn; /* NULL: it is in doubt */
    uint64_t request;
    struct cb_list link;      /* in conn->open_puts */
    struct cb_list same_body; /* while it is open: a ring of the open puts with this digest */
    struct cb_heap_node node; /* among the candidates of its digest, unless `doubt` is none */
    uint8_t doubt;            /* enum doubt in window_resend.c */
    bool has_arrived;         /* its client's host has acknowledged the reply */
};

/* The latest put of a body under resend-window. */
struct jsm_recent {
    struct jsm_stored stored;
    uint64_t seq;
    uint64_t id;
    uint64_t put_ns;
    uint64_t session, conn_seq;
    struct cb_list link;
    bool is_unmatched; /* it, or a put that it follows, has not used up an earlier put */
    bool is_retained;  /* it stays only for an equal open put */
    uint8_t digest[CB_SHA256_SIZE];
};

/* A put that is a repeat only if the reply to an open put was lost. It becomes a job otherwise. */
struct jsm_standby {
    struct jsm_stored stored;
    uint64_t seq;
    struct jsm_timer timer;  /* when it becomes a job */
    struct jsm_conn *conn;   /* of the open put; NULL once that reply is known to have arrived */
    uint64_t request;        /* the open put */
    bool is_late;            /* the open put is the standby itself, and its resend came first */
    struct cb_list link;     /* in conn->standbys */
    struct cb_list all_link; /* in jsm_windows.standbys */
    struct cb_command put;   /* its tube and body point into `bytes` */
    uint8_t bytes[];
};

/* ---- window.c ---- */

void jsm_windows_init(struct jsm *m);
void jsm_windows_fini(struct jsm *m);
/* Remembers a put to `t`. Under resend-window the result is part of a zeroed struct jsm_tracked. */
struct jsm_remembered *jsm_remember(const struct jsm_tube *t,
                                    enum cb_policy_key key,
                                    const uint8_t digest[CB_SHA256_SIZE],
                                    uint64_t id);
void jsm_remembered_forget(struct jsm *m, struct jsm_remembered *r);
/* Forgets it because of a limit, and counts that. */
void jsm_remembered_evict(struct jsm *m, struct jsm_remembered *r);
/* Returns true if its window has neither ended nor been removed. */
bool jsm_remembered_is_valid(const struct jsm *m, const struct jsm_remembered *r);
/* A put that gets the id of an earlier one inherits its slow workers. Otherwise it would absorb
 * such a worker's retry, and that worker would then delete the job. */
struct jsm_slow_workers jsm_remembered_slow(const struct jsm_remembered *r);
void jsm_remembered_inherit(struct jsm *m,
                            struct jsm_remembered *r,
                            const struct jsm_slow_workers *slow);
/* Returns true if a valid one can stand for a put of `c` to `t`. `c` may be NULL. */
bool jsm_remembered_absorbs(const struct jsm_remembered *r,
                            const struct jsm_tube *t,
                            const struct jsm_conn *c);
/* The job's work will not be done, so an equal put is new work. */
void jsm_windows_forget_job(struct jsm *m, uint64_t id);
/* Some client has this id, so none of its puts will be resent. */
void jsm_windows_forget_resends(struct jsm *m, uint64_t id);
/* A newer body replaces the job's, so dedup-window must accept the old one again. */
void jsm_windows_forget_body(struct jsm *m, uint64_t id);
/* The holder loses this job without knowing, and may yet put its body again to retry it. */
void jsm_windows_note_taken(const struct jsm_job *j);
/* Closes the windows whose key is off in `to`. */
void jsm_windows_close(struct jsm *m, const struct cb_policies *from, const struct cb_policies *to);
/* Moves the windows of namespaces that have been opened into them. */
void jsm_windows_regroup(struct jsm *m);
/* Forgets some of the puts that are not valid, or that exceed a lowered limit. */
void jsm_windows_purge(struct jsm *m);
/* Returns the stamp at which purging is worth an entry of its own. */
uint64_t jsm_windows_purge_ns(const struct jsm *m);

/* Returns false if a window has no put. */
bool jsm_windows_load_done(struct jsm *m);

/* Different digests can share a slot. That can hide a duplicate, but never makes one up. */
static inline uint64_t jsm_digest_slot(const uint8_t digest[CB_SHA256_SIZE])
{
    return cb_load_le(digest, sizeof(uint64_t));
}

/* ---- window_dedup.c ---- */

/* Computes the put's digest. Returns true if it has replied with the id of an earlier put, and then
 * sets `slow` to that put's slow workers. */
bool jsm_dedup_absorb(struct jsm_put *p,
                      uint8_t digest[CB_SHA256_SIZE],
                      struct jsm_slow_workers *slow);
/* Remembers a put whose body a job has got. */
void jsm_dedup_remember(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE]);

/* ---- window_resend.c ---- */

/* Like jsm_dedup_absorb, for a client's put that may be a resend. */
bool jsm_resend_absorb(struct jsm_put *p,
                       uint8_t digest[CB_SHA256_SIZE],
                       struct jsm_slow_workers *slow);
/* Remembers a put that has got an id, until its proxy reports on the reply. */
void jsm_resend_track(const struct jsm_put *p,
                      const uint8_t digest[CB_SHA256_SIZE],
                      const struct jsm_slow_workers *slow);
/* Forgets one put that `put`, which names its tube, may repeat. */
void jsm_resend_use_up(struct jsm *m, const struct cb_command *put);
/* The client has the replies to its requests below `position`. */
void jsm_resend_received(struct jsm_conn *c, uint64_t position);
/* The client's host has those replies. They count as received unless the proxy reports a doubt. */
void jsm_resend_arrived(struct jsm_conn *c, uint64_t position);

enum jsm_doubt_source { JSM_DOUBT_REPORTED, JSM_DOUBT_SESSION_ENDED };

/* The connection has failed, so its open puts are in doubt. */
void jsm_resend_doubt(struct jsm_conn *c, enum jsm_doubt_source source);
/* To be called after the connection was half-closed, or its session was detached or attached. */
void jsm_resend_review(struct jsm_conn *c);
/* For window.c, which is about to free it. */
void jsm_tracked_unlink(struct jsm *m, struct jsm_tracked *t);
void jsm_tracked_encode(const struct jsm_tracked *t, struct cb_buf *out);
bool jsm_tracked_load(struct jsm_load *l, struct jsm_tracked *t);

/* ---- window_recent.c ---- */

/* Returns NULL if there is none. */
struct jsm_recent *jsm_recent_find(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE]);
/* Records a client's put that has got an id. */
void jsm_recent_note(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE]);
/* Returns true if a put of the last `ns` may be missing. */
bool jsm_recent_has_gap(const struct jsm *m, uint64_t ns);
/* To be called when a put becomes open, and when that ends. */
void jsm_recent_add_open(struct jsm *m, struct jsm_tracked *t);
void jsm_recent_remove_open(struct jsm *m, struct jsm_tracked *t);
/* Forgets at most `max` that are too old or too many. */
void jsm_recent_purge(struct jsm *m, uint32_t max);
/* Returns the stamp from which the oldest one is too old, or JSM_NEVER. */
uint64_t jsm_recent_purge_ns(const struct jsm *m);
void jsm_recent_fini(struct jsm *m);

/* ---- window_standby.c ---- */

/* Keeps the put until the fate of the reply to that request is known, which may be the put's own.
 * Returns false if a limit forbids that. */
bool jsm_standby_create(const struct jsm_put *p, struct jsm_conn *c, uint64_t request);
/* Lets the standbys of the connection's requests below `position` become jobs. */
void jsm_standbys_release(struct jsm_conn *c, uint64_t position);
/* Does the same for those that are the connection's own late puts. */
void jsm_standbys_release_late(struct jsm_conn *c);
/* Lets them become jobs unless the proxy soon reports a doubt. */
void jsm_standbys_release_soon(struct jsm_conn *c);
/* Drops the connection's standbys, which were repeats. */
void jsm_standbys_drop(struct jsm_conn *c);
/* Its timer is due. */
void jsm_standby_run(struct jsm *m, struct jsm_timer *timer);
void jsm_standbys_fini(struct jsm *m);
/* Appends a request of a connection, which may be NULL, and a flag that needs the connection. */
void jsm_request_encode(const struct jsm_conn *c, uint64_t request, bool flag, struct cb_buf *out);
/* Reads it back. A closed or unknown connection fails the reader. */
struct jsm_conn *jsm_request_load(struct jsm_load *l, uint64_t *request, bool *flag);

#endif
