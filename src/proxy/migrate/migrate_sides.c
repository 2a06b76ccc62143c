/* A relay's connection to beanstalkd, and its replies to the client. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sys/cb_tcp.h"
#include "proxy/migrate/migrate_internal.h"
#include "proxy/migrate/migrate_yaml.h"

/* Longer than the watch needs to notice a frozen beanstalkd, so that a client waits only once. */
#define TIMEOUT_S 3
/* Applies when closing the connection would also close the client's. */
#define NEEDED_TIMEOUT_S 10
#define POLL_US 5000
#define EXPIRY_POLL_MS 500

static bool holds_old_job(const struct migrate_relay *r)
{
    return migrate_holds_any(&r->held_on_old);
}

/* beanstalkd may have restarted without its jobs, and given those ids to other jobs. */
bool migrate_has_lost_old(struct migrate_relay *r)
{
    return holds_old_job(r) && !beanstalk_is_open(&r->old);
}

void migrate_await_watch(const struct migrate_shared *s)
{
    while (s->state == MIGRATE_UNSEEN) {
        (void)usleep(POLL_US);
    }
}

/* Only the watch connects to a beanstalkd that is down, so that clients do not wait for it. */
static bool is_up(const struct migrate_shared *s)
{
    migrate_await_watch(s);
    return s->state >= MIGRATE_HAS_JOBS;
}

static bool open_old(struct migrate_relay *r, unsigned timeout_s)
{
    if (!beanstalk_is_open(&r->old)) {
        r->has_copied_watches = false;
        r->is_peek_stale = true;
        if (holds_old_job(r) || !is_up(r->shared) ||
            beanstalk_connect(&r->old, r->shared->address, TIMEOUT_S * CB_NS_PER_S) != NULL) {
            return false;
        }
    }
    beanstalk_set_timeout(&r->old, timeout_s);
    return true;
}

bool migrate_reach_old(struct migrate_relay *r)
{
    return is_up(r->shared) && open_old(r, holds_old_job(r) ? NEEDED_TIMEOUT_S : TIMEOUT_S);
}

bool migrate_need_old(struct migrate_relay *r)
{
    return open_old(r, NEEDED_TIMEOUT_S);
}

bool migrate_copy_used(struct migrate_relay *r)
{
    return migrate_reach_old(r) && beanstalk_ask(&r->cluster, "list-tube-used") &&
           beanstalk_said(&r->cluster, "USING") &&
           beanstalk_ask(&r->old, "use%s", r->cluster.line + strlen("USING")) &&
           beanstalk_said(&r->old, "USING");
}

bool migrate_forward(const struct migrate_relay *r, struct beanstalk *to)
{
    return beanstalk_send(to, cb_buf_span(&r->command)) && beanstalk_read(to);
}

/* Waits for `fds`, which begin with the client. If its host is gone, its next read or write fails.
 * Returns false on an error. */
static bool poll_client(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    int n_ready = (int)TEMP_FAILURE_RETRY(poll(fds, n, timeout_ms));
    if (fds[0].revents == 0 && cb_tcp_give_up_if_silent(fds[0].fd)) {
        (void)shutdown(fds[0].fd, SHUT_RDWR);
    }
    return n_ready >= 0;
}

bool migrate_reply(struct migrate_relay *r, struct cb_span bytes)
{
    struct pollfd client = {.fd = r->client.fd, .events = POLLOUT};
    for (size_t at = 0; at < bytes.len;) {
        ssize_t n = send(client.fd, bytes.ptr + at, bytes.len - at, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (n >= 0) {
            at += (size_t)n;
        } else if (errno != EAGAIN || !poll_client(&client, 1, CB_TCP_CHECK_S * 1000)) {
            return beanstalk_close(&r->client);
        }
    }
    return true;
}

/* Frees `reply`. */
static bool reply_with(struct migrate_relay *r, struct cb_buf *reply)
{
    bool ok = migrate_reply(r, cb_buf_span(reply));
    cb_buf_fini(reply);
    return ok;
}

bool migrate_reply_line(struct migrate_relay *r, const char *line)
{
    struct cb_buf reply = CB_BUF_NULL;
    cb_buf_printf(&reply, "%s\r\n", line);
    return reply_with(r, &reply);
}

bool migrate_reply_yaml(struct migrate_relay *r, struct cb_buf *yaml)
{
    struct cb_buf reply = CB_BUF_NULL;
    cb_buf_printf(&reply, "OK %zu\r\n", cb_buf_len(yaml));
    cb_buf_append(&reply, cb_buf_span(yaml).ptr, cb_buf_len(yaml));
    cb_buf_append_str(&reply, "\r\n");
    cb_buf_fini(yaml);
    return reply_with(r, &reply);
}

bool migrate_reply_as(struct migrate_relay *r, const struct beanstalk *server)
{
    return migrate_reply(r, server->reply);
}

bool migrate_reply_with_offset(struct migrate_relay *r,
                               const struct beanstalk *server,
                               uint64_t offset)
{
    struct cb_buf out = CB_BUF_NULL;
    bool is_found = beanstalk_said(server, "FOUND");
    if (beanstalk_said(server, "OK")) {
        migrate_yaml_set(server->body, "id", beanstalk_stat_number(server, "id") + offset, &out);
        return migrate_reply_yaml(r, &out);
    }
    if (offset == 0 || (!is_found && !beanstalk_said(server, "RESERVED"))) {
        return migrate_reply_as(r, server);
    }
    cb_buf_printf(&out, "%s %" PRIu64 " %zu\r\n", is_found ? "FOUND" : "RESERVED",
                  beanstalk_number(server) + offset, server->body.len);
    cb_buf_append(&out, server->body.ptr, server->body.len);
    cb_buf_append_str(&out, "\r\n");
    return reply_with(r, &out);
}

static bool is_idle(const struct migrate_relay *r)
{
    return !r->is_in_command && !migrate_holds_any(&r->held_in_cluster) && !holds_old_job(r);
}

bool migrate_is_drained(const struct migrate_relay *r)
{
    return r->shared->is_stopping && is_idle(r);
}

bool migrate_await_client(struct migrate_relay *r, short events)
{
    bool is_between_commands = events == POLLIN && !r->is_in_command;
    for (;;) {
        bool polls_jobs = is_between_commands && r->shared->is_stopping;
        if (polls_jobs) {
            migrate_forget_expired(r);
        }
        bool awaits_stop = is_idle(r) || (is_between_commands && !polls_jobs);
        struct pollfd fds[] = {{.fd = r->client.fd, .events = events},
                               {.fd = awaits_stop ? r->shared->drain_fd : -1, .events = POLLIN},
                               {.fd = r->cluster.fd, .events = POLLIN}};
        if (!poll_client(fds, 3, polls_jobs ? EXPIRY_POLL_MS : CB_TCP_CHECK_S * 1000)) {
            return false;
        }
        bool has_event = fds[0].revents != 0 || (fds[1].revents != 0 && is_idle(r));
        if (has_event || fds[2].revents != 0) {
            return has_event;
        }
    }
}
