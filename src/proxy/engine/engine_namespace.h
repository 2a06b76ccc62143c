/* Keeps a client in its namespace (ADR 32). Internal to this folder.
 *
 * Owns:     the engine's namespaces.
 * Threads:  one. */
#ifndef CB_PROXY_ENGINE_ENGINE_NAMESPACE_H
#define CB_PROXY_ENGINE_ENGINE_NAMESPACE_H

#include "proxy/engine/engine_internal.h"

/* Returns an empty name for an ordinary client. */
struct cb_span engine_namespace_name(const struct engine_client *c);
/* Returns true if the cluster has no memory for a connection or watch of the client's namespace. */
bool engine_namespace_is_refused(const struct engine_client *c);
/* Returns the name by which the client knows a tube; empty if it must not see the tube. */
struct cb_span engine_namespace_show(const struct engine_client *c, struct cb_span tube);
/* Gives a parsed command its tube's full name, stored in `name`, or turns it into an error. */
enum bs_parse_result engine_namespace_translate(struct engine_client *c,
                                                enum bs_parse_result what,
                                                struct bs_command *command,
                                                uint8_t name[static CB_TUBE_NAME_MAX]);
/* Counts a command that bypasses engine_namespace_translate. */
void engine_namespace_count(const struct engine_client *c, enum bs_op op);
/* Returns true if the client's only slot is that of the note with its first tubes. */
bool engine_namespace_is_entering(const struct engine_client *c);
/* Lets waiting clients in, or closes them. */
void engine_namespaces_tick(struct engine *e);
/* Stops counting the client for max-clients. */
void engine_client_unlimit(struct engine_client *c);
void engine_namespaces_reset(struct engine *e);
void engine_namespaces_fini(struct engine *e);
void engine_scope_save(const struct engine_client *c, struct cb_buf *out);
void engine_scope_restore(struct engine_client *c, struct cb_reader *in);

#endif
