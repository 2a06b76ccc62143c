/* What a server sends, cut into answers: a line, and the body that the line announces.
 *
 * Takes bytes as they come and keeps next to nothing, so that ten thousand connections cost little:
 * of a body only its first bytes.
 *
 * Owns:     nothing; a zeroed reader is at the start of an answer.
 * Threads:  one.
 * Errors:   a line that no server of this kind sends, being too long, is BENCH_READ_BROKEN. */
#ifndef CB_CTL_BENCH_BENCH_READER_H
#define CB_CTL_BENCH_BENCH_READER_H

#include <stdint.h>

#include "common/base/cb_span.h"

#define BENCH_LINE_MAX 1023 /* a tube's name has 200; what NATS says first is longer */
#define BENCH_MARK_LEN 16   /* hex digits of the time at the front of each body */

enum bench_read {
    BENCH_READ_MORE, /* all was taken, the answer is not whole */
    BENCH_READ_WHOLE,
    BENCH_READ_BROKEN,
};

struct bench_reader {
    char line[BENCH_LINE_MAX + 1]; /* without CR LF */
    char mark[BENCH_MARK_LEN];     /* the front of the body */
    uint16_t line_len;
    uint8_t mark_len;
    bool has_line;
    uint8_t parts;      /* for the user: answers that were read of one command */
    uint64_t body_left; /* with its CR LF */
};

/* The bytes that follow such a line, with their CR LF; 0: none. */
typedef uint64_t (*bench_body_fn)(const char *line);

/* Takes bytes from the front of `in`. After WHOLE the line and the mark are there until the next
 * call. */
enum bench_read bench_reader_take(struct bench_reader *r, struct cb_span *in, bench_body_fn body);

/* The whole text is a number; false else, and when it does not fit. */
bool bench_parse_number(const char *text, uint64_t *out);

#endif
