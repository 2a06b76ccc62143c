#include "node/jobs/jobs_words.h"

#include "common/base/cb_group.h"
#include "common/wire/wire_jobs.h"

#define ESCAPE_LEN 6 /* of \u0041 */

/* JSON allows an escape for any character, although few encoders write one for a letter. */
static bool escapes_part_of(struct cb_span body, struct cb_span word)
{
    for (size_t i = 0; i + ESCAPE_LEN <= body.len; i++) {
        const uint8_t *at = memchr(body.ptr + i, '\\', body.len - ESCAPE_LEN + 1 - i);
        if (at == NULL) {
            break;
        }
        uint8_t plain[ESCAPE_LEN];
        if (memcmp(at, "\\u00", 4) == 0 && cb_json_unescape(cb_span(at, ESCAPE_LEN), plain) == 1 &&
            memchr(word.ptr, plain[0], word.len) != NULL) {
            return true;
        }
        i = (size_t)(at - body.ptr);
    }
    return false;
}

bool jobs_words_may_match(const char *words, struct cb_span body)
{
    for (unsigned n = 0; n < WIRE_WORDS_MAX && *words != '\0'; n++) {
        const struct cb_span word = cb_span(words, strcspn(words, " "));
        if (body.len == 0 || memmem(body.ptr, body.len, word.ptr, word.len) == NULL) {
            return escapes_part_of(body, word);
        }
        words += word.len + (words[word.len] == ' ');
    }
    return true;
}
