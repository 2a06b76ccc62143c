#include "common/sys/cb_config.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_typo.h"
#include "common/sys/cb_config_text.h"
#include "common/sys/cb_log.h"

#define KEY_MAX 64 /* so much of an unknown key is compared and shown */

/* ---- keys ---- */

static bool is_key(const struct cb_option *o)
{
    return o->long_name != NULL && !o->flag_only && o->kind != CB_OPTION_HELP &&
           o->kind != CB_OPTION_VERSION;
}

static const struct cb_option *nearest(const struct cb_options *spec, const char *key)
{
    const struct cb_option *best = NULL;
    size_t least = SIZE_MAX;
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        size_t d = is_key(o) ? cb_typo_distance(key, o->long_name) : SIZE_MAX;
        best = d < least ? o : best;
        least = cb_min(d, least);
    }
    CB_ASSERT(best != NULL);
    return best;
}

/* ---- values ---- */

static bool
set_switch(const struct cb_option *o, const char *value, void *values, struct cb_buf *error)
{
    static const char *const words[][2] = {
        {"yes", "no"}, {"true", "false"}, {"on", "off"}, {"1", "0"}};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (value == NULL || strcasecmp(value, words[i][0]) == 0) {
            return cb_option_set(o, NULL, values, error);
        }
        if (strcasecmp(value, words[i][1]) == 0) {
            return true;
        }
    }
    return CB_FAIL(error, "%s got '%s', but needs yes or no", o->long_name, value);
}

/* In a file people write "a, b" for the "a,b" of a command line. */
static void close_up_commas(char *value)
{
    char *to = value;
    for (const char *from = value; *from != '\0'; from++) {
        bool is_at_comma = (to > value && to[-1] == ',') || from[strspn(from, " \t")] == ',';
        if (!isblank((unsigned char)*from) || !is_at_comma) {
            *to++ = *from;
        }
    }
    *to = '\0';
}

static bool set_value(const struct cb_option *o, char *value, void *values, struct cb_buf *error)
{
    if (o->kind == CB_OPTION_FLAG || o->kind == CB_OPTION_COUNT) {
        return set_switch(o, value, values, error);
    }
    if (value == NULL || value[0] == '\0') {
        return CB_FAIL(error, "%s has no value; write '%s = %s', or remove the line", o->long_name,
                       o->long_name, o->arg);
    }
    if (o->kind == CB_OPTION_LIST) {
        close_up_commas(value);
    }
    return cb_option_set(o, value, values, error);
}

/* ---- the environment ---- */

#define VARIABLE_MAX ((size_t)2 * KEY_MAX)
#define LETTERS_PER_TYPO 4

static void name_variable(char name[static VARIABLE_MAX], const char *prefix, const char *key)
{
    (void)snprintf(name, VARIABLE_MAX, "%s%s", prefix, key);
    for (char *c = name; *c != '\0'; c++) {
        *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
    }
}

/* Other programs and Kubernetes use the prefix too, so only a close match is worth a warning. */
static void
warn_if_misspelt(const struct cb_options *spec, const char *prefix, const char *assignment)
{
    const char *rest = assignment + strlen(prefix);
    char key[KEY_MAX];
    (void)snprintf(key, sizeof key, "%.*s", (int)strcspn(rest, "="), rest);
    for (char *c = key; *c != '\0'; c++) {
        *c = (char)(isalnum((unsigned char)*c) ? *c : '-');
    }
    const char *meant = nearest(spec, key)->long_name;
    size_t typos = cb_typo_distance(key, meant);
    if (typos > 0 && typos * LETTERS_PER_TYPO <= strlen(meant)) {
        char typed_name[VARIABLE_MAX];
        char meant_name[VARIABLE_MAX];
        name_variable(typed_name, prefix, key);
        name_variable(meant_name, prefix, meant);
        cb_log(CB_LOG_WARN, "config.unknown_variable", "name=%s nearest=%s", typed_name,
               meant_name);
    }
}

