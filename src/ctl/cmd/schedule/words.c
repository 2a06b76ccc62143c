#include "ctl/cmd/schedule/words.h"

#include <ctype.h>
#include <stdlib.h>

#include "ctl/cli/ctl_text.h"

#define WORD_ENDS " \t\r\n"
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

/* Skips blanks, a backslash at the end of a line, and a comment. */
static void skip_space(struct words *w)
{
    w->rest += strspn(w->rest, " \t");
    while (w->rest[0] == '\\' && line_end_len(w->rest + 1) > 0) {
        w->rest += 1 + line_end_len(w->rest + 1);
        w->rest += strspn(w->rest, " \t");
        w->line++;
    }
    w->rest += *w->rest == '#' ? strcspn(w->rest, "\r\n") : 0;
}

/* Decodes what follows a backslash in $'...'. Returns its length, or 0 if it is invalid. */
static size_t read_escape(const char *p, char *out)
{
    static const char letters[] = "nrt\\'\"";
    if (is_one_of(*p, letters)) {
        *out = "\n\r\t\\'\""[strchr(letters, *p) - letters];
        return 1;
    }
    if (*p == 'x' && isxdigit((uint8_t)p[1]) && isxdigit((uint8_t)p[2])) {
        *out = (char)strtol((char[]){p[1], p[2], '\0'}, NULL, 16);
        return 3;
    }
    return 0;
}

static const char *read_quoted(struct words *w, char **to)
{
    bool has_escapes = *w->rest == '$';
    char quote = w->rest[has_escapes];
    for (w->rest += has_escapes + 1; *w->rest != quote; (*to)++) {
        char c = *w->rest++;
        if (c == '\0' || is_one_of(c, "\r\n")) {
            return "a quote is not closed; write a line end within a body as $'\\n'";
        }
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
        **to = c;
    }
    w->rest++;
    return NULL;
}

static const char *read_word(struct words *w)
{
    char *start = w->rest;
    char *to = start + strcspn(start, WORD_ENDS "'\"\\");
    bool is_quoted = is_one_of(*to, "'\"");
    to -= to > start && strncmp(to - 1, "$'", 2) == 0;
    w->rest = to;
    if (strncmp(start, "‘", strlen("‘")) == 0 || strncmp(start, "“", strlen("“")) == 0) {
        return "it has a typographic quote; use ' instead";
    }
    if (memmem(start, (size_t)(to - start), "\u00a0", strlen("\u00a0")) != NULL) {
        return "it has a no-break space; use a plain one";
    }
    if (start + strcspn(start, WORD_ENDS "$`<>|&;") < to) {
        return SHELL_SYNTAX;
    }
    bool may_be_quoted = to == start || (start[0] == '-' && to[-1] == '=');
    const char *mistake = is_quoted && may_be_quoted ? read_quoted(w, &to) : NULL;
    if (mistake == NULL && strcspn(w->rest, WORD_ENDS) > 0) {
        return "an argument has a quote or a backslash within it; put all of it in quotes";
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
