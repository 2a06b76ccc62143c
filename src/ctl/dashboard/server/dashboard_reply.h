/* Sends the dashboard's replies, each with the headers that confine a browser.
 *
 * Owns:     the page's files, which are compiled in.
 * Threads:  that of the HTTP server. */
#ifndef CB_CTL_DASHBOARD_SERVER_DASHBOARD_REPLY_H
#define CB_CTL_DASHBOARD_SERVER_DASHBOARD_REPLY_H

#include "common/http/http.h"

/* A reply without a content type is plain text. It may have one header of its own. */
void dashboard_reply(struct http_request *request, struct http_reply *reply);
void dashboard_reply_text(struct http_request *request, unsigned status, const char *text);
/* Returns false, and sends nothing, if there is no such file. */
bool dashboard_reply_file(struct http_request *request, const char *name);

#endif
