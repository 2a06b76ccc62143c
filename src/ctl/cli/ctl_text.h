/* Text for people, and from them: bodies that can't harm a terminal, times, numbers, names.
 *
 * Owns:     nothing.
 * Threads:  any.
 * Errors:   what can't be read is false, with one line in `error`. */
#ifndef CB_CTL_CLI_CTL_TEXT_H
#define CB_CTL_CLI_CTL_TEXT_H

#include "common/base/cb_buf.h"

/* For the format "%.*s". */
#define CTL_TEXT(span) (int)(span).len, (span).len > 0 ? (const char *)(span).ptr : ""

/* Appends them as one line of UTF-8. Controls, characters that hide or reorder text, bytes that
 * are no UTF-8 and the backslash are escaped as in C. Stops before `width` characters are exceeded;
 * true when all was written. */
bool ctl_text_escape(struct cb_buf *out, struct cb_span bytes, size_t width);
/* The same for all of it, keeping its line ends. A JSON text also keeps its backslashes: JSON has
 * no \x, so the escapes stay unambiguous. */
void ctl_text_escape_lines(struct cb_buf *out, struct cb_span bytes);
/* The same as ctl_text_escape, but backslashes stay single and tabs become spaces: class names and
 * paths are hard to read and to search otherwise. */
bool ctl_text_escape_prose(struct cb_buf *out, struct cb_span line, size_t width);
/* Returns the length of the UTF-8 byte order mark that begins `text`, or 0. */
size_t ctl_text_bom_len(struct cb_span text);
/* Takes the first line off `rest`, and returns it without its end. */
struct cb_span ctl_text_take_line(struct cb_span *rest);
#define CTL_TEXT_TRACEBACK "Traceback (most recent call last):"
/* Returns the exception of the last complete Python traceback in `text`, or else `otherwise`. */
struct cb_span ctl_text_python_reason(struct cb_span text, struct cb_span otherwise);
/* The start of a body of `size` bytes, without a last character that was cut in two. */
struct cb_span ctl_text_whole_characters(struct cb_span start, uint64_t size);
/* The start of a body of `size` bytes, escaped, with "..." when there is more. */
void ctl_text_preview(struct cb_buf *out, struct cb_span start, uint64_t size, size_t width);

struct ctl_time {
    char text[32];
};
/* "7s", "3m05s", "2h10m", "12d04h". */
struct ctl_time ctl_text_time(uint64_t ms);
struct ctl_size {
    char text[24];
};
/* "812M", "12.3G". */
struct ctl_size ctl_text_size(uint64_t bytes);
const char *ctl_text_state(uint32_t state);
static inline const char *ctl_text_plural(uint64_t n)
{
    return n == 1 ? "" : "s";
}

/* Appends one argument of a suggested command, quoted for a shell if necessary. */
void ctl_text_append_word(struct cb_buf *out, const char *text);
/* Appends " --NAME VALUE" in the same way, unless `value` is NULL. */
void ctl_text_append_flag(struct cb_buf *out, const char *name, const char *value);
/* Records the option that a suggested command needs to stay in this one's namespace. */
void ctl_text_set_namespace(const char *ns);
bool ctl_text_has_namespace(void);
/* Records an option that selects the cluster, if `value` is not NULL. */
void ctl_text_add_cluster_flag(const char *name, const char *value);
/* Returns all options that a suggested command needs to act on this one's cluster and namespace. */
const char *ctl_text_target_flags(void);

#define CTL_TYPED_MAX 64 /* bytes of an unknown name that are compared and shown */
#define CTL_TYPOS_MAX 2  /* the largest distance of a name that is suggested */

CB_MUST_USE bool
ctl_text_read_number(const char *text, const char *what, uint64_t *out, struct cb_buf *error);
/* A duration as in cb_duration.h. */
CB_MUST_USE bool ctl_text_read_seconds(const char *text, uint32_t *out, struct cb_buf *error);
/* The place of `text` among `words`, which end with NULL. */
CB_MUST_USE bool
ctl_text_read_word(const char *text, const char *const *words, uint32_t *out, struct cb_buf *error);
/* "any" is 0. */
CB_MUST_USE bool ctl_text_read_state(const char *text, uint32_t *out, struct cb_buf *error);
CB_MUST_USE bool ctl_text_read_order(const char *text, uint32_t *out, struct cb_buf *error);
CB_MUST_USE bool ctl_text_check_tube(const char *text, struct cb_buf *error);
CB_MUST_USE bool ctl_text_check_namespace(const char *text, struct cb_buf *error);

#endif