static bool
take_variable(const struct cb_option *o, const char *prefix, void *values, struct cb_buf *error)
{
    char name[VARIABLE_MAX];
    name_variable(name, prefix, o->long_name);
    const char *value = getenv(name);
    /* For a Service called NAME, Kubernetes sets NAME_PORT=tcp://ADDRESS in every pod. */
    if (value == NULL || value[0] == '\0' || strncmp(value, "tcp://", strlen("tcp://")) == 0) {
        return true;
    }
    bool is_switch = o->kind == CB_OPTION_FLAG || o->kind == CB_OPTION_COUNT;
    bool ok =
        is_switch ? set_switch(o, value, values, error) : cb_option_set(o, value, values, error);
    if (!ok) {
        cb_buf_printf(error, " (from the environment variable %s)", name);
    }
    return ok;
}

bool cb_config_take_environment(const struct cb_options *spec,
                                const char *prefix,
                                const bool *given,
                                void *values,
                                struct cb_buf *error)
{
    for (char **assignment = environ; *assignment != NULL; assignment++) {
        if (strncmp(*assignment, prefix, strlen(prefix)) == 0) {
            warn_if_misspelt(spec, prefix, *assignment);
        }
    }
    for (size_t i = 0; i < spec->count; i++) {
        const struct cb_option *o = &spec->options[i];
        if (is_key(o) && !given[i] && !take_variable(o, prefix, values, error)) {
            return false;
        }
    }
    return true;
}

/* ---- the file ---- */

struct reader {
    const struct cb_options *spec;
    void *values;
    /* By index in the table. */
    bool *given;     /* on the command line */
    unsigned *lines; /* where the file has it; 0: nowhere */
};

static bool take_setting(struct reader *r, const struct cb_config_text *t, struct cb_buf *error)
{
    if (t->error != NULL) {
        cb_buf_append_str(error, t->error);
        return false;
    }
    const struct cb_option *o = nearest(r->spec, t->key);
    size_t i = (size_t)(o - r->spec->options);
    if (strcmp(o->long_name, t->key) != 0) {
        return CB_FAIL(error, "unknown key '%.*s'; the nearest known key is '%s'", KEY_MAX, t->key,
                       o->long_name);
    }
    if (r->lines[i] != 0 && o->kind != CB_OPTION_LIST) {
        return CB_FAIL(error, "%s is set in line %u already; remove one of the two", t->key,
                       r->lines[i]);
    }
    r->lines[i] = t->line;
    if (r->given[i]) {
        cb_log(CB_LOG_INFO, "config.overridden", "key=%s effect=\"the flag overrides the file\"",
               t->key);
        return true;
    }
    return set_value(o, t->value, r->values, error);
}

static bool take_settings(struct reader *r, struct cb_config *c, struct cb_buf *error)
{
    struct cb_config_text t;
    struct cb_buf why = CB_BUF_NULL;
    bool ok = true;
    cb_config_text_init(&t, c->text);
    while (ok && cb_config_text_next(&t)) {
        ok = take_setting(r, &t, &why);
    }
    if (!ok) {
        cb_buf_printf(error, "%s:%u: ", c->path, t.line);
        cb_buf_append(error, cb_buf_span(&why).ptr, cb_buf_len(&why));
    }
    cb_buf_fini(&why);
    return ok;
}

static void choose_path(struct cb_config *c, const char *file)
{
    const char *dir = getenv("CONFIGURATION_DIRECTORY");
    if (dir == NULL && c->only_check) {
        dir = CB_CONFIG_DIR;
    }
    if (c->path_given != NULL) {
        (void)snprintf(c->path, sizeof c->path, "%s", c->path_given);
    } else if (dir != NULL) { /* systemd separates several by colons */
        (void)snprintf(c->path, sizeof c->path, "%.*s/%s", (int)strcspn(dir, ":"), dir, file);
    }
}

