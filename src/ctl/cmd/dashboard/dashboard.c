/* coolbeans dashboard: serves one page and its API on loopback, one request at a time. */
#include <inttypes.h>

#include "ctl/cmd/dashboard/dashboard_api.h"
#include "ctl/cmd/dashboard/dashboard_guard.h"
#include "ctl/cmd/dashboard/dashboard_page.h"
#include "ctl/jobs/ctl_queue.h"

struct dashboard_options {
    uint64_t port;
};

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

static enum cli_exit run(struct cli *cli)
{
    const struct dashboard_options *o = cli->options;
    struct dashboard d = {.queue = ctl_queue_open(cli, NULL)};
    char address[32];
    uv_loop_t *loop = uv_default_loop();
    if (d.queue == NULL) {
        return CLI_FAILED;
    }
    beanstalk_close(&d.queue->proxy);
    dashboard_guard_init(&d.guard);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%" PRIu64, o->port);
    struct http *http = http_serve(loop, address, on_request, &d, &cli->error);
    if (http == NULL) {
        return CLI_FAILED;
    }
    cb_buf_printf(&cli->out, cli->json ? "{\"url\":\"http://%s%s\"}\n" : "http://%s%s\n",
                  http_address(http), d.guard.prefix);
    cli_flush(cli);
    fputs("Anyone with this address can read and delete jobs. Press Ctrl-C to stop.\n", stderr);
    uv_async_t keeps_loop; /* the server's own handles do not */
    CB_ASSERT(uv_async_init(loop, &keeps_loop, NULL) == 0);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    CB_UNREACHABLE("only a signal ends the dashboard");
}

static const struct cb_option dashboard_flags[] = {
    {CLI_OPTION(dashboard_options, port, "port", NUMBER, "PORT"), .max = UINT16_MAX,
     .help = "listen on this port (default: any free port)"},
};

const struct cli_command cmd_dashboard = {
    .name = "dashboard",
    .summary = "view and manage jobs in a browser",
    .description = "Serves a web page with the cluster, its tubes and their jobs, and prints its "
                   "address. Listens on loopback only; use an SSH tunnel from another host.",
    .examples = "coolbeans dashboard\n"
                "ssh -t -L 8300:127.0.0.1:8300 HOST coolbeans dashboard --port 8300",
    .effect = CLI_CHANGES,
    .needs = CLI_NODES | CLI_PROXY,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(dashboard_options, dashboard_flags),
    .run = run,
};
