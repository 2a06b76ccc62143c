#include "ctl/cmd/schedule/schedule_text.h"

#include <strings.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_sort.h"
#include "common/base/cb_tube_name.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/schedule/placeholders.h"
#include "ctl/cmd/schedule/words.h"

#define DEFAULT_PRIORITY 1024
/* A crontab has no time limit, so the default TTR is generous: this many intervals. */
#define DEFAULT_TTR_INTERVALS 10
#define DEFAULT_TTR_MIN_S 60
#define DEFAULT_TTR_MAX_S CB_DAY_S

const struct cb_option schedule_flags[] = {
    {CLI_OPTION(schedule_options, cron, "cron", STRING, "EXPRESSION"),
     .help = "the five time fields of a crontab, or @daily and the like; the day L is the last of "
             "a month"},
    {CLI_OPTION(schedule_options, zone, "zone", STRING, "ZONE"), .def = "UTC",
     .help = "the time zone of --cron, such as Europe/Berlin"},
    {CLI_OPTION(schedule_options, every, "every", STRING, "TIME"),
     .help = "an interval instead of --cron, such as 30s, 15m or 2h"},
    {CLI_OPTION(schedule_options, tube, "tube", STRING, "TUBE"), .required = true,
     .help = "the tube that gets the jobs"},
    {CLI_OPTION(schedule_options, priority, "priority", NUMBER, "N"), .def = "1024",
     .max = UINT32_MAX, .help = "0 is the most urgent"},
    {CLI_OPTION(schedule_options, ttr, "ttr", STRING, "TIME"),
     .help = "time a worker has to finish a job (default: ten times the shortest interval, from "
             "60s to 24h)"},
    {CLI_OPTION(schedule_options, max_late, "max-late", STRING, "TIME"),
     .help = "count a run as missed if its job would be put later than this, as after an outage "
             "(default: no limit)"},
    {CLI_OPTION(schedule_options, overlap, "overlap", STRING, "allow|skip"), .def = "allow",
     .help = "skip leaves out a run while the previous job is unfinished"},
    {CLI_OPTION(schedule_options, is_paused, "paused", FLAG, NULL),
     .help = "put no jobs until 'schedule resume'"},
};

/* ---- arguments ---- */

/* Appends "invalid WHAT 'TEXT': " and the reason. Returns false. */
static bool invalid(const char *what, const char *text, struct cb_span reason, struct cb_buf *error)
{
    cb_buf_printf(error, "invalid %s '", what);
    ctl_text_escape(error, cb_span_str(text), CTL_TYPED_MAX);
    return CB_FAIL(error, "': %.*s", CTL_TEXT(reason));
}

bool schedule_text_check_name(const char *name, struct cb_buf *error)
{
    return cb_tube_name_is_valid(cb_span_str(name)) ||
           invalid("name", name, cb_span_str("use 1 to 200 letters, digits and -+/;.$_()"), error);
}

bool schedule_text_check_body(struct cb_span body, struct cb_buf *error)
{
    bool fits = cb_schedule_body_len(body) <= CB_SCHEDULE_BODY_MAX;
    if (!fits) {
        cb_buf_printf(error, "the body is too long: a scheduled job has at most %d bytes",
                      CB_SCHEDULE_BODY_MAX);
    }
    return fits;
}

static bool parse_cron(const char *text, struct cb_schedule *out, struct cb_buf *error)
{
    struct cb_cron cron;
    struct cb_buf why = CB_BUF_NULL;
    out->cron = cb_span_str(text);
    if (out->cron.len > CB_SCHEDULE_TEXT_MAX) {
        cb_buf_printf(&why, "it has more than %d characters", CB_SCHEDULE_TEXT_MAX);
    }
    bool ok = (cb_buf_len(&why) == 0 && cb_cron_parse(&cron, out->cron, &why)) ||
              invalid("--cron", text, cb_buf_span(&why), error);
    cb_buf_fini(&why);
    return ok;
}

static bool parse_zone(const char *name,
                       struct zone_files *zones,
                       struct cb_schedule *out,
                       struct cb_buf *error)
{
    if (strcasecmp(name, "UTC") == 0) {
        return true;
    }
    if (out->every_s != 0) {
        return invalid("--zone", name,
                       cb_span_str("--every has no zone; use --cron for a time of day"), error);
    }
    const struct zone *zone = zone_files_get(zones, cb_span_str(name));
    if (zone == NULL) {
        return invalid("--zone", name,
                       cb_span_str("this host's tzdata has no such zone; use a name like "
                                   "Europe/Berlin, with its capitals"),
                       error);
    }
    out->zone = cb_span_str(name);
    out->zone_rule = zone->rule;
    return true;
}

