#include "ctl/client/ctl_policy_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_duration.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_typo.h"
#include "common/sys/cb_options.h"
#include "common/wire/wire_jobs.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_policy_path.h"

#define OFF "none"
#define ERRORS "errors"
#define JSON_PREFIX "json:"
#define DIGITS "0123456789"
#define BLANKS " \t"
#define SHOWN_MAX 60 /* characters of a wrong word in a message */

struct unit {
    const char *suffix;
    uint64_t factor;
};

/* Largest first, down to a factor of 1. */
static const struct unit time_units[] = {{"d", 86400}, {"h", 3600}, {"m", 60}, {"s", 1}};
static const struct unit size_units[] = {
    {"TiB", CB_MIB *CB_MIB}, {"GiB", CB_KIB *CB_MIB}, {"MiB", CB_MIB}, {"KiB", CB_KIB}, {"", 1}};

static const char *const expected[] = {
    [CB_SYNTAX_COUNT] = "a whole number from 1 to 4294967295",
    [CB_SYNTAX_YES_NO] = "yes, no",
    [CB_SYNTAX_TUBE] = "the name of one tube",
    [CB_SYNTAX_TIME_RANGE] =
        "a time or two rising times in whole seconds from 1s to 3660d, such as 30s or 10s..1h",
    [CB_SYNTAX_UNIQUE] = "body, json: and a path such as json:user.id",
    [CB_SYNTAX_TIME] = "a time in whole seconds from 1s to 3660d, such as 30s, 5m, 1h30m or 7d",
    [CB_SYNTAX_SIZE] = "a size above 0, such as 4096, 64k or 1.5g",
    [CB_SYNTAX_RATE] = "a rate above 0, such as 100/s, 20/m, 1000/d or 1/5s",
    [CB_SYNTAX_KEEP_UPDATE] = "keep, update",
    [CB_SYNTAX_PATH] = "json: and a path such as json:user.id",
    [CB_SYNTAX_NO_YES] = "yes, no",
};

static void quote(struct cb_buf *out, struct cb_span word)
{
    cb_buf_append_str(out, "'");
    ctl_text_preview(out, word, 0, SHOWN_MAX);
    cb_buf_append_str(out, "'");
}

/* ---- values ---- */

static const char *off_word(enum cb_policy_syntax syntax)
{
    return syntax == CB_SYNTAX_YES_NO        ? "yes"
           : syntax == CB_SYNTAX_NO_YES      ? "no"
           : syntax == CB_SYNTAX_KEEP_UPDATE ? "keep"
                                             : OFF;
}

/* Advances `*at`. A number that is too large becomes UINT64_MAX. */
static bool read_number(const char **at, uint64_t *out)
{
    size_t len = strspn(*at, DIGITS);
    *out = strtoull(*at, NULL, 10);
    *at += len;
    return len > 0;
}

static bool read_range(const char *text, struct cb_policy_value *v)
{
    const char *dots = strstr(text, "..");
    return cb_duration_parse_s(cb_span(text, dots != NULL ? (size_t)(dots - text) : strlen(text)),
                               &v->n) &&
           cb_duration_parse_s(cb_span_str(dots != NULL ? dots + 2 : text), &v->second);
}

/* A period needs a unit, which can be alone, as in 100/s. */
static bool read_period(const char *text, uint64_t *out)
{
    struct cb_buf time = CB_BUF_NULL;
    cb_buf_printf(&time, "%s%s", strpbrk(text, DIGITS) == NULL ? "1" : "", text);
    bool ok = text[strspn(text, DIGITS)] != '\0' && cb_duration_parse_s(cb_buf_span(&time), out);
    cb_buf_fini(&time);
    return ok;
}

static bool read_size(const char *text, uint64_t *out)
{
    const struct cb_option size = {.long_name = "size", .kind = CB_OPTION_SIZE};
    struct cb_buf ignored = CB_BUF_NULL;
    bool ok = cb_option_set(&size, text, out, &ignored);
    cb_buf_fini(&ignored);
    return ok;
}

