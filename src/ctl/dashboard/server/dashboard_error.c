#include "ctl/dashboard/server/dashboard_error.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_step.h"
#include "ctl/cli/ctl_text.h"

/* Here a line consists of fields, which spaces separate. A field has words and punctuation. */

static struct cb_span skip(struct cb_span text, size_t len)
{
    return len > 0 ? cb_span(text.ptr + len, text.len - len) : text;
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static size_t count_digits(struct cb_span text)
{
    size_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        n += isdigit(text.ptr[i]) != 0;
    }
    return n;
}

/* ---- fields and words ---- */

/* Returns the length of the space at the start. A terminal's color code counts as one, or its
 * digits would join the next word. */
static size_t space_len(struct cb_span text)
{
    if (!cb_span_starts_with(text, "\033[")) {
        return text.ptr[0] <= ' ';
    }
    size_t len = strlen("\033[");
    while (len < text.len && is_one_of(text.ptr[len], "0123456789;")) {
        len++;
    }
    return len + (len < text.len && isalpha(text.ptr[len]));
}

/* Returns an empty field at the end of the line. */
static struct cb_span take_field(struct cb_span *rest)
{
    while (rest->len > 0 && space_len(*rest) > 0) {
        *rest = skip(*rest, space_len(*rest));
    }
    struct cb_span field = cb_span(rest->ptr, 0);
    while (field.len < rest->len && rest->ptr[field.len] > ' ') {
        field.len++;
    }
    *rest = skip(*rest, field.len);
    return field;
}

/* Returns the length of the word at the start, which is 0 for punctuation. */
static size_t word_len(struct cb_span text)
{
    size_t len = 0;
    while (len < text.len &&
           (isalnum(text.ptr[len]) || (is_one_of(text.ptr[len], "-._+@") && len + 1 < text.len &&
                                       isalnum(text.ptr[len + 1])))) {
        len++;
    }
    return len;
}

/* Returns true if `name` is the word, or its last part as in exit_code and statusCode. */
static bool ends_in(struct cb_span word, const char *name)
{
    size_t len = strlen(name);
    if (word.len < len) {
        return false;
    }
    const uint8_t *part = word.ptr + word.len - len;
    return strncasecmp((const char *)part, name, len) == 0 &&
           (part == word.ptr || !isalpha(part[-1]) || isupper(part[0]));
}

/* ---- which words decide ---- */

/* Returns true if the word has a number from 400 to 599, which no letter or digit touches. */
static bool has_http_error(struct cb_span word)
{
    for (size_t i = 0; i + 3 <= word.len; i++) {
        if (is_one_of(word.ptr[i], "45") && count_digits(cb_span(word.ptr + i, 3)) == 3 &&
            (i == 0 || !isalnum(word.ptr[i - 1])) &&
            (i + 3 == word.len || !isalnum(word.ptr[i + 3]))) {
            return true;
        }
    }
    return false;
}

/* `before` is the preceding word of the line. Other digits in the field indicate a time, an address
 * or an id. */
static bool decides(struct cb_span before, struct cb_span word, size_t digits_in_field)
{
    if (memchr(word.ptr, '@', word.len) != NULL) {
        return false;
    }
    bool is_status = ends_in(before, "status") || ends_in(before, "code") ||
                     ends_in(before, "signal") || ends_in(before, "http") ||
                     ends_in(before, "errno");
    bool is_class = ends_in(word, "error") || ends_in(word, "exception");
    return count_digits(word) == 0 || is_status || is_class ||
           (has_http_error(word) && (digits_in_field == 3 || ends_in(before, "error")));
}

/* Returns the length of a name such as Aws\S3\Denied or ORA-00942 at the start of a line's first
 * field, or 0. A word in lower case needs a colon, because job17 is no name. */
static size_t name_len(struct cb_span field)
{
    size_t len = 0;
    while (len < field.len && (isalnum(field.ptr[len]) || is_one_of(field.ptr[len], "\\._-$:"))) {
        len++;
    }
    if (len == 0 || !isalpha(field.ptr[0]) || (len < field.len && field.ptr[len] != '(')) {
        return 0;
    }
    return isupper(field.ptr[0]) || field.ptr[len - 1] == ':' ? len : 0;
}

/* ---- lines ---- */

static uint64_t mix(uint64_t hash, uint64_t part)
{
    return cb_hash_u64(cb_hash_u64(hash + 1) + part);
}

/* Returns 0 for a blank line. The width of a space is ignored, because consoles pad their lines. */
static uint64_t hash_line(struct cb_span line)
{
    uint64_t hash = 0;
    struct cb_span before = CB_SPAN_NULL;
    for (struct cb_span field; (field = take_field(&line)).len > 0;) {
        size_t digits = count_digits(field);
        const uint8_t *name_end = field.ptr + (hash == 0 ? name_len(field) : 0);
        while (field.len > 0) {
            struct cb_span word = cb_span(field.ptr, word_len(field));
            if (word.len == 0) {
                hash = mix(hash, field.ptr[0]);
                field = skip(field, 1);
                continue;
            }
            bool is_kept = word.ptr < name_end || decides(before, word, digits);
            hash = mix(hash, cb_hash(word.ptr, is_kept ? word.len : 0));
            bool is_version = ends_in(before, "http") && word.ptr == before.ptr + before.len + 1 &&
                              word.ptr[-1] == '/';
            before = is_version ? before : word;
            field = skip(field, word.len);
        }
        hash = mix(hash, ' ');
    }
    return hash;
}

/* A run of similar lines, such as progress reports, counts as one. */
static uint64_t hash_lines(uint64_t hash, struct cb_span lines)
{
    for (uint64_t previous = 0; lines.len > 0;) {
        uint64_t line = hash_line(ctl_text_take_line(&lines));
        if (line != 0 && line != previous) {
            hash = mix(hash, line);
            previous = line;
        }
    }
    return hash;
}

/* ---- the texts of `coolbeans work` (work_error.c) ---- */

static bool is_ending_of_command(struct cb_span ending)
{
    static const char *const starts[] = {"exit status ", "signal ", "killed at --timeout"};
    for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++) {
        if (cb_span_starts_with(ending, starts[i])) {
            return count_digits(ending) == ending.len - strlen(starts[i]);
        }
    }
    return false;
}

/* A text that reaches the size limit, as those of 0.9.0 can, begins its output inside a line. That
 * line is left out, unless it is most of the output. */
static struct cb_span complete_lines(struct cb_span text)
{
    struct cb_span output = text;
    (void)ctl_text_take_line(&output);
    struct cb_span after_cut = output;
    (void)ctl_text_take_line(&after_cut);
    return text.len >= CB_HISTORY_TEXT_MAX && after_cut.len >= output.len / 2 ? after_cut : output;
}

uint64_t dashboard_error_hash(struct cb_span text, struct cb_span label)
{
    struct cb_span reason = label;
    struct cb_span ending = cb_span_cut(&reason, ':');
    if (label.ptr != text.ptr || !is_ending_of_command(ending)) {
        return hash_line(label);
    }
    /* The guessed reason may be cut short. It counts only if it is not among the lines. */
    reason = skip(reason, reason.len > 0);
    struct cb_span lines = complete_lines(text);
    bool is_repeated = reason.len == 0 || (lines.len > 0 && memmem(lines.ptr, lines.len, reason.ptr,
                                                                   reason.len) != NULL);
    uint64_t hash = hash_line(ending);
    return hash_lines(is_repeated ? hash : hash_lines(hash, reason), lines);
}
