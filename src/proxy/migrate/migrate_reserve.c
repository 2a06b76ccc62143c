/* Serves reserve from both servers. Waiting on both could reserve two jobs, and releasing one would
 * count as an attempt. A worker therefore waits in the cluster, and polls beanstalkd in between. */
#include <inttypes.h>
#include <poll.h>
#include <sys/socket.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "proxy/migrate/migrate_internal.h"
#include "proxy/migrate/migrate_yaml.h"

/* Each poll ends a wait, which the cluster writes to disk. Idle workers of one group therefore
 * share the polling: about this many of them poll per second. */
#define POLLS_PER_S 8
#define WAIT_MAX_S 60
#define GROUP_PROBES 8

/* ---- the watched tubes ---- */

static struct migrate_group *find_group(struct migrate_relay *r, struct cb_span watched)
{
    uint64_t key = cb_hash(watched.ptr, watched.len) | 1;
    for (uint64_t i = 0; i < GROUP_PROBES; i++) {
        struct migrate_group *group = &r->shared->groups[(key / 2 + i) % MIGRATE_GROUPS];
        uint64_t found = 0;
        if (atomic_compare_exchange_strong(&group->key, &found, key) || found == key) {
            return group;
        }
    }
    return &r->own_group;
}

static bool
send_missing(struct beanstalk *old, const char *verb, struct cb_span list, struct cb_span other)
{
    for (struct cb_span name; migrate_yaml_next_missing(&list, other, &name);) {
        if (!beanstalk_ask(old, "%s %.*s", verb, TEXT(name)) || !beanstalk_said(old, "WATCHING")) {
            return false;
        }
    }
    return true;
}

static bool list_watched(struct beanstalk *p, struct cb_buf *out)
{
    if (!beanstalk_ask(p, "list-tubes-watched") || !beanstalk_said(p, "OK")) {
        return false;
    }
    cb_buf_append(out, p->body.ptr, p->body.len);
    return true;
}

static bool read_pause(struct beanstalk *p, struct cb_span tube, uint64_t *left_s)
{
    bool ok = beanstalk_ask(p, "stats-tube %.*s", TEXT(tube));
    *left_s = p->fd >= 0 && beanstalk_said(p, "OK") ? beanstalk_pause_left_s(p) : 0;
    return ok;
}

/* The cluster forgets the pause of a tube that nobody uses, so each worker copies it. */
static bool copy_pause(struct migrate_relay *r, struct cb_span tube)
{
    uint64_t old_s, cluster_s;
    if (!read_pause(&r->old, tube, &old_s)) {
        return false;
    }
    if (old_s == 0) {
        return true;
    }
    if (!beanstalk_ask(&r->cluster, "stats-tube %.*s", TEXT(tube))) {
        return false;
    }
    cluster_s = beanstalk_stat_number(&r->cluster, "pause-time-left");
    if (cluster_s + 1 >= old_s) {
        return true;
    }
    uint64_t again_s;
    if (!beanstalk_ask(&r->cluster, "pause-tube %.*s %" PRIu64, TEXT(tube), old_s + 1) ||
        !read_pause(&r->old, tube, &again_s)) {
        return false;
    }
    /* Another client may have shortened both pauses meanwhile. */
    return again_s + 1 >= old_s ||
           beanstalk_ask(&r->cluster, "pause-tube %.*s %" PRIu64, TEXT(tube), again_s);
}

static bool copy_pauses(struct migrate_relay *r, struct cb_span watched)
{
    for (struct cb_span tube; beanstalk_next_tube(&watched, &tube);) {
        if (!copy_pause(r, tube)) {
            return false;
        }
    }
    return true;
}

/* Copies the watch list to beanstalkd, and the pauses of those tubes to the cluster. Returns
 * whether beanstalkd is ready for a reserve. */
static bool synchronize(struct migrate_relay *r)
{
    if (!migrate_reach_old(r)) {
        return false;
    }
    uint64_t pauses = r->shared->pauses;
    if (r->has_copied_watches && r->copied_pauses == pauses) {
        return true;
    }
    struct cb_buf wanted = CB_BUF_NULL, had = CB_BUF_NULL;
    r->has_copied_watches =
        list_watched(&r->cluster, &wanted) && list_watched(&r->old, &had) &&
        send_missing(&r->old, "watch", cb_buf_span(&wanted), cb_buf_span(&had)) &&
        send_missing(&r->old, "ignore", cb_buf_span(&had), cb_buf_span(&wanted)) &&
        copy_pauses(r, cb_buf_span(&wanted));
    r->copied_pauses = pauses;
    r->group = find_group(r, cb_buf_span(&wanted));
    cb_buf_fini(&wanted);
    cb_buf_fini(&had);
    return r->has_copied_watches;
}

