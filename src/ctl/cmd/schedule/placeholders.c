#include "ctl/cmd/schedule/placeholders.h"

/* Takes `word` and the spaces before it off the text. Returns false if the word is not there. */
static bool take(struct cb_span *text, const char *word)
{
    size_t at = 0;
    size_t len = strlen(word);
    while (at < text->len && text->ptr[at] == ' ') {
        at++;
    }
    bool is_there = text->len - at >= len && memcmp(text->ptr + at, word, len) == 0;
    *text = is_there ? cb_span(text->ptr + at + len, text->len - at - len) : *text;
    return is_there;
}

/* Takes a placeholder off the text, and returns its plain form. Returns NULL if there is none. */
static const char *take_placeholder(struct cb_span *text)
{
    struct cb_span rest = *text;
    if (rest.ptr[0] != '{' || !take(&rest, "{{")) {
        return NULL;
    }
    const char *plain = take(&rest, "time") ? "{{time}}" : take(&rest, "uuid") ? "{{uuid}}" : NULL;
    if (plain == NULL || !take(&rest, "}}")) {
        return NULL;
    }
    *text = rest;
    return plain;
}

struct cb_span placeholders_normalize(char *body, size_t len)
{
    size_t to = 0;
    for (struct cb_span rest = cb_span(body, len); rest.len > 0;) {
        const char *plain = take_placeholder(&rest);
        if (plain == NULL) {
            body[to++] = (char)rest.ptr[0];
            rest = cb_span(rest.ptr + 1, rest.len - 1);
        }
        for (; plain != NULL && *plain != '\0'; plain++) {
            body[to++] = *plain;
        }
    }
    return cb_span(body, to);
}