static bool read_value(enum cb_policy_syntax syntax, const char *at, struct cb_policy_value *v)
{
    v->n = 1;
    switch (syntax) {
    case CB_SYNTAX_COUNT:
        return read_number(&at, &v->n) && *at == '\0';
    case CB_SYNTAX_YES_NO:
        return strcmp(at, "no") == 0;
    case CB_SYNTAX_NO_YES:
        return strcmp(at, "yes") == 0;
    case CB_SYNTAX_PATH: /* parse_path reads the valid ones */
        return false;
    case CB_SYNTAX_KEEP_UPDATE:
        return strcmp(at, "update") == 0;
    case CB_SYNTAX_TUBE:
        v->text = cb_span_str(at);
        return true;
    case CB_SYNTAX_TIME_RANGE:
        return read_range(at, v);
    case CB_SYNTAX_UNIQUE:
        return strcmp(at, "body") == 0;
    case CB_SYNTAX_TIME:
        return cb_duration_parse_s(cb_span_str(at), &v->n);
    case CB_SYNTAX_SIZE:
        return read_size(at, &v->n);
    case CB_SYNTAX_RATE:
        return read_number(&at, &v->n) && *at == '/' && read_period(at + 1, &v->second);
    }
    return false;
}

static void refuse_value(enum cb_policy_key key, const char *text, struct cb_buf *error)
{
    cb_buf_printf(error, "%s cannot be ", cb_policy_specs[key].name);
    quote(error, cb_span_str(text));
}

/* Overwrites the path in `text` with its stored form, from which the value borrows. */
static bool
parse_path(enum cb_policy_key key, char *text, struct cb_policy_value *out, struct cb_buf *error)
{
    char *path = text + strlen(JSON_PREFIX);
    struct cb_buf stored = CB_BUF_NULL;
    const char *why = ctl_policy_path_parse(path, &stored);
    if (why == NULL) {
        size_t len = cb_buf_len(&stored);
        CB_ASSERT(len <= strlen(path));
        memcpy(path, cb_buf_span(&stored).ptr, len);
        path[len] = '\0';
        *out = (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span(path, len)};
    } else {
        refuse_value(key, text, error);
        cb_buf_printf(error, ": %s", why);
    }
    cb_buf_fini(&stored);
    return why == NULL;
}

static bool
parse_value(enum cb_policy_key key, char *text, struct cb_policy_value *out, struct cb_buf *error)
{
    const struct cb_policy_spec *spec = &cb_policy_specs[key];
    bool takes_path = spec->syntax == CB_SYNTAX_UNIQUE || spec->syntax == CB_SYNTAX_PATH;
    if (takes_path && strncmp(text, JSON_PREFIX, strlen(JSON_PREFIX)) == 0) {
        return parse_path(key, text, out, error);
    }
    struct cb_policy_value v = {.is_set = true};
    if (key == CB_POLICY_COUNT_RELEASES && strcmp(text, ERRORS) == 0) {
        *out = (struct cb_policy_value){.is_set = true, .n = CB_COUNT_RELEASES_ERRORS};
        return true;
    }
    bool is_off = strcmp(text, OFF) == 0 || strcmp(text, off_word(spec->syntax)) == 0;
    /* 0 is refused: a user may mean "allow nothing", but it would turn the limit off. */
    if (is_off ||
        (read_value(spec->syntax, text, &v) && v.n != 0 && cb_policy_value_is_valid(key, &v))) {
        *out = v;
        return true;
    }
    refuse_value(key, text, error);
    return CB_FAIL(error, "; give %s%s, or " OFF, expected[spec->syntax],
                   key == CB_POLICY_COUNT_RELEASES ? ", " ERRORS : "");
}

static const struct unit *largest_unit(uint64_t n, const struct unit *unit)
{
    while (n % unit->factor != 0) {
        unit++;
    }
    return unit;
}

static void format_scaled(struct cb_buf *out, uint64_t n, const struct unit *units)
{
    const struct unit *unit = largest_unit(n, units);
    cb_buf_printf(out, "%" PRIu64 "%s", n / unit->factor, unit->suffix);
}

static void format_period(struct cb_buf *out, uint64_t seconds)
{
    const struct unit *unit = largest_unit(seconds, time_units);
    if (seconds == unit->factor) {
        cb_buf_append_str(out, unit->suffix);
    } else {
        format_scaled(out, seconds, time_units);
    }
}

