#include "ctl/dashboard/server/dashboard_kind.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/cb_hash.h"
#include "ctl/jobs/ctl_record.h"

static uint64_t hash_next(uint64_t hash, struct cb_span text)
{
    return cb_hash_seeded(text.ptr, text.len, cb_hash_u64(hash + 1));
}

/* Returns true for what looks like an id, a time or an address, but not for a name such as
 * S3Error. */
static bool varies(struct cb_span word)
{
    unsigned digits = 0;
    for (size_t i = 0; i < word.len; i++) {
        bool is_digit = isdigit(word.ptr[i]) != 0;
        digits += is_digit;
        if (word.ptr[i] == '@' || digits == 3 ||
            (is_digit && (i == 0 || !isalnum(word.ptr[i - 1])))) {
            return true;
        }
    }
    return false;
}

static bool is_word(struct cb_span word, const char *text)
{
    return word.len == strlen(text) && strncasecmp((const char *)word.ptr, text, word.len) == 0;
}

/* A status tells errors apart. "error" also precedes ids, so only HTTP's errors count there. */
static bool is_status(struct cb_span before, struct cb_span word)
{
    return is_word(before, "status") || is_word(before, "code") || is_word(before, "signal") ||
           is_word(before, "http") ||
           (is_word(before, "error") && word.len == 3 &&
            (word.ptr[0] == '4' || word.ptr[0] == '5'));
}

static bool is_in_word(struct cb_span line, size_t at)
{
    bool joins = at + 1 < line.len && isalnum(line.ptr[at + 1]) &&
                 (line.ptr[at] != '\0' && strchr("-._+@", line.ptr[at]) != NULL);
    return joins || (at < line.len && isalnum(line.ptr[at]));
}

static uint64_t hash_error(uint64_t hash, struct cb_span line)
{
    struct cb_span before = CB_SPAN_NULL;
    for (size_t start = 0, end = 0; start < line.len; start = ++end) {
        while (is_in_word(line, end)) {
            end++;
        }
        struct cb_span word = cb_span(line.ptr + start, end - start);
        hash = hash_next(
            hash, cb_span(word.ptr, varies(word) && !is_status(before, word) ? 0 : word.len));
        hash = end < line.len ? hash + line.ptr[end] : hash;
        bool is_version = is_word(before, "http") && word.ptr == before.ptr + strlen("HTTP/") &&
                          word.ptr[-1] == '/';
        before = word.len > 0 && !is_version ? word : before;
    }
    return hash;
}

void dashboard_kind_read(struct dashboard_kind *f,
                         const char *listed_tube,
                         const struct wire_job_row *job)
{
    f->type = ctl_body_type(job->body);
    f->line = ctl_record_error_line(ctl_failure_error(job, &f->stamped));
    struct cb_span tube = ctl_failure_owner(job, listed_tube);
    uint64_t of_type = hash_next(hash_next(0, tube), cb_span_str(f->type.name));
    uint64_t by_error =
        f->line.len > 0 ? hash_error(of_type, f->line) : cb_hash_u64(of_type + job->cause);
    f->by_error = by_error >> 12 | 1;
    f->by_group = hash_next(hash_next(1, tube), job->group) >> 12 | 1;
}
