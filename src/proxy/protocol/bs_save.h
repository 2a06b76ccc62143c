/* A parser as bytes, so that another process can go on in the middle of a command.
 *
 * Owns:      nothing.
 * Threads:   as the parser.
 * Errors:    the reader fails on bytes that no parser has written. */
#ifndef CB_PROXY_PROTOCOL_BS_SAVE_H
#define CB_PROXY_PROTOCOL_BS_SAVE_H

#include "common/base/cb_bytes.h"
#include "proxy/protocol/bs_parse.h"

void bs_save(const struct bs_parser *p, struct cb_buf *out);
/* Into a parser that has read nothing yet. */
void bs_restore(struct bs_parser *p, struct cb_reader *in);

#endif
