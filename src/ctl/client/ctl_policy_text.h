/* Policies as people type them: `PATTERN KEY=VALUE...`, by the table in cb_policy.def.
 *
 * Owns:     nothing; what is parsed borrows from the text, in which a JSON path is rewritten.
 * Threads:  any.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CLIENT_CTL_POLICY_TEXT_H
#define CB_CTL_CLIENT_CTL_POLICY_TEXT_H

#include "common/base/cb_policy.h"
#include "ctl/client/ctl_policies.h"

CB_MUST_USE bool ctl_policy_check_pattern(const char *text, struct cb_buf *error);
CB_MUST_USE bool
ctl_policy_parse_key(struct cb_span name, enum cb_policy_key *out, struct cb_buf *error);
/* Adds KEY=VALUE to `p`; "none" turns the key off. Fails if `p` has that key. */
CB_MUST_USE bool ctl_policy_parse_setting(char *text, struct cb_policy *p, struct cb_buf *error);
/* Replaces `*out` by the policies of a file: one line for each pattern, and # comments. Errors
 * begin with `name` and the line's number. */
CB_MUST_USE bool ctl_policy_parse_file(const char *name,
                                       struct cb_span text,
                                       struct cb_policies *out,
                                       struct cb_buf *error);

/* Appends the VALUE that ctl_policy_parse_setting accepts. */
void ctl_policy_format_value(struct cb_buf *out,
                             enum cb_policy_key key,
                             const struct cb_policy_value *v);
/* Appends " KEY=VALUE" for each key that `p` itself has. */
void ctl_policy_format_settings(struct cb_buf *out, const struct cb_policy *p);
/* Appends the lines that ctl_policy_parse_file accepts. */
void ctl_policy_format_file(struct cb_buf *out, const struct cb_policies *set);

/* Returns the name of a row's `throttle`, which is empty for 0. */
const char *ctl_policy_throttle_name(uint32_t throttle);

#endif
