#include "ctl/dashboard/server/dashboard_login.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/dashboard/server/dashboard_guard.h"
#include "ctl/dashboard/server/dashboard_reply.h"
#include "ctl/pki/files.h"

#define CHECKS_MAX 2 /* limits the cores that check passwords */
#define USERS_POLL_MS 250

struct attempt {
    uv_work_t work;
    struct dashboard_login *login;
    struct http_request *request;
    struct dashboard_account account;
    json_t *form;
    bool is_correct;
};

static uint64_t now_s(void)
{
    return cb_clock_boottime_ns(cb_clock_system()) / CB_NS_PER_S;
}

static bool refuse(struct http_request *r, unsigned status, const char *text)
{
    dashboard_reply_text(r, status, text);
    return false;
}

/* ---- passwords ---- */

/* Browsers ignore the port of a cookie, so each dashboard of a host needs its own name. */
static struct path cookie_name(const struct dashboard_config *c)
{
    return files_path("__Secure-coolbeans-%08" PRIx32,
                      (uint32_t)cb_hash_seeded(c->public_url, strlen(c->public_url), 0));
}

/* With SameSite=Strict, a link from a chat would always lead to the login page. */
static void
reply_with_cookie(const struct dashboard_config *c, struct http_request *r, const char *token)
{
    struct path cookie =
        files_path("%s=%s; Path=%s/; Max-Age=%d; Secure; HttpOnly; SameSite=Lax",
                   cookie_name(c).text, token, c->path, token[0] != '\0' ? DASHBOARD_SESSION_S : 0);
    const struct http_header header = {"Set-Cookie", cookie.text};
    dashboard_reply(r, &(struct http_reply){.status = 204, .headers = &header});
}

static void check_password(uv_work_t *work)
{
    struct attempt *a = work->data;
    const char *password = json_string_value(json_object_get(a->form, "password"));
    a->is_correct = dashboard_users_verify(a->login->config->users, &a->account, password);
}

static void finish_login(uv_work_t *work, int status)
{
    struct attempt *a = work->data;
    struct dashboard_login *l = a->login;
    struct cb_log_value user = cb_log_quote(a->account.name);
    (void)status; /* nothing cancels it */
    if (a->is_correct) {
        (void)cb_log_always(CB_LOG_INFO, "dashboard.login", "user=%s", user.text);
        reply_with_cookie(l->config, a->request,
                          dashboard_sessions_open(&l->sessions, &a->account, now_s()));
    } else {
        cb_log(CB_LOG_WARN, "dashboard.login_failed", "user=%s", user.text);
        dashboard_reply_text(a->request, 401, "The name or the password is wrong.");
    }
    l->n_checks--;
    json_decref(a->form);
    cb_free(a);
}

static bool may_attempt(struct dashboard_login *l, struct http_request *r, const char *name)
{
    uint64_t wait_s =
        l->n_checks < CHECKS_MAX ? dashboard_sessions_attempt(&l->sessions, name, now_s()) : 1;
    return wait_s == 0 ||
           refuse(r, 429,
                  files_path("Too many attempts. Try again in %" PRIu64 " s.", wait_s).text);
}

static void start_login(struct dashboard_login *l, struct http_request *r)
{
    struct cb_span body = http_request_body(r);
    json_t *form = json_loadb((const char *)body.ptr, body.len, 0, NULL);
    const char *name = json_string_value(json_object_get(form, "user"));
    if (name == NULL || !dashboard_users_is_name(cb_span_str(name)) ||
        !json_is_string(json_object_get(form, "password"))) {
        dashboard_reply_text(r, 400, "A login needs a valid name and a password.");
    } else if (may_attempt(l, r, name)) {
        struct attempt *a = cb_malloc(sizeof(*a));
        *a = (struct attempt){.work.data = a, .login = l, .request = r, .form = form};
        (void)snprintf(a->account.name, sizeof(a->account.name), "%s", name);
        l->n_checks++;
        CB_ASSERT(uv_queue_work(l->loop, &a->work, check_password, finish_login) == 0);
        return;
    }
    json_decref(form);
}

/* Returns whether the session is still open. Restoring its user's line must not revive it. */
static bool check_session(const struct dashboard_login *l, struct dashboard_session *session)
{
    if (session->until_s != 0 && !dashboard_users_has(l->config->users, &session->account)) {
        *session = (struct dashboard_session){.until_s = 0};
    }
    return session->until_s != 0;
}

static void on_users_change(uv_fs_poll_t *poll,
                            CB_UNUSED int status,
                            CB_UNUSED const uv_stat_t *before,
                            CB_UNUSED const uv_stat_t *now)
{
    struct dashboard_login *l = poll->data;
    for (size_t i = 0; i < DASHBOARD_SESSIONS_MAX; i++) {
        (void)check_session(l, &l->sessions.all[i]);
    }
}

