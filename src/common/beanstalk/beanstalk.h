/* A blocking connection that speaks the beanstalkd protocol.
 *
 * Owns:     the socket, and what was read from it.
 * Threads:  one.
 * Errors:   false; it is closed then, since a late reply would be taken for the next one. */
#ifndef CB_COMMON_BEANSTALK_BEANSTALK_H
#define CB_COMMON_BEANSTALK_BEANSTALK_H

#include "common/base/cb_buf.h"
#include "common/base/cb_limits.h"

struct beanstalk {
    int fd;               /* -1: closed */
    struct cb_buf *error; /* receives the cause of a failure; may be NULL */
    const char *address;  /* borrowed from the caller of beanstalk_connect */
    struct cb_buf in;
    /* The last reply, borrowed from `in` until the next one. */
    struct cb_span reply, body;
    char line[CB_LINE_MAX]; /* without CR LF */
    bool is_query;          /* the command in flight changes no job */
};

/* The timeout also applies to each later read and write. Returns NULL, or why it failed. */
CB_MUST_USE const char *
beanstalk_connect(struct beanstalk *p, const char *address, uint64_t timeout_ns);
/* Changes the timeout of later reads. */
void beanstalk_set_timeout(struct beanstalk *p, unsigned seconds);
/* Returns false. */
bool beanstalk_close(struct beanstalk *p);
/* Between replies: closes a connection that the server has ended meanwhile. */
bool beanstalk_is_open(struct beanstalk *p);

CB_MUST_USE bool beanstalk_send(struct beanstalk *p, struct cb_span bytes);
/* Sends several commands at once, and frees `lines`. The caller then reads each reply. */
CB_MUST_USE bool beanstalk_send_pipelined(struct beanstalk *p, struct cb_buf *lines);
/* Waits for more bytes in `in`. */
CB_MUST_USE bool beanstalk_receive(struct beanstalk *p);
/* Waits for a whole reply. */
CB_MUST_USE bool beanstalk_read(struct beanstalk *p);
/* Sends a line, to which it adds CR LF, and reads the reply. */
CB_MUST_USE bool beanstalk_ask(struct beanstalk *p, const char *fmt, ...) CB_PRINTF(2, 3);
/* The reply begins with this word. */
bool beanstalk_said(const struct beanstalk *p, const char *word);
/* The number behind that word. */
uint64_t beanstalk_number(const struct beanstalk *p);

/* Like beanstalk_said, but treats any other reply as a failure. */
CB_MUST_USE bool beanstalk_expect(struct beanstalk *p, const char *word);

/* Copies a value of the last stats reply, without quotes. It is empty if the key is missing. */
void beanstalk_stat(const struct beanstalk *p, const char *key, char *out, size_t size);
/* Does the same for the text `stats`. */
void beanstalk_stats_text(struct cb_span stats, const char *key, char *out, size_t size);
/* Return a number of the last stats reply, or of the text `stats`; 0 if the key is missing. */
uint64_t beanstalk_stat_number(const struct beanstalk *p, const char *key);
uint64_t beanstalk_stats_number(struct cb_span stats, struct cb_span key);
/* Takes the first name off `list`, the body of a list-tubes reply. Returns false at its end. */
bool beanstalk_next_tube(struct cb_span *list, struct cb_span *name);

#endif
