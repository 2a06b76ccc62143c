/* Declarations that the files of the relay share. A function that serves a command returns false
 * if the client's connection must be closed. */
#ifndef CB_PROXY_MIGRATE_MIGRATE_INTERNAL_H
#define CB_PROXY_MIGRATE_MIGRATE_INTERNAL_H

#include "common/beanstalk/beanstalk_source.h"
#include "proxy/migrate/migrate_relay.h"
#include "proxy/protocol/bs_command.h"

#define TEXT(span) (int)(span).len, (const char *)(span).ptr

/* --- migrate_sides.c --- */

/* Waits until the watch has tried beanstalkd once. */
void migrate_await_watch(const struct migrate_shared *s);
/* Returns whether beanstalkd can be used for a command that the cluster could serve alone. */
bool migrate_reach_old(struct migrate_relay *r);
/* The same for a command that only beanstalkd can serve. It waits longer for the reply. */
bool migrate_need_old(struct migrate_relay *r);
/* Returns whether the client has reserved jobs over a connection to beanstalkd that is closed. */
bool migrate_has_lost_old(struct migrate_relay *r);
/* Makes beanstalkd use the client's tube. */
bool migrate_copy_used(struct migrate_relay *r);
/* Sends the client's command to `to`, and reads the reply. */
bool migrate_forward(const struct migrate_relay *r, struct beanstalk *to);
bool migrate_reply_as(struct migrate_relay *r, const struct beanstalk *server);
/* Sends the last reply of `server`, with `offset` added to its job id. */
bool migrate_reply_with_offset(struct migrate_relay *r,
                               const struct beanstalk *server,
                               uint64_t offset);
bool migrate_reply_line(struct migrate_relay *r, const char *line);
/* Frees `yaml`. */
bool migrate_reply_yaml(struct migrate_relay *r, struct cb_buf *yaml);
/* Returns whether the proxy stops and the client has no job reserved. */
bool migrate_is_drained(const struct migrate_relay *r);
/* Sends bytes to the client. Returns false if it has closed, or its host is gone. */
CB_MUST_USE bool migrate_reply(struct migrate_relay *r, struct cb_span bytes);
/* Waits until the client has one of `events`, the cluster sends something, or the relay is drained.
 * Returns false only if the cluster was first. */
bool migrate_await_client(struct migrate_relay *r, short events);

/* --- migrate_ids.c --- */

/* Returns the state that a conditional command names, or NULL for other commands. */
const char *migrate_wanted_state(const struct bs_command *c);
bool migrate_holds_any(const struct migrate_held *held);
/* While the proxy stops: forgets the jobs whose TTR has ended. Overwrites both servers' replies. */
void migrate_forget_expired(struct migrate_relay *r);
/* Passes on a reply of reserve or peek-STATE, and records the job that the client gets. */
bool migrate_reply_job(struct migrate_relay *r, const struct beanstalk *server);
bool migrate_serve_by_id(struct migrate_relay *r, const struct bs_command *c);

/* --- migrate_reserve.c --- */

bool migrate_serve_reserve(struct migrate_relay *r, const struct bs_command *c);

/* --- migrate_tubes.c --- */

bool migrate_serve_peek(struct migrate_relay *r, const struct bs_command *c);
bool migrate_serve_kick(struct migrate_relay *r, const struct bs_command *c);
bool migrate_serve_pause(struct migrate_relay *r, const struct bs_command *c);
/* Serves stats, stats-tube and list-tubes. */
bool migrate_serve_merged(struct migrate_relay *r, const struct bs_command *c);

#endif
