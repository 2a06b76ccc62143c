#include "ctl/dashboard/dashboard.h"

#include <inttypes.h>

#include "ctl/dashboard/dashboard_api.h"
#include "ctl/dashboard/dashboard_guard.h"
#include "ctl/dashboard/dashboard_page.h"
#include "ctl/jobs/ctl_job_command.h"

struct dashboard {
    struct ctl_queue *queue;
    struct dashboard_guard guard;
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
    const char *name = dashboard_guard_admit(&d->guard, http_request_path(request),
                                             http_request_header(request, "Host"),
                                             http_request_header(request, "Origin"));
    struct http_reply reply = {
        .status = 200, .content_type = "text/plain; charset=utf-8", .headers = headers};
    if (name == NULL) {
        reply.status = 403;
        cb_buf_append_str(&reply.body, "Open the address that 'coolbeans dashboard' printed.\n");
    } else if (!answer_file(name, &reply)) {
        dashboard_api_answer(d->queue, name, request, &reply);
    }
    http_respond(request, &reply);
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
    dashboard_guard_init(&d.guard);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%" PRIu64, r->port);
    struct http *http = http_serve(loop, address, on_request, &d, &r->queue.error);
    if (http == NULL) {
        return CTL_EXIT_FAILED;
    }
    cb_buf_printf(&r->out, r->json ? "{\"url\":\"http://%s%s\"}\n" : "http://%s%s\n",
                  http_address(http), d.guard.prefix);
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
