/* Drains clients, and hands a session and its clients from one process to the next.
 *
 * What a client holds, watches and waits for is state of the cluster. So the next process only has
 * to attach as the same incarnation and go on with the same numbers; the cluster sees a proxy that
 * has reconnected. To keep the saved state small, the engine first takes no more commands until
 * everything but waiting reserves has been answered.
 *
 * Owns:      the layout of the saved bytes. They live in memory only, and may be restored once.
 * Threads:   the engine's.
 * Errors:    bytes of another layout are refused. */
#ifndef CB_PROXY_ENGINE_ENGINE_HANDOVER_H
#define CB_PROXY_ENGINE_ENGINE_HANDOVER_H

#include "common/base/cb_assert.h"
#include "common/base/cb_bytes.h"
#include "proxy/engine/engine.h"

/* It holds no job, awaits no answer and is not in the middle of a command. */
bool engine_client_is_idle(const struct engine_client *c);
/* Returns the same, but ignores reserved jobs. */
bool engine_client_is_between_commands(const struct engine_client *c);
/* Returns whether the client may have a job reserved. */
bool engine_client_has_job(const struct engine_client *c);
/* Makes engine_client_has_job notice, within about half a second, that all of the client's
 * reservations have expired. The callback client_output is then called. */
void engine_client_watch_jobs(struct engine_client *c, uint64_t now_ns);
/* Returns whether the client has no job, and a reserve is its only unanswered command. */
bool engine_client_only_waits(const struct engine_client *c);

/* Gives the client no more jobs, and serves its other commands. If it waits in a reserve and has no
 * job, it is closed. A later reserve stays unanswered. Polls, and the reserves of a client that has
 * a job to finish, find nothing. */
void engine_client_withhold_jobs(struct engine_client *c, uint64_t now_ns);
/* Does the same, and stops counting the client for max-clients. */
void engine_client_drain(struct engine_client *c, uint64_t now_ns);
/* Returns whether any client may have a job reserved. */
bool engine_has_jobs(const struct engine *e);

/* Takes no more commands; what clients send from now on is kept for the next process. */
void engine_quiesce(struct engine *e, uint64_t now_ns);
bool engine_is_quiescent(const struct engine *e);

/* Once quiescent: the session, then each client. The engine must not be flushed afterwards.
 * `unwritten` was taken from the client's output and has not left the process. */
void engine_save(const struct engine *e, struct cb_buf *out);
void engine_client_save(const struct engine_client *c,
                        struct cb_span unwritten,
                        struct cb_buf *out);

/* Saves only that puts are refused (engine_drain). Returns false if they are accepted. */
bool engine_save_draining(const struct engine *e, struct cb_buf *out);

/* Returns the name of the proxy that saved these bytes. It is empty if they have none. */
struct cb_span engine_saved_name(struct cb_span saved);
/* Renames an engine that has done nothing yet. */
void engine_set_name(struct engine *e, const char *name);
/* Restores into an engine that has done nothing yet. Returns false if the bytes have another layout
 * or belong to a proxy with another name; only the refusal of puts is restored then. */
CB_MUST_USE bool engine_restore(struct engine *e, struct cb_reader *in);
/* As engine_client_connected, and may call back at once. NULL: the bytes are damaged. */
struct engine_client *engine_client_restore(struct engine *e, void *user, struct cb_reader *in);
/* Counts a restored client for the max-clients that its listener has now. */
void engine_client_limit(struct engine_client *c, const struct bs_scope *scope);
/* Gives a client new permissions and limits. Returns false and changes nothing if the namespace
 * differs, or if the client could not finish a job that it holds or has requested. */
CB_MUST_USE bool engine_client_change_scope(struct engine_client *c, const struct bs_scope *scope);

#endif