void ctl_policy_format_value(struct cb_buf *out,
                             enum cb_policy_key key,
                             const struct cb_policy_value *v)
{
    enum cb_policy_syntax syntax = cb_policy_specs[key].syntax;
    if (v->n == 0) {
        cb_buf_append_str(out, off_word(syntax));
        return;
    }
    switch (syntax) {
    case CB_SYNTAX_COUNT:
        cb_buf_printf(out, "%" PRIu64, v->n);
        break;
    case CB_SYNTAX_YES_NO:
        cb_buf_append_str(out, cb_policy_value_is_errors(key, v) ? ERRORS : "no");
        break;
    case CB_SYNTAX_KEEP_UPDATE:
        cb_buf_append_str(out, "update");
        break;
    case CB_SYNTAX_TUBE:
        cb_buf_append(out, v->text.ptr, v->text.len);
        break;
    case CB_SYNTAX_TIME_RANGE:
        format_scaled(out, v->n, time_units);
        cb_buf_append_str(out, "..");
        format_scaled(out, v->second, time_units);
        break;
    case CB_SYNTAX_NO_YES:
        cb_buf_append_str(out, "yes");
        break;
    case CB_SYNTAX_UNIQUE:
    case CB_SYNTAX_PATH:
        cb_buf_append_str(out, v->text.len > 0 ? JSON_PREFIX : "body");
        ctl_policy_path_format(out, v->text);
        break;
    case CB_SYNTAX_TIME:
        format_scaled(out, v->n, time_units);
        break;
    case CB_SYNTAX_SIZE:
        format_scaled(out, v->n, size_units);
        break;
    case CB_SYNTAX_RATE:
        cb_buf_printf(out, "%" PRIu64 "/", v->n);
        format_period(out, v->second);
        break;
    }
}

/* ---- patterns and keys ---- */

bool ctl_policy_check_pattern(const char *text, struct cb_buf *error)
{
    if (cb_policy_pattern_is_valid(cb_span_str(text))) {
        return true;
    }
    quote(error, cb_span_str(text));
    return CB_FAIL(error, " is not a pattern; give a tube's name, or the start of names and a *");
}

bool ctl_policy_parse_key(struct cb_span name, enum cb_policy_key *out, struct cb_buf *error)
{
    char typed[CTL_TYPED_MAX];
    const char *meant = NULL;
    size_t limit = CTL_TYPOS_MAX + 1;
    (void)snprintf(typed, sizeof(typed), "%.*s", CTL_TEXT(name));
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        const char *known = cb_policy_specs[key].name;
        if (cb_span_eq(name, cb_span_str(known))) {
            *out = key;
            return true;
        }
        if (cb_typo_distance(typed, known) < limit) {
            meant = known;
            limit = cb_typo_distance(typed, known);
        }
    }
    cb_buf_append_str(error, "unknown key ");
    quote(error, name);
    if (meant != NULL) {
        return CB_FAIL(error, "; did you mean '%s'?", meant);
    }
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        cb_buf_printf(error, "%s %s", key == 0 ? "; the keys are" : ",", cb_policy_specs[key].name);
    }
    return false;
}

bool ctl_policy_parse_setting(char *text, struct cb_policy *p, struct cb_buf *error)
{
    enum cb_policy_key key;
    size_t len = strcspn(text, "=");
    if (text[len] == '\0') {
        quote(error, cb_span_str(text));
        return CB_FAIL(error, " is not KEY=VALUE");
    }
    if (!ctl_policy_parse_key(cb_span(text, len), &key, error)) {
        return false;
    }
    if (p->values[key].is_set) {
        return CB_FAIL(error, "%s is given twice", cb_policy_specs[key].name);
    }
    return parse_value(key, text + len + 1, &p->values[key], error);
}

void ctl_policy_format_settings(struct cb_buf *out, const struct cb_policy *p)
{
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        if (p->values[key].is_set) {
            cb_buf_printf(out, " %s=", cb_policy_specs[key].name);
            ctl_policy_format_value(out, key, &p->values[key]);
        }
    }
}

/* ---- files ---- */

/* Returns the first such quote after `open` that ends a word, or NULL. A path can have quotes of
 * its own. */