/* It is no reason to refuse the start: a removed admin would then keep everyone out. */
static void log_unknown_admins(const struct dashboard_config *c)
{
    for (const char *at = c->admins; at != NULL && *at != '\0'; at += strspn(at, ", ")) {
        size_t len = strcspn(at, ",");
        const struct path name =
            files_path("%.*s", CTL_TEXT(dashboard_users_trim(cb_span(at, len))));
        if (len > 0 && !dashboard_users_has_name(c->users, name.text)) {
            cb_log(CB_LOG_WARN, "dashboard.admin_unknown", "user=%s", cb_log_quote(name.text).text);
        }
        at += len;
    }
}

void dashboard_login_start(struct dashboard_login *l)
{
    if (l->config->users != NULL) {
        log_unknown_admins(l->config);
        l->users_poll.data = l;
        CB_ASSERT(uv_fs_poll_init(l->loop, &l->users_poll) == 0);
        CB_ASSERT(uv_fs_poll_start(&l->users_poll, on_users_change, l->config->users,
                                   USERS_POLL_MS) == 0);
    }
}

static bool is_post(const struct dashboard_call *call, const char *name)
{
    return strcmp(http_request_method(call->request), "POST") == 0 && strcmp(call->name, name) == 0;
}

/* Returns the user, or replies and returns NULL. */
static const char *user_of_session(struct dashboard_login *l, const struct dashboard_call *call)
{
    struct http_request *r = call->request;
    struct cb_span cookie = http_request_cookie(r, cookie_name(l->config).text);
    struct path token = files_path("%.*s", (int)cb_min(cookie.len, PATH_MAX - 1), cookie.ptr);
    struct dashboard_session *session = dashboard_sessions_find(&l->sessions, token.text, now_s());
    if (is_post(call, "login")) {
        start_login(l, r);
    } else if (session != NULL && is_post(call, "logout")) {
        *session = (struct dashboard_session){.until_s = 0};
        reply_with_cookie(l->config, r, "");
    } else if (session != NULL && check_session(l, session)) {
        return session->account.name;
    } else if (!dashboard_reply_file(r, call->name[0] == '\0' ? "login.html" : call->name)) {
        dashboard_reply_text(r, 401, "Log in first.");
    }
    return NULL;
}

/* ---- a reverse proxy's login ---- */

/* Returns the user, or replies and returns NULL. Of two headers, one may be the client's own. */
static const char *user_of_header(const struct dashboard_config *c, struct http_request *r)
{
    const char *name = http_request_header(r, c->user_header);
    if (http_request_count_headers(r, c->user_header) == 1 &&
        dashboard_users_is_name(cb_span_str(name))) {
        return name;
    }
    dashboard_reply_text(r, 403, "The reverse proxy must send one valid name in --user-header.");
    return NULL;
}

/* ---- every request ---- */

/* A reverse proxy may pass the public path on, remove it, or replace it by a slash. */
static const char *name_in(const char *path, const char *prefix)
{
    size_t len = strlen(prefix);
    path += strncmp(path, prefix, len) == 0 && path[len] == '/' ? len : 0;
    return path + strspn(path, "/");
}

/* The page's relative addresses need the final slash. */
static bool redirect_to_slash(const struct dashboard_config *c, struct http_request *r)
{
    const char *accept = http_request_header(r, "Accept");
    if (strcmp(http_request_path(r), c->path) != 0 || accept == NULL ||
        strstr(accept, "text/html") == NULL) {
        return false;
    }
    struct path url = files_path("%s%s/", c->origin, c->path);
    const struct http_header header = {"Location", url.text};
    dashboard_reply(r, &(struct http_reply){.status = 302, .headers = &header});
    return true;
}

/* A form cannot set a header, and another site's script needs CORS for it, which it never gets. */
static bool is_from_own_page(const struct dashboard_config *c, const struct http_request *r)
{
    const char *origin = http_request_header(r, "Origin");
    return http_request_header(r, "X-Coolbeans-Page") != NULL &&
           (origin == NULL || c->origin[0] == '\0' || strcmp(origin, c->origin) == 0);
}

bool dashboard_login_admit(struct dashboard_login *l, struct dashboard_call *call)
{
    const struct dashboard_config *c = l->config;
    struct http_request *r = call->request;
    call->name = name_in(http_request_path(r), c->path);
    if (strcmp(call->name, "livez") == 0) {
        dashboard_reply_text(r, 200, "ok\n");
        return false;
    }
    if (c->secret_file != NULL &&
        !dashboard_guard_is_secret(http_request_header(r, DASHBOARD_SECRET_HEADER), c->secret)) {
        return refuse(r, 403, "The request lacks the reverse proxy's secret.");
    }
    if (redirect_to_slash(c, r)) {
        return false;
    }
    bool changes = strcmp(http_request_method(r), "POST") == 0 || dashboard_api_needs_admin(call);
    if (changes && !is_from_own_page(c, r)) {
        return refuse(r, 403, "The request does not come from the page at --public-url.");
    }
    const char *user = c->users != NULL ? user_of_session(l, call) : user_of_header(c, r);
    if (user == NULL) {
        return false;
    }
    (void)snprintf(call->user, sizeof(call->user), "%s", user);
    call->is_admin = dashboard_config_is_admin(c, user);
    call->has_session = c->users != NULL;
    return dashboard_sessions_count(&l->sessions, user, now_s()) ||
           refuse(r, 429, "Too many requests. Try again in a second.");
}
