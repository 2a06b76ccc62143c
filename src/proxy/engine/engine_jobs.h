/* The jobs that a client has reserved and not finished. Internal to this folder.
 *
 * Owns:     engine_client.jobs.
 * Threads:  one. */
#ifndef CB_PROXY_ENGINE_ENGINE_JOBS_H
#define CB_PROXY_ENGINE_ENGINE_JOBS_H

#include "common/base/cb_bytes.h"
#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "proxy/engine/engine.h"

struct engine_jobs {
    struct cb_list all; /* oldest first */
    struct cb_map by_id;
    uint64_t n_held;      /* those that are not known to be lost */
    uint64_t n_confirmed; /* as the leader last counted them */
    bool has_unknown;     /* it may hold others too, as after a handover */
    bool is_watched;      /* somebody waits until it holds none */
    bool is_check_due;
};

void engine_jobs_add(struct engine_client *c, uint64_t id);
void engine_jobs_remove(struct engine_client *c, uint64_t id);
/* Returns true if the client may hold the job, or has lost it without finishing it. */
bool engine_jobs_may_contain(const struct engine_client *c, uint64_t id);
void engine_jobs_each(const struct engine_client *c,
                      void (*each)(const struct engine_client *c, uint64_t id));
/* Asks the leader to count the client's jobs, if that is due and it is between commands. */
void engine_jobs_check(struct engine_client *c);
void engine_jobs_take_count(struct engine_client *c, uint64_t n_held);
void engine_jobs_tick(struct engine *e);
void engine_jobs_save(const struct engine_client *c, struct cb_buf *out);
/* Returns true if the client may hold a job that engine_jobs_save leaves out. */
bool engine_jobs_has_unsaved(const struct engine_client *c);
void engine_jobs_restore(struct engine_client *c, bool has_unknown, struct cb_reader *in);
void engine_jobs_fini(struct engine_client *c);

#endif