static bool is_text(const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        if (iscntrl((unsigned char)text[i]) && memchr("\t\r\n", text[i], 3) == NULL) {
            return false;
        }
    }
    return true;
}

/* Only a file that was asked for by name has to exist. */
static bool load(struct cb_config *c, struct cb_buf *error)
{
    FILE *f = fopen(c->path, "re");
    if (f == NULL && errno == ENOENT && c->path_given == NULL) {
        c->path[0] = '\0';
        return true;
    }
    bool ok = false;
    size_t len = f != NULL ? fread(c->text, 1, sizeof c->text, f) : 0;
    if (f == NULL || ferror(f)) {
        cb_buf_printf(error, "cannot read the configuration %s: %s", c->path, strerror(errno));
    } else if (len > CB_CONFIG_SIZE_MAX) {
        cb_buf_printf(error, "%s is larger than the limit of %d bytes for a configuration file",
                      c->path, CB_CONFIG_SIZE_MAX);
    } else if (!is_text(c->text, len)) {
        cb_buf_printf(error, "%s is UTF-16 or has control characters; save it as UTF-8 text",
                      c->path);
    } else {
        ok = true;
    }
    if (f != NULL) {
        (void)fclose(f); /* it was only read */
    }
    return ok;
}

static bool check_log_level(const struct cb_config *c, struct cb_buf *error)
{
    enum cb_log_level level;
    if (!cb_log_level_parse(c->log_level, &level)) {
        return CB_FAIL(error, "--log-level got '%s', but needs error, warn, info or debug",
                       c->log_level);
    }
    return true;
}

static bool take_file(struct reader *r, struct cb_config *c, struct cb_buf *error)
{
    if (!load(c, error) || !take_settings(r, c, error)) {
        return false;
    }
    for (size_t i = 0; i < r->spec->count; i++) {
        r->given[i] = r->given[i] || r->lines[i] != 0;
    }
    if (!cb_options_check_required(r->spec, r->given, error) || !check_log_level(c, error)) {
        cb_config_blame(c, error);
        return false;
    }
    return true;
}

enum cb_options_result cb_config_parse(struct cb_config *c,
                                       const struct cb_options *spec,
                                       const char *file,
                                       int argc,
                                       char **argv,
                                       struct cb_buf *text)
{
    struct reader r = {.spec = spec, .values = c};
    r.given = cb_calloc(spec->count, sizeof *r.given);
    r.lines = cb_calloc(spec->count, sizeof *r.lines);
    c->argc = argc;
    c->argv = argv;
    c->spec = spec;
    enum cb_options_result result = cb_options_parse_flags(spec, argc, argv, c, r.given, text);
    if (result == CB_OPTIONS_HELP) {
        cb_options_help(spec, text);
    } else if (result == CB_OPTIONS_OK) {
        choose_path(c, file);
        result = take_file(&r, c, text) ? CB_OPTIONS_OK : CB_OPTIONS_ERROR;
    }
    cb_free(r.given);
    cb_free(r.lines);
    return result;
}

bool cb_config_http(const char *text,
                    struct cb_addr *out,
                    char formatted[static CB_ADDRESS_MAX],
                    struct cb_buf *error)
{
    (void)snprintf(formatted, CB_ADDRESS_MAX, "%s%s", text[0] == ':' ? "[::]" : "", text);
    if (cb_addr_parse(out, formatted) != CB_ADDR_OK || out->port == 0 ||
        (out->kind != CB_ADDR_IPV4 && out->kind != CB_ADDR_IPV6)) {
        return CB_FAIL(
            error, "--http: '%s' is not ADDR:PORT with an IP address, or :PORT for all addresses",
            text);
    }
    return true;
}

void cb_config_blame(const struct cb_config *c, struct cb_buf *error)
{
    if (c->path[0] != '\0') {
        cb_buf_printf(error, " (with the options of %s)", c->path);
    }
}

