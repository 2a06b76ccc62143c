#include "ctl/cmd/schedule/words.h"

#include <ctype.h>
#include <stdlib.h>

#include "ctl/cli/ctl_text.h"

#define WORD_ENDS " \t\r\n"
#define OCTAL "01234567"
#define LOST_QUOTE                                                                                 \
    "a shell would drop a quote or a backslash within an argument; put all of it in single "       \
    "quotes, and write an apostrophe as '\\''"
#define SHELL_SYNTAX                                                                               \
    "variables, commands and redirections are not supported; to keep any of $`<>|&; as text, put " \
    "the argument in single quotes"

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static size_t line_end_len(const char *p)
{
    return strncmp(p, "\r\n", 2) == 0 ? 2 : is_one_of(*p, "\r\n");
}

/* Skips a backslash at the end of a line. Returns false if there is none. */
static bool skip_continuation(struct words *w)
{
    size_t len = w->rest[0] == '\\' ? line_end_len(w->rest + 1) : 0;
    w->rest += len > 0 ? 1 + len : 0;
    w->line += len > 0;
    return len > 0;
}

/* Skips blanks, continued lines and a comment. */
static void skip_space(struct words *w)
{
    do {
        w->rest += strspn(w->rest, " \t");
    } while (skip_continuation(w));
    w->rest += *w->rest == '#' ? strcspn(w->rest, "\r\n") : 0;
}

/* Decodes what follows a backslash in $'...'. Returns its length, or 0 if it is invalid. */
static size_t read_escape(const char *p, char *out)
{
    static const char letters[] = "abeEfnrtv\\'\"";
    if (is_one_of(*p, letters)) {
        *out = "\a\b\033\033\f\n\r\t\v\\'\""[strchr(letters, *p) - letters];
        return 1;
    }
    if (*p == 'x' && isxdigit((uint8_t)p[1]) && isxdigit((uint8_t)p[2])) {
        *out = (char)strtol((char[]){p[1], p[2], '\0'}, NULL, 16);
        return 3;
    }
    if (is_one_of(*p, "0123") && is_one_of(p[1], OCTAL) && is_one_of(p[2], OCTAL)) {
        *out = (char)strtol((char[]){p[0], p[1], p[2], '\0'}, NULL, 8);
        return 3;
    }
    return 0;
}

static const char *read_quoted(struct words *w, char **to)
{
    bool has_escapes = *w->rest == '$';
    char quote = w->rest[has_escapes];
    for (w->rest += has_escapes + 1; *w->rest != quote;) {
        if (quote == '"' && skip_continuation(w)) {
            continue;
        }
        char c = *w->rest;
        if (c == '\0') {
            return "a quote is not closed";
        }
        /* It may belong to the body, or come from an editor. */
        if (c == '\r') {
            return "a quote is not closed before a carriage return; save the file with Unix line "
                   "ends, or use $'\\r' and $'\\n'";
        }
        w->rest++;
        w->line += c == '\n';
        if (c == '\\' && has_escapes) {
            size_t len = read_escape(w->rest, &c);
            if (len == 0) {
                return "$'...' has an unknown escape; use \\n, \\r, \\t, \\\\, \\' or \\xHH";
            }
            w->rest += len;
        } else if (c == '\\' && quote == '"' && is_one_of(*w->rest, "\\\"$`")) {
            c = *w->rest++;
        } else if (quote == '"' && is_one_of(c, "$`")) {
            return SHELL_SYNTAX;
        }
        *(*to)++ = c;
    }
    return *++w->rest == quote ? LOST_QUOTE : NULL;
}

/* Copies one character outside quotes, or the one after a backslash. */
static const char *read_unquoted(struct words *w, char **to)
{
    if (strncmp(w->rest, "\u00a0", strlen("\u00a0")) == 0) {
        return "it has a no-break space; use a plain one";
    }
    if (is_one_of(*w->rest, "$`<>|&;")) {
        return SHELL_SYNTAX;
    }
    if (w->rest[0] == '\\' && (w->rest[1] == '\0' || isalnum((uint8_t)w->rest[1]))) {
        return LOST_QUOTE;
    }
    w->rest += *w->rest == '\\';
    *(*to)++ = *w->rest++;
    return NULL;
}

static const char *read_word(struct words *w)
{
    char *start = w->rest;
    char *to = start;
    const char *mistake = NULL;
    if (strncmp(start, "‘", strlen("‘")) == 0 || strncmp(start, "“", strlen("“")) == 0) {
        return "it has a typographic quote; use ' instead";
    }
    bool follows_text = false;
    while (mistake == NULL && *w->rest != '\0' && !is_one_of(*w->rest, WORD_ENDS)) {
        if (is_one_of(*w->rest, "'\"") || strncmp(w->rest, "$'", 2) == 0) {
            mistake = follows_text ? LOST_QUOTE : read_quoted(w, &to);
        } else if (!skip_continuation(w)) {
            follows_text = !is_one_of(*w->rest, "=\\");
            mistake = read_unquoted(w, &to);
        }
    }
    w->word[w->n] = start;
    w->len[w->n++] = (size_t)(to - start);
    return mistake;
}

const char *words_read_line(struct words *w)
{
    w->n = 0;
    for (skip_space(w); *w->rest != '\0' && line_end_len(w->rest) == 0; skip_space(w)) {
        const char *mistake = w->n < WORDS_MAX ? read_word(w) : "it has too many arguments";
        if (mistake != NULL) {
            return mistake;
        }
    }
    w->rest += line_end_len(w->rest);
    w->line++;
    for (int i = 0; i < w->n; i++) {
        w->word[i][w->len[i]] = '\0';
    }
    return NULL;
}

void words_append(struct cb_buf *out, struct cb_span word)
{
    struct cb_buf escaped = CB_BUF_NULL;
    bool is_plain = word.len > 0;
    bool has_quote = false;
    size_t backslashes = 0;
    for (size_t i = 0; i < word.len; i++) {
        is_plain &= isalnum(word.ptr[i]) || is_one_of((char)word.ptr[i], "-+/._@:");
        has_quote |= word.ptr[i] == '\'';
        backslashes += word.ptr[i] == '\\';
    }
    ctl_text_escape(&escaped, word, SIZE_MAX);
    if (!has_quote && cb_buf_len(&escaped) == word.len + backslashes) {
        cb_buf_printf(out, is_plain ? "%.*s" : "'%.*s'", CTL_TEXT(word));
    } else {
        cb_buf_append_str(out, "$'");
        for (size_t i = 0; i < cb_buf_len(&escaped); i++) {
            cb_buf_append(out, "\\", escaped.base[i] == '\'');
            cb_buf_append(out, &escaped.base[i], 1);
        }
        cb_buf_append_str(out, "'");
    }
    cb_buf_fini(&escaped);
}
