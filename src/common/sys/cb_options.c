#include "common/sys/cb_options.h"

#include <ctype.h>
#include <getopt.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/base/cb_duration.h"
#include "common/base/cb_limits.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_typo.h"
#include "common/sys/cb_addr.h"
#include "common/sys/cb_log.h"

#define LONG_BASE 256   /* getopt values of options: LONG_BASE + index in the table */
#define MILLION 1000000 /* a fraction's precision; times any unit it fits in 64 bits */
#define HELP_WIDTH 80
#define HELP_COLUMN 30 /* where the help text begins */

static bool takes_argument(const struct cb_option *o)
{
    return o->kind != CB_OPTION_FLAG && o->kind != CB_OPTION_COUNT && o->kind != CB_OPTION_HELP &&
           o->kind != CB_OPTION_VERSION;
}

/* "-p, --port" or the one there is. */
static void put_names(const struct cb_option *o, struct cb_buf *out)
{
    if (o->short_name != 0) {
        cb_buf_printf(out, "-%c%s", o->short_name, o->long_name != NULL ? ", " : "");
    }
    if (o->long_name != NULL) {
        cb_buf_printf(out, "--%s", o->long_name);
    }
}

/* The name that an error message uses. */
static void put_name(const struct cb_option *o, struct cb_buf *out)
{
    if (o->long_name != NULL) {
        cb_buf_printf(out, "--%s", o->long_name);
    } else {
        cb_buf_printf(out, "-%c", o->short_name);
    }
}

/* --- values --- */

struct unit {
    const char *suffix;
    uint64_t factor;
};

static const struct unit number_units[] = {{"", 1}, {NULL, 0}};
static const struct unit size_units[] = {
    {"", 1},   {"K", CB_KIB}, {"M", CB_MIB}, {"G", 1024 * CB_MIB}, {"T", 1024 * 1024 * CB_MIB},
    {NULL, 0},
};
/* Only for printing a range. */
static const struct unit duration_units[] = {
    {"", CB_NS_PER_S},       {"ms", CB_NS_PER_MS},      {"s", CB_NS_PER_S},
    {"m", 60 * CB_NS_PER_S}, {"h", 3600 * CB_NS_PER_S}, {NULL, 0},
};

static const struct unit *units_of(enum cb_option_kind kind)
{
    if (kind == CB_OPTION_SIZE) {
        return size_units;
    }
    return kind == CB_OPTION_DURATION ? duration_units : number_units;
}

/* A size's unit has any case, and may end with "B" or "iB". */
static bool is_unit(const char *text, const struct unit *u, enum cb_option_kind kind)
{
    size_t len = strlen(u->suffix);
    if (kind != CB_OPTION_SIZE) {
        return strcmp(text, u->suffix) == 0;
    }
    return strncasecmp(text, u->suffix, len) == 0 &&
           (text[len] == '\0' || strcasecmp(text + len, "b") == 0 ||
            (len > 0 && (strcasecmp(text + len, "i") == 0 || strcasecmp(text + len, "ib") == 0)));
}

/* Parses digits, an optional fraction and a unit; returns false also on overflow. A fraction needs
 * a unit, because "1.000" may mean a thousand. */
static bool parse_scaled(const char *text, enum cb_option_kind kind, uint64_t *out)
{
    uint64_t whole = 0;
    uint64_t millionths = 0;
    const char *at = text;
    for (; isdigit((unsigned char)*at); at++) {
        if (ckd_mul(&whole, whole, 10) || ckd_add(&whole, whole, (uint64_t)(*at - '0'))) {
            return false;
        }
    }
    if (at == text) {
        return false;
    }
    bool has_fraction = at[0] == '.' && isdigit((unsigned char)at[1]);
    at += has_fraction;
    for (uint64_t weight = MILLION / 10; isdigit((unsigned char)*at); at++, weight /= 10) {
        millionths += weight * (uint64_t)(*at - '0');
    }
    at += at[0] == ' ' && at[1] != '\0';
    for (const struct unit *u = units_of(kind); u->suffix != NULL; u++) {
        if (is_unit(at, u, kind) && (!has_fraction || u->suffix[0] != '\0')) {
            return !ckd_mul(out, whole, u->factor) &&
                   !ckd_add(out, *out, millionths * u->factor / MILLION);
        }
    }
    return false;
}

/* The value in the largest unit that divides it, as it may be written on the command line. */
static void put_scaled(uint64_t v, const struct unit *units, struct cb_buf *out)
{
    const struct unit *best = NULL;
    for (const struct unit *u = units; u->suffix != NULL; u++) {
        if (v % u->factor == 0 && (best == NULL || (v != 0 && u->factor >= best->factor))) {
            best = u;
        }
    }
    if (best == NULL) {
        best = &units[1]; /* only durations: nanoseconds are shown as whole milliseconds */
    }
    cb_buf_printf(out, "%llu%s", (unsigned long long)(v / best->factor), best->suffix);
}

