/* Lines of words with a shell's quoting: 'text', "text", $'text with escapes' and backslashes.
 * Quoted text can span lines. Nothing is expanded, so a variable or a redirection is an error. So
 * is a quote or a backslash that was probably meant as text, as in {"a":1}, 'it''s' or App\Jobs.
 *
 * Owns:     nothing; words are decoded in place.
 * Threads:  any. */
#ifndef CB_CTL_CMD_SCHEDULE_WORDS_H
#define CB_CTL_CMD_SCHEDULE_WORDS_H

#include "common/base/cb_buf.h"

#define WORDS_MAX 32

struct words {
    char *rest;  /* of the text, which ends with a NUL */
    size_t line; /* the number of line ends before `rest` */
    int n;
    char *word[WORDS_MAX];
    size_t len[WORDS_MAX]; /* a word can contain a NUL */
};

/* Reads the next line, which may have no words. Returns NULL, or the reason why it is invalid. */
const char *words_read_line(struct words *w);
/* Appends a word in a form that is safe for a shell and a terminal. */
void words_append(struct cb_buf *out, struct cb_span word);

#endif