/* ---- reserving ---- */

/* Returns how long to wait in the cluster before the next poll. */
static uint64_t choose_wait_s(const struct migrate_relay *r, unsigned others_waiting)
{
    static atomic_uint draws;
    if (migrate_holds_any(&r->held_on_old)) {
        return 1; /* beanstalkd may have to report DEADLINE_SOON */
    }
    return 1 + cb_hash_u64(draws++) % cb_min(1 + 2 * others_waiting / POLLS_PER_S, WAIT_MAX_S);
}

/* Sets `*is_last` if the client hangs up or is drained. The cluster is then notified at once, so
 * that it does not reserve a job for nobody. */
static bool wait_in_cluster(struct migrate_relay *r, uint64_t wait_s, bool *is_last)
{
    struct cb_buf line = CB_BUF_NULL;
    cb_buf_printf(&line, "reserve-with-timeout %" PRIu64 "\r\n", wait_s);
    bool ok = beanstalk_send(&r->cluster, cb_buf_span(&line));
    cb_buf_fini(&line);
    if (ok && wait_s > 0 && migrate_await_client(r, POLLRDHUP)) {
        char next;
        *is_last = true;
        if (migrate_is_drained(r) || (cb_buf_len(&r->client.in) == 0 &&
                                      recv(r->client.fd, &next, 1, MSG_PEEK | MSG_DONTWAIT) <= 0)) {
            (void)shutdown(r->cluster.fd, SHUT_WR);
        }
    }
    return ok && beanstalk_read(&r->cluster);
}

/* beanstalkd's jobs are older, so they normally come first. A job that is released again and again
 * would then starve the cluster, so the cluster gets a turn after each repeated attempt. */
static bool reply_old_job(struct migrate_relay *r)
{
    uint64_t id = beanstalk_number(&r->old);
    if (!migrate_reply_job(r, &r->old)) {
        return false;
    }
    if (beanstalk_ask(&r->old, "stats-job %" PRIu64, id) &&
        beanstalk_stat_number(&r->old, "reserves") > 1) {
        r->group->is_clusters_turn = true;
    }
    return true;
}

enum turn { TURN_FAILED, TURN_SERVED, TURN_AGAIN };

static enum turn served(bool ok)
{
    return ok ? TURN_SERVED : TURN_FAILED;
}

/* Polls beanstalkd, and then waits in the cluster for part of `*left_s`. */
static enum turn take_turn(struct migrate_relay *r, uint64_t *left_s)
{
    bool is_last = false;
    bool has_old = synchronize(r);
    if (has_old && atomic_exchange(&r->group->is_clusters_turn, false)) {
        if (!wait_in_cluster(r, 0, &is_last)) {
            return TURN_FAILED;
        }
        if (beanstalk_said(&r->cluster, "RESERVED")) {
            return served(migrate_reply_job(r, &r->cluster));
        }
    }
    has_old = has_old && beanstalk_ask(&r->old, "reserve-with-timeout 0");
    if (has_old && beanstalk_said(&r->old, "RESERVED")) {
        return served(reply_old_job(r));
    }
    if (migrate_has_lost_old(r)) {
        return TURN_FAILED;
    }
    bool is_soon = has_old && beanstalk_said(&r->old, "DEADLINE_SOON");
    struct migrate_group *group = r->group;
    uint64_t wait_s = cb_min(choose_wait_s(r, group->waiting++), is_soon ? 0 : *left_s);
    is_last = wait_s == 0;
    bool ok = wait_in_cluster(r, wait_s, &is_last);
    group->waiting--;
    *left_s -= wait_s;
    if (!ok || !beanstalk_said(&r->cluster, "TIMED_OUT")) {
        return served(ok && migrate_reply_job(r, &r->cluster));
    }
    if (migrate_is_drained(r)) {
        return TURN_FAILED;
    }
    return is_last ? served(migrate_reply_as(r, is_soon ? &r->old : &r->cluster)) : TURN_AGAIN;
}

bool migrate_serve_reserve(struct migrate_relay *r, const struct bs_command *c)
{
    uint64_t left_s = c->op == BS_OP_RESERVE ? UINT64_MAX : c->timeout_s;
    enum turn turn = TURN_AGAIN;
    while (turn == TURN_AGAIN) {
        migrate_forget_expired(r);
        turn = migrate_is_drained(r) ? TURN_FAILED : take_turn(r, &left_s);
    }
    return turn == TURN_SERVED;
}