static char *closing_quote(char *open)
{
    char *at = *open == '\'' || *open == '"' ? strchr(open + 1, *open) : NULL;
    while (at != NULL && strcspn(at + 1, BLANKS) > 0) {
        at = strchr(at + 1, *open);
    }
    return at;
}

/* Returns NULL at the end of the line or at a comment. A word, or its value after =, may be in
 * quotes, as for a shell. */
static char *next_word(char **rest)
{
    char *word = *rest + strspn(*rest, BLANKS);
    if (word[0] == '\0' || word[0] == '#') {
        return NULL;
    }
    char *open = word + strcspn(word, "='\"" BLANKS);
    open = *open == '=' ? open + 1 : word;
    char *close = closing_quote(open);
    char *end = close != NULL ? close : word + strcspn(word, BLANKS);
    *rest = end + (*end != '\0');
    *end = '\0';
    if (close != NULL) {
        memmove(open, open + 1, (size_t)(end - open));
    }
    return word;
}

static bool parse_line(char *line, struct ctl_policy_draft *draft, struct cb_buf *error)
{
    const char *pattern = next_word(&line);
    if (pattern == NULL) {
        return true;
    }
    if (!ctl_policy_check_pattern(pattern, error)) {
        return false;
    }
    uint32_t n_before = draft->n;
    struct cb_policy *p = ctl_policy_draft_get(draft, cb_span_str(pattern));
    char *word = next_word(&line);
    if (draft->n == n_before || word == NULL) {
        return CB_FAIL(error, "'%s' has %s", pattern,
                       word == NULL ? "no KEY=VALUE" : "an earlier line; join the two");
    }
    if (draft->n > CB_POLICIES_MAX) {
        return CB_FAIL(error, "a cluster holds at most %d policies", CB_POLICIES_MAX);
    }
    while (word != NULL && ctl_policy_parse_setting(word, p, error)) {
        word = next_word(&line);
    }
    return word == NULL;
}

bool ctl_policy_parse_file(const char *name,
                           struct cb_span text,
                           struct cb_policies *out,
                           struct cb_buf *error)
{
    struct ctl_policy_draft draft = {0};
    struct cb_buf why = CB_BUF_NULL;
    char *copy = cb_calloc(text.len + 1, 1);
    if (text.len > 0) {
        memcpy(copy, text.ptr, text.len);
    }
    size_t at = ctl_text_bom_len(text);
    bool ok = true;
    for (size_t line = 1; ok && at < text.len; line++) {
        size_t end = at + strcspn(copy + at, "\r\n");
        size_t next = end + (strncmp(copy + end, "\r\n", 2) == 0 ? 2 : 1);
        if (end < text.len && copy[end] == '\0') {
            cb_buf_append_str(&why, "it has a NUL byte; save the file as UTF-8 text");
            ok = false;
        }
        copy[end] = '\0';
        ok = ok && parse_line(copy + at, &draft, &why);
        if (!ok) {
            cb_buf_printf(error, "%s:%zu: %.*s", name, line, CTL_TEXT(cb_buf_span(&why)));
        }
        at = next;
    }
    if (ok && !ctl_policy_draft_finish(&draft, out, &why)) {
        cb_buf_printf(error, "%s: %.*s", name, CTL_TEXT(cb_buf_span(&why)));
        if (out->culprit.len > 0) {
            cb_buf_printf(error, "; to end the chain, add the line: %.*s %s",
                          CTL_TEXT(out->culprit), ctl_policies_chain_end(out));
        }
        ok = false;
    }
    ctl_policy_draft_fini(&draft);
    cb_buf_fini(&why);
    cb_free(copy);
    return ok;
}

void ctl_policy_format_file(struct cb_buf *out, const struct cb_policies *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        cb_buf_append(out, set->all[i].pattern.ptr, set->all[i].pattern.len);
        ctl_policy_format_settings(out, &set->all[i]);
        cb_buf_append_str(out, "\n");
    }
}

const char *ctl_policy_throttle_name(uint32_t throttle)
{
    if (throttle == WIRE_THROTTLE_GROUP) {
        return "group";
    }
    return throttle < CB_THROTTLE_END ? cb_throttle_names[throttle] : "policy";
}