static bool is_in_range(const struct cb_option *o, uint64_t v)
{
    return v >= o->min && (o->max == 0 || v <= o->max);
}

/* Names only durations that the option accepts. */
static void put_duration_examples(const struct cb_option *o, struct cb_buf *error)
{
    static const uint64_t all[] = {500 * CB_NS_PER_MS, 30 * CB_NS_PER_S, 300 * CB_NS_PER_S,
                                   3600 * CB_NS_PER_S};
    const size_t count = sizeof(all) / sizeof(all[0]);
    const char *before = " (such as ";
    for (size_t i = 0; i < count; i++) {
        if (is_in_range(o, all[i])) {
            cb_buf_append_str(error, before);
            put_scaled(all[i], duration_units, error);
            cb_buf_append_str(error, i + 1 < count && is_in_range(o, all[i + 1]) ? "" : ")");
            before = i + 2 < count && is_in_range(o, all[i + 2]) ? ", " : " or ";
        }
    }
}

static void put_range_error(const struct cb_option *o, const char *text, struct cb_buf *error)
{
    const struct unit *units = units_of(o->kind);
    put_name(o, error);
    cb_buf_printf(error, " got '%s', but needs ", text);
    cb_buf_append_str(error, o->kind == CB_OPTION_DURATION ? "a time" : "a number");
    if (o->max != 0) {
        cb_buf_append_str(error, " from ");
        put_scaled(o->min, units, error);
        cb_buf_append_str(error, " to ");
        put_scaled(o->max, units, error);
    } else if (o->min != 0) {
        cb_buf_append_str(error, " of at least ");
        put_scaled(o->min, units, error);
    }
    if (o->kind == CB_OPTION_SIZE) {
        cb_buf_append_str(error, " (bytes, or such as 64k, 1.5g or 20GB; 1k is 1024)");
    } else if (o->kind == CB_OPTION_DURATION) {
        put_duration_examples(o, error);
    }
}

static bool set_number(const struct cb_option *o, const char *text, void *at, struct cb_buf *error)
{
    uint64_t v;
    bool ok = o->kind == CB_OPTION_DURATION ? cb_duration_parse_ns(cb_span_str(text), &v)
                                            : parse_scaled(text, o->kind, &v);
    if (!ok || !is_in_range(o, v)) {
        put_range_error(o, text, error);
        return false;
    }
    memcpy(at, &v, sizeof v);
    return true;
}

static bool set_address(const struct cb_option *o, const char *text, void *at, struct cb_buf *error)
{
    struct cb_addr addr;
    enum cb_addr_result r = cb_addr_parse(&addr, text);
    if (r != CB_ADDR_OK) {
        put_name(o, error);
        return CB_FAIL(error, " got '%s': %s", text, cb_addr_strerror(r));
    }
    memcpy(at, &text, sizeof text);
    return true;
}

static bool add_item(const struct cb_option *o, const char *text, void *at, struct cb_buf *error)
{
    struct cb_option_list *list = at;
    if (list->len == CB_OPTION_LIST_MAX) {
        put_name(o, error);
        return CB_FAIL(error, " is given more than %d times; give it fewer", CB_OPTION_LIST_MAX);
    }
    list->items[list->len++] = text;
    return true;
}

bool cb_option_set(const struct cb_option *o, const char *text, void *config, struct cb_buf *error)
{
    void *at = (char *)config + o->offset;
    switch (o->kind) {
    case CB_OPTION_FLAG:
        *(bool *)at = true;
        return true;
    case CB_OPTION_COUNT:
        *(uint64_t *)at += 1;
        return true;
    case CB_OPTION_STRING:
        memcpy(at, &text, sizeof text);
        return true;
    case CB_OPTION_LIST:
        return add_item(o, text, at, error);
    case CB_OPTION_NUMBER:
    case CB_OPTION_SIZE:
    case CB_OPTION_DURATION:
        return set_number(o, text, at, error);
    case CB_OPTION_ADDRESS:
        return set_address(o, text, at, error);
    case CB_OPTION_HELP:
    case CB_OPTION_VERSION:
        break;
    }
    CB_UNREACHABLE("cb_option_kind");
}

static void set_defaults(const struct cb_options *spec, void *config)
{
    for (size_t i = 0; i < spec->count; i++) {
        const struct cb_option *o = &spec->options[i];
        if (o->def != NULL) {
            struct cb_buf error = CB_BUF_NULL;
            bool ok = takes_argument(o) && cb_option_set(o, o->def, config, &error);
            CB_ASSERT(ok); /* the table's own fault */
            cb_buf_fini(&error);
        }
    }
}

