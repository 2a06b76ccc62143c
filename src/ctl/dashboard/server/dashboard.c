/* coolbeans dashboard: serves one page and its API, to one person or, with a login, to a team. */
#include <stdlib.h>
#include <sys/stat.h>

#include "common/sys/cb_log.h"
#include "common/sys/cb_random.h"
#include "common/sys/cb_service.h"
#include "ctl/client/ctl_installed.h"
#include "ctl/dashboard/server/dashboard_guard.h"
#include "ctl/dashboard/server/dashboard_inbox.h"
#include "ctl/dashboard/server/dashboard_login.h"
#include "ctl/dashboard/server/dashboard_reply.h"

struct dashboard {
    const struct dashboard_config *config;
    struct dashboard_guard guard; /* admits the one person */
    struct dashboard_login login; /* admits the team */
    struct dashboard_inbox inbox;
    struct dashboard_overview overview;
};

static bool admit_owner(const struct dashboard *d, struct dashboard_call *call)
{
    struct http_request *r = call->request;
    call->is_admin = true;
    call->name =
        dashboard_guard_admit(&d->guard, http_request_path(r), http_request_header(r, "Host"),
                              http_request_header(r, "Origin"));
    if (call->name == NULL) {
        dashboard_reply_text(r, 403, "Open the address that 'coolbeans dashboard' printed.\n");
    }
    return call->name != NULL;
}

static void on_request(void *data, struct http_request *request)
{
    struct dashboard *d = data;
    struct dashboard_call call = {.request = request};
    bool is_admitted =
        d->config->is_shared ? dashboard_login_admit(&d->login, &call) : admit_owner(d, &call);
    if (is_admitted && !dashboard_reply_file(request, call.name)) {
        dashboard_inbox_add(&d->inbox, &call);
    }
}

/* Process 1 of a container ignores signals without a handler. Every action is safe to interrupt. */
static void exit_now(int number)
{
    (void)number;
    _Exit(CLI_DONE);
}

static void announce(struct cli *cli, const struct dashboard *d, const char *address)
{
    const struct dashboard_config *c = d->config;
    if (!c->is_shared) {
        /* The guard admits only a loopback name, also with --expose. */
        cb_buf_printf(&cli->out,
                      cli->json ? "{\"url\":\"http://127.0.0.1%s%s\"}\n" : "http://127.0.0.1%s%s\n",
                      strrchr(address, ':'), d->guard.prefix);
        cli_flush(cli);
        fprintf(stderr, "Anyone with this address can read %sjobs. Press Ctrl-C to stop.\n",
                ctl_installed_is_viewer() ? "" : "and delete ");
        return;
    }
    if (cli->json) {
        cli_print_json(cli, json_pack("{s:s?,s:s}", "url", c->public_url, "address", address));
        cli_flush(cli);
    }
    (void)signal(SIGTERM, exit_now);
    (void)signal(SIGINT, exit_now);
    (void)signal(SIGPIPE, SIG_IGN);
    cb_log_set_level(CB_LOG_INFO);
    cb_log(CB_LOG_INFO, "dashboard.ready", "address=\"%s\"", address);
    cb_service_notify("READY=1");
}

static void run_http(void *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT);
}

[[noreturn]] static void serve_calls(struct dashboard *d)
{
    for (;;) {
        struct dashboard_call *call =
            dashboard_inbox_take(&d->inbox, dashboard_overview_tick(&d->overview));
        if (call != NULL) {
            call->is_admin = call->is_admin && !ctl_installed_is_viewer();
            dashboard_api_answer(&d->overview, call);
            dashboard_inbox_finish(&d->inbox);
        }
    }
}

static enum cli_exit run(struct cli *cli)
{
    struct dashboard *d = cli_own(cli, sizeof(*d), NULL);
    uv_loop_t *loop = uv_default_loop();
    uv_thread_t thread;
    if (!dashboard_config_load(cli->options, &cli->error)) {
        return CLI_USAGE;
    }
    d->config = d->login.config = cli->options;
    d->login.loop = loop;
    d->login.sessions.seed = cb_random();
    d->overview.is_shared = d->config->is_shared;
    d->overview.queue = ctl_queue_open(cli, NULL);
    if (d->overview.queue == NULL) {
        return CLI_FAILED;
    }
    if (ctl_installed_is_viewer() && d->config->admins != NULL) {
        return cli_usage(cli, "--admins needs an operator's certificate, not a viewer's");
    }
    d->overview.queue->lists_origins = true;
    dashboard_guard_init(&d->guard);
    (void)umask(0117); /* a unix socket is for the owner and the group only */
    struct http *http = http_serve(loop, d->config->address, on_request, d, &cli->error);
    if (http == NULL) {
        return CLI_FAILED;
    }
    dashboard_inbox_init(&d->inbox, loop);
    announce(cli, d, http_address(http));
    dashboard_login_start(&d->login);
    if (uv_thread_create(&thread, run_http, loop) != 0) {
        cb_die("cannot start a thread; check the limits on processes and memory");
    }
    serve_calls(d);
}

#define OPTION(member, name, kind, arg) CLI_OPTION(dashboard_config, member, name, kind, arg)

static const struct cb_option dashboard_flags[] = {
    {OPTION(port, "port", NUMBER, "PORT"), .max = UINT16_MAX,
     .help = "listen on this loopback port (default: any free port)"},
    {OPTION(expose, "expose", FLAG, NULL),
     .help = "listen on --port of every IPv4 address, so that a container can publish it; the "
             "secret address is still required"},
    {OPTION(listen, "listen", ADDRESS, "ADDR:PORT"),
     .help = "share the dashboard at this address or unix:PATH (default with "
             "--public-url: " DASHBOARD_DEFAULT_LISTEN ")"},
    {OPTION(public_url, "public-url", STRING, "URL"),
     .help =
         "share the dashboard through a reverse proxy with this address, which may have a path"},
    {OPTION(users, "users", STRING, "FILE"),
     .help = "log in with the passwords of this htpasswd file; needs an https:// --public-url"},
    {OPTION(user_header, "user-header", STRING, "NAME"),
     .help = "take the user from this header of the reverse proxy; needs --secret-file or a unix "
             "socket"},
    {OPTION(secret_file, "secret-file", STRING, "FILE"),
     .help = "accept only requests with this file's text in the header " DASHBOARD_SECRET_HEADER},
    {OPTION(admins, "admins", STRING, "NAME,..."),
     .help = "the users who may change jobs and tubes (default: none)"},
};

const struct cli_command cmd_dashboard = {
    .name = "dashboard",
    .summary = "view and manage jobs in a browser",
    .description = "Serves a web page with the cluster, its tubes and their jobs, and prints its "
                   "address. By default it listens on loopback, for one person. With --listen or "
                   "--public-url it serves a team: it then requires a login, logs each action, and "
                   "keeps graphs of the last 24 hours and a list of events.",
    .examples = "coolbeans dashboard\n"
                "ssh -t -L 8300:127.0.0.1:8300 HOST coolbeans dashboard --port 8300\n"
                "coolbeans dashboard --public-url https://ops.example.com/queue \\\n"
                "    --users users.htpasswd --admins alice,bob",
    .effect = CLI_CHANGES,
    .scope = CLI_SCOPED,
    .needs = CLI_NODES | CLI_PROXY | CLI_ANY_ROLE | CLI_PREFERS_NODES,
    .timeout = "5s",
    .has_json = true,
    CLI_OPTIONS(dashboard_config, dashboard_flags),
    .run = run,
};
