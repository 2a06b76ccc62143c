#include "ctl/dashboard/server/dashboard_reply.h"

#include "ctl/dashboard/server/dashboard_page.h"

static const char html[] = "text/html; charset=utf-8";
static const char css[] = "text/css; charset=utf-8";
static const char js[] = "text/javascript; charset=utf-8";

#define X(name, type, bytes) {name, type, {bytes, sizeof(bytes)}},
static const struct {
    const char *name, *type;
    struct cb_span bytes;
} files[] = {X("", html, page_html) DASHBOARD_FILES(X)};
#undef X

void dashboard_reply(struct http_request *request, struct http_reply *reply)
{
    const struct http_header headers[] = {
        {"Content-Security-Policy",
         "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
         "img-src data:; base-uri 'none'; frame-ancestors 'none'; "
         "require-trusted-types-for 'script'"},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "same-origin"},
        {"Cache-Control", "no-store"},
        reply->headers != NULL ? reply->headers[0] : (struct http_header){NULL, NULL},
        {NULL, NULL},
    };
    const char *type =
        reply->content_type != NULL ? reply->content_type : "text/plain; charset=utf-8";
    http_respond(request,
                 &(struct http_reply){reply->status, type, headers, cb_buf_take(&reply->body)});
}

void dashboard_reply_text(struct http_request *request, unsigned status, const char *text)
{
    struct http_reply reply = {.status = status};
    cb_buf_append_str(&reply.body, text);
    dashboard_reply(request, &reply);
}

bool dashboard_reply_file(struct http_request *request, const char *name)
{
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (strcmp(name, files[i].name) == 0) {
            struct http_reply reply = {.status = 200, .content_type = files[i].type};
            cb_buf_append(&reply.body, files[i].bytes.ptr, files[i].bytes.len);
            dashboard_reply(request, &reply);
            return true;
        }
    }
    return false;
}