/* --- parsing --- */

struct parser {
    const struct cb_options *spec;
    struct cb_buf shorts; /* getopt's short options, NUL-terminated */
    struct option *longs; /* getopt's long options */
    bool *given;          /* by index in the table */
};

static void parser_init(struct parser *p, const struct cb_options *spec, bool *given)
{
    p->spec = spec;
    cb_buf_init(&p->shorts);
    p->longs = cb_calloc(spec->count + 1, sizeof *p->longs);
    p->given = given;
    size_t longs = 0;
    /* ":": tell a missing argument from an unknown option. */
    cb_buf_append_str(&p->shorts, ":");
    for (size_t i = 0; i < spec->count; i++) {
        const struct cb_option *o = &spec->options[i];
        CB_ASSERT(o->short_name != 0 || o->long_name != NULL);
        if (o->short_name != 0) {
            cb_buf_printf(&p->shorts, "%c%s", o->short_name, takes_argument(o) ? ":" : "");
        }
        if (o->long_name != NULL) {
            p->longs[longs++] = (struct option){
                .name = o->long_name,
                .has_arg = takes_argument(o) ? required_argument : no_argument,
                .val = LONG_BASE + (int)i,
            };
        }
    }
    cb_buf_append(&p->shorts, "", 1);
}

static void parser_fini(struct parser *p)
{
    cb_buf_fini(&p->shorts);
    cb_free(p->longs);
}

/* NULL when `val` is no option of the table. */
static const struct cb_option *find(const struct parser *p, int val)
{
    if (val >= LONG_BASE) {
        return &p->spec->options[val - LONG_BASE];
    }
    for (size_t i = 0; i < p->spec->count; i++) {
        if (val != 0 && p->spec->options[i].short_name == (char)val) {
            return &p->spec->options[i];
        }
    }
    return NULL;
}

static void put_missing_argument(const struct cb_option *o, struct cb_buf *error)
{
    put_name(o, error);
    cb_buf_printf(error, " needs an argument: ");
    put_name(o, error);
    cb_buf_printf(error, " %s", o->arg != NULL ? o->arg : "VALUE");
}

/* Returns the documented option that `word` is a typo of, or NULL. */
static const char *suggest(const struct cb_options *spec, const char *word)
{
    char name[32];
    word += strspn(word, "-");
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
    const char *meant = NULL;
    size_t limit = strlen(name) > 3 ? 3 : 2;
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        if (o->long_name != NULL && o->help != NULL &&
            cb_typo_distance(name, o->long_name) < limit) {
            meant = o->long_name;
            limit = cb_typo_distance(name, meant);
        }
    }
    return meant;
}

static void put_unknown(const struct parser *p, const char *word, struct cb_buf *error)
{
    const struct cb_option *o = find(p, optopt);
    if (o != NULL) {
        put_name(o, error);
        cb_buf_append_str(error, " takes no argument; leave out what follows the '='");
    } else if (optopt != 0) {
        cb_buf_printf(error, "unknown option -%c; see %s --help", optopt, p->spec->program);
    } else if (suggest(p->spec, word) != NULL) {
        cb_buf_printf(error, "unknown or ambiguous option %s; did you mean --%s?", word,
                      suggest(p->spec, word));
    } else {
        cb_buf_printf(error, "unknown or ambiguous option %s; see %s --help", word,
                      p->spec->program);
    }
}

bool cb_options_check_required(const struct cb_options *spec,
                               const bool *given,
                               struct cb_buf *error)
{
    for (size_t i = 0; i < spec->count; i++) {
        const struct cb_option *o = &spec->options[i];
        if (o->required && !given[i]) {
            put_name(o, error);
            cb_buf_append_str(error, " is missing; give it as ");
            put_name(o, error);
            return CB_FAIL(error, " %s", o->arg != NULL ? o->arg : "");
        }
    }
    return true;
}

static void warn_of_another(const struct cb_option *o)
{
    struct cb_buf name = CB_BUF_NULL;
    put_name(o, &name);
    cb_log(CB_LOG_WARN, "options.twice", "option=%.*s effect=\"the last value is used\"",
           (int)cb_buf_len(&name), (const char *)cb_buf_span(&name).ptr);
    cb_buf_fini(&name);
}