void cb_config_approve(const struct cb_config *c, const char *program)
{
    printf("%s: %s is valid\n", program, c->path[0] != '\0' ? c->path : "the command line");
}

void cb_config_set_log_level(const struct cb_config *c, bool verbose)
{
    enum cb_log_level level;
    CB_ASSERT(cb_log_level_parse(c->log_level, &level));
    cb_log_set_level(verbose ? CB_LOG_DEBUG : level);
}

/* ---- reloading ---- */

static bool is_string(const struct cb_option *o)
{
    return o->kind == CB_OPTION_STRING || o->kind == CB_OPTION_ADDRESS;
}

static size_t size_of(const struct cb_option *o)
{
    if (is_string(o)) {
        return sizeof(const char *);
    }
    if (o->kind == CB_OPTION_LIST) {
        return sizeof(struct cb_option_list);
    }
    return o->kind == CB_OPTION_FLAG ? sizeof(bool) : sizeof(uint64_t);
}

static bool same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool same_list(const struct cb_option_list *a, const struct cb_option_list *b)
{
    bool same = a->len == b->len;
    for (size_t i = 0; same && i < a->len; i++) {
        same = same_text(a->items[i], b->items[i]);
    }
    return same;
}

static bool same_value(const struct cb_option *o, const void *a, const void *b)
{
    if (is_string(o)) {
        return same_text(*(const char *const *)a, *(const char *const *)b);
    }
    return o->kind == CB_OPTION_LIST ? same_list(a, b) : memcmp(a, b, size_of(o)) == 0;
}

bool cb_config_differs(const struct cb_option *o,
                       const struct cb_config *a,
                       const struct cb_config *b)
{
    return is_key(o) && !same_value(o, (const char *)a + o->offset, (const char *)b + o->offset);
}

/* A string of the file moves with the text. Others are defaults or arguments, and stay. */
static void move_string(const char **string, struct cb_config *to, const struct cb_config *from)
{
    uintptr_t place = (uintptr_t)*string - (uintptr_t)from->text;
    *string = place < sizeof from->text ? to->reloaded_text + place : *string;
}

static void
copy_value(const struct cb_option *o, struct cb_config *to, const struct cb_config *from)
{
    void *value = (char *)to + o->offset;
    memcpy(value, (const char *)from + o->offset, size_of(o));
    if (is_string(o)) {
        move_string(value, to, from);
    } else if (o->kind == CB_OPTION_LIST) {
        struct cb_option_list *list = value;
        for (size_t i = 0; i < list->len; i++) {
            move_string(&list->items[i], to, from);
        }
    }
}

void cb_config_take_up(const struct cb_options *spec,
                       struct cb_config *running,
                       const struct cb_config *fresh)
{
    struct cb_buf changed = CB_BUF_NULL;
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        bool differs = cb_config_differs(o, running, fresh);
        if (differs && o->reloads) {
            cb_buf_printf(&changed, "%s%s", cb_buf_len(&changed) > 0 ? "," : "", o->long_name);
        } else if (differs) {
            cb_log(CB_LOG_WARN, "config.needs_restart", "key=%s", o->long_name);
        }
        if (o->reloads) { /* an unchanged string may have moved in the file */
            copy_value(o, running, fresh);
        }
    }
    memcpy(running->reloaded_text, fresh->text, sizeof fresh->text);
    cb_buf_append(&changed, "", 1);
    cb_log(CB_LOG_INFO, "config.reloaded", "changed=\"%s\"",
           (const char *)cb_buf_span(&changed).ptr);
    cb_buf_fini(&changed);
}

void cb_config_refuse(const struct cb_buf *error)
{
    cb_log(CB_LOG_ERROR, "config.refused",
           "err=\"%.*s\" effect=\"the previous settings stay in use\"", (int)cb_buf_len(error),
           (const char *)cb_buf_span(error).ptr);
}