static bool parse_duration(const char *flag, const char *text, uint32_t *out, struct cb_buf *error)
{
    return ctl_text_read_seconds(text, out, error) &&
           (*out > 0 || invalid(flag, text, cb_span_str("the minimum is 1s"), error));
}

static uint32_t default_ttr(const struct cb_schedule *s, struct zone_files *zones)
{
    const struct calendar c = calendar_of(s, zones);
    return (uint32_t)cb_clamp(DEFAULT_TTR_INTERVALS * (uint64_t)calendar_shortest_interval_s(&c),
                              DEFAULT_TTR_MIN_S, DEFAULT_TTR_MAX_S);
}

bool schedule_text_parse(const char *name,
                         const struct schedule_options *o,
                         struct zone_files *zones,
                         struct ctl_schedule *row,
                         struct cb_buf *error)
{
    static const char *const overlaps[] = {"allow", "skip", NULL};
    struct cb_schedule *out = &row->definition;
    uint32_t overlap = 0;
    if ((o->cron == NULL) == (o->every == NULL)) {
        return CB_FAIL(error, "give either --cron or --every");
    }
    *out = (struct cb_schedule){.name = cb_span_str(name),
                                .tube = cb_span_str(o->tube),
                                .pri = (uint32_t)o->priority,
                                .is_paused = o->is_paused};
    bool ok = schedule_text_check_name(name, error) && ctl_text_check_tube(o->tube, error) &&
              (o->cron != NULL ? parse_cron(o->cron, out, error)
                               : parse_duration("--every", o->every, &out->every_s, error)) &&
              parse_zone(o->zone, zones, out, error) &&
              (o->ttr == NULL || parse_duration("--ttr", o->ttr, &out->ttr, error)) &&
              (o->max_late == NULL ||
               parse_duration("--max-late", o->max_late, &out->max_late_s, error)) &&
              ctl_text_read_word(o->overlap, overlaps, &overlap, error);
    out->skips_overlap = overlap != 0;
    row->has_default_ttr = o->ttr == NULL;
    if (ok && row->has_default_ttr) {
        out->ttr = default_ttr(out, zones);
    }
    return ok;
}

/* ---- files ---- */

static bool has_option(const struct words *w)
{
    for (int i = 0; i < w->n; i++) {
        if (w->word[i][0] == '-' && w->word[i][1] == '-') {
            return true;
        }
    }
    return false;
}

static bool parse_line(const struct words *w,
                       struct zone_files *zones,
                       struct ctl_schedule *out,
                       struct cb_buf *error)
{
    char program[] = "coolbeans schedule set";
    const struct cb_options spec = {.program = program,
                                    .operands = "NAME BODY",
                                    .options = schedule_flags,
                                    .count = sizeof(schedule_flags) / sizeof(schedule_flags[0])};
    struct schedule_options options = {0};
    char *argv[WORDS_MAX + 2] = {program};
    int first = 0;
    CB_ASSERT(w->n >= 0 && w->n <= WORDS_MAX);
    memcpy(argv + 1, w->word, (size_t)w->n * sizeof(argv[0]));
    /* A line of a crontab has no options, and lacks more than --tube. */
    if (has_option(w) &&
        cb_options_parse(&spec, w->n + 1, argv, &options, &first, error) != CB_OPTIONS_OK) {
        return false;
    }
    if (first == 0 || first != w->n - 1) {
        return CB_FAIL(error, "expected a name, options and a body, with quotes as in: "
                              "NAME --cron '0 2 * * *' --tube TUBE 'BODY'");
    }
    if (!schedule_text_parse(argv[first], &options, zones, out, error)) {
        return false;
    }
    for (int i = 0; i < w->n; i++) {
        if (w->word[i] == argv[first + 1]) {
            out->definition.body = placeholders_normalize(w->word[i], w->len[i]);
        }
    }
    return schedule_text_check_body(out->definition.body, error);
}

static bool add_line(struct words *w,
                     struct ctl_schedules *file,
                     struct zone_files *zones,
                     struct cb_buf *error)
{
    const char *mistake = words_read_line(w);
    if (mistake != NULL) {
        cb_buf_append_str(error, mistake);
        return false;
    }
    if (w->n > 0 && file->n == CB_SCHEDULES_MAX) {
        return CB_FAIL(error, "a cluster holds at most %d schedules", CB_SCHEDULES_MAX);
    }
    return w->n == 0 || parse_line(w, zones, &file->rows[file->n++], error);
}

static int compare_rows(const void *a, const void *b)
{
    return cb_schedule_compare_names(((const struct ctl_schedule *)a)->definition.name,
                                     ((const struct ctl_schedule *)b)->definition.name);
}