static enum cb_options_result
parse_all(struct parser *p, int argc, char **argv, void *config, struct cb_buf *error)
{
    opterr = 0;
    optind = 0; /* GNU: forget an earlier scan altogether */
    for (;;) {
        int val =
            getopt_long(argc, argv, (const char *)cb_buf_span(&p->shorts).ptr, p->longs, NULL);
        if (val == -1) {
            return CB_OPTIONS_OK;
        }
        if (val == ':') {
            put_missing_argument(find(p, optopt), error);
            return CB_OPTIONS_ERROR;
        }
        const struct cb_option *o = val == '?' ? NULL : find(p, val);
        if (o == NULL) {
            put_unknown(p, argv[optind - 1], error);
            return CB_OPTIONS_ERROR;
        }
        if (o->kind == CB_OPTION_HELP || o->kind == CB_OPTION_VERSION) {
            return o->kind == CB_OPTION_HELP ? CB_OPTIONS_HELP : CB_OPTIONS_VERSION;
        }
        if (p->given[o - p->spec->options] && takes_argument(o) && o->kind != CB_OPTION_LIST) {
            if (o->is_single) {
                put_name(o, error);
                cb_buf_append_str(error, " takes one value; run the command once for each");
                return CB_OPTIONS_ERROR;
            }
            warn_of_another(o);
        }
        p->given[o - p->spec->options] = true;
        if (!cb_option_set(o, takes_argument(o) ? optarg : NULL, config, error)) {
            return CB_OPTIONS_ERROR;
        }
    }
}

enum cb_options_result cb_options_parse_flags(const struct cb_options *spec,
                                              int argc,
                                              char **argv,
                                              void *config,
                                              bool *given,
                                              struct cb_buf *error)
{
    struct parser p;
    parser_init(&p, spec, given);
    set_defaults(spec, config);
    enum cb_options_result r = parse_all(&p, argc, argv, config, error);
    if (r == CB_OPTIONS_OK && spec->operands == NULL && optind < argc) {
        cb_buf_printf(error, "unexpected '%s'; see %s --help", argv[optind], spec->program);
        r = CB_OPTIONS_ERROR;
    }
    parser_fini(&p);
    return r;
}

enum cb_options_result cb_options_parse(const struct cb_options *spec,
                                        int argc,
                                        char **argv,
                                        void *config,
                                        int *first_operand,
                                        struct cb_buf *error)
{
    bool *given = cb_calloc(spec->count + 1, sizeof *given);
    enum cb_options_result r = cb_options_parse_flags(spec, argc, argv, config, given, error);
    if (r == CB_OPTIONS_OK && !cb_options_check_required(spec, given, error)) {
        r = CB_OPTIONS_ERROR;
    }
    if (first_operand != NULL) {
        *first_operand = optind;
    }
    cb_free(given);
    return r;
}

/* --- help --- */

void cb_options_wrap(const char *text, size_t indent, struct cb_buf *out)
{
    while (*text != '\0') {
        size_t len = strcspn(text, "\n");
        if (text[0] != ' ' && indent + len > HELP_WIDTH) {
            const char *blank = memrchr(text, ' ', HELP_WIDTH - indent + 1);
            len = blank != NULL ? (size_t)(blank - text) : strcspn(text, " \n");
        }
        cb_buf_append(out, text, len);
        text += len + (text[len] != '\0');
        cb_buf_printf(out, "\n%*s", *text != '\0' ? (int)indent : 0, "");
    }
}

static void put_help_row(const struct cb_option *o, struct cb_buf *out)
{
    size_t begin = cb_buf_len(out);
    cb_buf_append_str(out, o->short_name == 0 ? "      " : "  ");
    put_names(o, out);
    if (takes_argument(o)) {
        cb_buf_printf(out, " %s", o->arg != NULL ? o->arg : "VALUE");
    }
    size_t width = cb_buf_len(out) - begin;
    if (width + 2 > HELP_COLUMN) {
        cb_buf_append_str(out, "\n");
        width = 0;
    }
    struct cb_buf text = CB_BUF_NULL;
    cb_buf_append_str(&text, o->help);
    if (o->def != NULL) {
        cb_buf_printf(&text, " (default: %s)", o->def);
    } else if (o->required) {
        cb_buf_append_str(&text, " (required)");
    }
    cb_buf_append_str(&text, o->reloads ? " (reloadable)" : "");
    cb_buf_append(&text, "", 1);
    cb_buf_printf(out, "%*s", (int)(HELP_COLUMN - width), "");
    cb_options_wrap((const char *)cb_buf_span(&text).ptr, HELP_COLUMN, out);
    cb_buf_fini(&text);
}

void cb_options_help(const struct cb_options *spec, struct cb_buf *out)
{
    cb_buf_printf(out, "usage: %s [OPTION...]%s%s\n", spec->program,
                  spec->operands != NULL ? " " : "", spec->operands != NULL ? spec->operands : "");
    if (spec->summary != NULL) {
        cb_options_wrap(spec->summary, 0, out);
    }
    cb_buf_append_str(out, "\n");
    for (size_t i = 0; i < spec->count; i++) {
        if (spec->options[i].help != NULL) {
            put_help_row(&spec->options[i], out);
        }
    }
}
