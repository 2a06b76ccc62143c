#include "ctl/dashboard/dashboard.h"

#include <inttypes.h>

#include "ctl/dashboard/dashboard_api.h"
#include "ctl/dashboard/dashboard_page.h"
#include "ctl/jobs/ctl_job_command.h"

#define PREFIX_LEN 34 /* a token of 128 bits in hex, between two slashes */

struct dashboard {
    struct ctl_queue *queue;
    char prefix[PREFIX_LEN + 1];
};

static const struct {
    const char *name, *type;
    struct cb_span bytes;
} files[] = {
    {"", "text/html; charset=utf-8", {page_html, sizeof(page_html)}},
    {"page.css", "text/css; charset=utf-8", {page_css, sizeof(page_css)}},
    {"page.js", "text/javascript; charset=utf-8", {page_js, sizeof(page_js)}},
};

static const struct http_header headers[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
     "img-src data:; base-uri 'none'; frame-ancestors 'none'; "
     "require-trusted-types-for 'script'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "same-origin"},
    {"Cache-Control", "no-store"},
    {NULL, NULL},
};

/* With any port, since a tunnel of ssh may begin at another one. */
static bool is_loopback(const char *host)
{
    const char *colon = strrchr(host, ':');
    struct cb_span name = colon != NULL ? cb_span(host, (size_t)(colon - host)) : cb_span_str(host);
    return cb_span_eq(name, cb_span_str("127.0.0.1")) || cb_span_eq(name, cb_span_str("localhost"));
}

static bool is_from_own_page(const struct http_request *request)
{
    static const char scheme[] = "http://";
    const char *host = http_request_header(request, "Host");
    const char *origin = http_request_header(request, "Origin");
    if (host == NULL || !is_loopback(host)) {
        return false;
    }
    return origin == NULL || (strncmp(origin, scheme, strlen(scheme)) == 0 &&
                              strcmp(origin + strlen(scheme), host) == 0);
}

/* Takes the same time however much of the token is right. */
static bool has_token(const struct dashboard *d, const char *path)
{
    if (strlen(path) < PREFIX_LEN) {
        return false;
    }
    volatile int difference = 0;
    for (size_t i = 0; i < PREFIX_LEN; i++) {
        difference |= path[i] ^ d->prefix[i];
    }
    return difference == 0;
}

static bool answer_file(const char *name, struct http_reply *reply)
{
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (strcmp(name, files[i].name) == 0) {
            reply->content_type = files[i].type;
            cb_buf_append(&reply->body, files[i].bytes.ptr, files[i].bytes.len);
            return true;
        }
    }
    return false;
}

static void on_request(void *data, struct http_request *request)
{
    const struct dashboard *d = data;
    const char *path = http_request_path(request);
    struct http_reply reply = {
        .status = 200, .content_type = "text/plain; charset=utf-8", .headers = headers};
    if (!is_from_own_page(request) || !has_token(d, path)) {
        reply.status = 403;
        cb_buf_append_str(&reply.body, "Open the address that 'coolbeans dashboard' printed.\n");
    } else if (!answer_file(path + PREFIX_LEN, &reply)) {
        dashboard_api_answer(d->queue, path + PREFIX_LEN, request, &reply);
    }
    http_respond(request, &reply);
}

static void make_prefix(struct dashboard *d)
{
    uint64_t token[2];
    int error = uv_random(NULL, NULL, token, sizeof(token), 0, NULL);
    if (error != 0) {
        cb_die("cannot draw a random token: %s; is getrandom(2) allowed?", uv_strerror(error));
    }
    (void)snprintf(d->prefix, sizeof(d->prefix), "/%016" PRIx64 "%016" PRIx64 "/", token[0],
                   token[1]);
}

static enum ctl_exit run(struct ctl_job_run *r)
{
    struct dashboard d = {.queue = &r->queue};
    char address[32];
    uv_loop_t *loop = uv_default_loop();
    if (!ctl_queue_find_nodes(d.queue)) {
        return CTL_EXIT_FAILED;
    }
    ctl_proxy_close(&d.queue->proxy);
    make_prefix(&d);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%" PRIu64, r->port);
    struct http *http = http_serve(loop, address, on_request, &d, &r->queue.error);
    if (http == NULL) {
        return CTL_EXIT_FAILED;
    }
    cb_buf_printf(&r->out, r->json ? "{\"url\":\"http://%s%s\"}\n" : "http://%s%s\n",
                  http_address(http), d.prefix);
    ctl_job_flush(r);
    fputs("Whoever has this address can read and delete jobs. Ctrl-C ends the dashboard.\n",
          stderr);
    uv_async_t keeps_loop; /* the server's own handles do not */
    CB_ASSERT(uv_async_init(loop, &keeps_loop, NULL) == 0);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    CB_UNREACHABLE("only a signal ends the dashboard");
}

int ctl_dashboard_main(int argc, char **argv)
{
    static const struct ctl_job_command command = {
        .program = "coolbeans dashboard",
        .summary = "Serves a page with the cluster, its tubes and their jobs to this machine.\n"
                   "From another one, use --port N here and 'ssh -L N:127.0.0.1:N' there.",
        .lists = true,
        .changes = true,
        .options = {{CTL_JOB_OPTION("port", NUMBER, port, "PORT"), .max = UINT16_MAX,
                     .help = "of 127.0.0.1 (default: a free one)"}},
        .run = run,
    };
    return ctl_job_command_run(&command, argc, argv);
}
