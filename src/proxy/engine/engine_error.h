/* Workers' error texts: a put of `error ID TEXT` to CB_ERRORS_TUBE (ADR 36).
 *
 * The proxy replies at once, because a text must never fail or delay a worker. Its request still
 * precedes the client's next one. Not for other folders.
 * Threads:  the engine's. */
#ifndef CB_PROXY_ENGINE_ENGINE_ERROR_H
#define CB_PROXY_ENGINE_ENGINE_ERROR_H

#include "proxy/engine/engine_internal.h"

/* To be called with the full name of each tube that the client begins to use. */
void engine_error_note_use(struct engine_client *c, struct cb_span tube);
bool engine_error_is_text(const struct engine_client *c, const struct bs_command *command);
void engine_error_take(struct engine_client *c, struct bs_command *command);

#endif