static bool sort_and_check(const char *path, struct ctl_schedules *file, struct cb_buf *error)
{
    struct cb_buf list = CB_BUF_NULL;
    cb_sort(file->rows, file->n, sizeof(*file->rows), compare_rows);
    for (uint32_t i = 0; i < file->n && cb_buf_len(error) == 0; i++) {
        cb_schedule_put(&list, &file->rows[i].definition);
        if (i > 0 && compare_rows(&file->rows[i - 1], &file->rows[i]) == 0) {
            cb_buf_printf(error, "%s: two lines have the name %.*s; rename one", path,
                          CTL_TEXT(file->rows[i].definition.name));
        } else if (cb_buf_len(&list) > CB_SCHEDULE_BYTES_MAX) {
            cb_buf_printf(error, "%s: a cluster holds at most %d MiB of schedules", path,
                          (int)(CB_SCHEDULE_BYTES_MAX / CB_MIB));
        }
    }
    cb_buf_fini(&list);
    return cb_buf_len(error) == 0;
}

bool schedule_text_parse_file(const char *path,
                              struct ctl_schedules *file,
                              struct zone_files *zones,
                              struct cb_buf *error)
{
    cb_buf_append(&file->bytes, "", 1);
    struct words w = {.rest = (char *)file->bytes.base};
    json_t *text = json_string(w.rest);
    bool ok = text != NULL && json_string_length(text) + 1 == cb_buf_len(&file->bytes);
    json_decref(text);
    if (!ok) {
        cb_buf_printf(error, "%s: save the file as UTF-8 text; write other bytes as $'\\xHH'",
                      path);
    }
    w.rest += ctl_text_bom_len(cb_span_str(w.rest));
    file->rows = cb_calloc(CB_SCHEDULES_MAX, sizeof(*file->rows));
    while (ok && *w.rest != '\0') {
        struct cb_buf why = CB_BUF_NULL;
        size_t line = w.line + 1;
        ok = add_line(&w, file, zones, &why);
        if (!ok) {
            cb_buf_printf(error, "%s:%zu: %.*s", path, line, CTL_TEXT(cb_buf_span(&why)));
        }
        cb_buf_fini(&why);
    }
    return ok && sort_and_check(path, file, error);
}

/* ---- output ---- */

static void append_option(struct cb_buf *out, const char *name, struct cb_span value)
{
    if (value.len > 0) {
        cb_buf_printf(out, " --%s ", name);
        words_append(out, value);
    }
}

static void append_seconds(struct cb_buf *out, const char *name, uint32_t seconds)
{
    if (seconds != 0) {
        cb_buf_printf(out, " --%s ", name);
        ctl_schedule_format_seconds(out, seconds);
    }
}

void schedule_text_append_line(struct cb_buf *out, const struct cb_schedule *s)
{
    words_append(out, s->name);
    append_seconds(out, "every", s->every_s);
    append_option(out, "cron", s->cron);
    append_option(out, "zone", s->zone);
    append_option(out, "tube", s->tube);
    if (s->pri != DEFAULT_PRIORITY) {
        cb_buf_printf(out, " --priority %u", s->pri);
    }
    append_seconds(out, "ttr", s->ttr);
    append_seconds(out, "max-late", s->max_late_s);
    cb_buf_printf(out, "%s%s%s ", s->skips_overlap ? " --overlap skip" : "",
                  s->is_paused ? " --paused" : "",
                  s->body.len > 0 && s->body.ptr[0] == '-' ? " --" : "");
    words_append(out, s->body);
    cb_buf_append_str(out, "\n");
}

void schedule_text_append_next(struct cb_buf *out, const json_t *object)
{
    const json_t *next = json_object_get(object, "next");
    cb_buf_append_str(
        out, json_array_size(next) > 0 ? "next:" : "next: none until 'coolbeans schedule resume'");
    for (size_t i = 0; i < json_array_size(next); i++) {
        cb_buf_printf(out, "%s %s", i > 0 ? "," : "", json_string_value(json_array_get(next, i)));
    }
    cb_buf_append_str(out, "\n");
}

void schedule_text_warn_of_zones(const struct ctl_schedule *rows,
                                 uint32_t n,
                                 struct zone_files *zones)
{
    for (uint32_t i = 0; i < n; i++) {
        if (ctl_schedule_has_zone_mismatch(&rows[i], zones)) {
            fprintf(stderr,
                    "warning: the leader planned the next run of %.*s with other data for %.*s "
                    "than this host has; install the same tzdata on all hosts\n",
                    CTL_TEXT(rows[i].definition.name), CTL_TEXT(rows[i].definition.zone));
            return;
        }
    }
}
