/* What becomes of the clients when this process ends, and how the next one takes them over.
 *
 *     a stop:     draining (all clients)  ->  closing
 *     the same under `coolbeans serve`:  withholding  ->  draining (all clients)  ->  closing
 *     a restart:  finishing  ->  draining (TLS clients)  ->  quiescing
 *
 * TLS state cannot leave the process. While TLS workers finish their jobs, TLS producers are still
 * accepted and served. They wait only during the short drain that follows.
 * Clients of `serve` have no other proxy, so it serves producers while its workers finish.
 * A restart that cannot hand its clients over closes them as a stop does. */
#include "proxy/leave/proxy_leave.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_math.h"
#include "common/sys/cb_log.h"
#include "common/sys/cb_service.h"
#include "proxy/engine/engine_handover.h"

/* Limits the wait for commands in flight after the workers have finished. No client is accepted. */
#define LAST_COMMANDS_NS (2 * CB_NS_PER_S)
/* For the answers to the last commands: enough for several elections. */
#define QUIESCE_PATIENCE_NS (10 * CB_NS_PER_S)
/* How long the end waits for the cluster to learn that the clients are gone; it learns it anyway
 * when the session ends. */
#define CLOSE_PATIENCE_NS (2 * CB_NS_PER_S)

static void enter(struct proxy_leave *p, enum proxy_phase phase, uint64_t patience_ns)
{
    p->phase = phase;
    p->phase_ends_ns = cb_clock_boottime_ns(p->clock) + patience_ns;
}

static void log_loss(const char *reason)
{
    cb_log(CB_LOG_WARN, "proxy.handover_failed",
           "reason=\"%s\" effect=\"the clients' connections are closed\"", reason);
}

/* ---- the old process ---- */

static int store(const struct cb_parcel *parcel)
{
    int fd;
    int err = cb_parcel_pack(parcel, &fd);
    if (err == 0) {
        err = cb_service_store(PROXY_PARCEL_NAME, fd);
        (void)close(fd);
        cb_service_wait();
    }
    return err;
}

/* The next process must refuse puts too, even if it takes over no client. */
static void pass_on_draining(const struct proxy_leave *p)
{
    struct cb_parcel parcel = {.fds = NULL};
    int err = p->restarts && engine_save_draining(p->engine, &parcel.bytes) ? store(&parcel) : 0;
    if (err != 0) {
        cb_log(CB_LOG_WARN, "proxy.handover_failed",
               "reason=\"%s\" effect=\"the next process accepts puts again\"", strerror(err));
    }
    cb_parcel_fini(&parcel);
}

static void close_clients(struct proxy_leave *p)
{
    pass_on_draining(p);
    enter(p, PROXY_CLOSING, CLOSE_PATIENCE_NS);
    server_stop_listening(p->server);
    engine_stop(p->engine, cb_clock_boottime_ns(p->clock));
    server_flush(p->server);
}

void proxy_leave_begin(struct proxy_leave *p, int signal, uint64_t timeout_ns)
{
    bool restarts = signal == SIGUSR2;
    if (p->phase != PROXY_SERVING) {
        if (!restarts && p->phase < PROXY_CLOSING) {
            close_clients(p); /* whoever asks twice does not want to wait */
        }
        return;
    }
    p->restarts = restarts && cb_service_has_store();
    /* The relays of a migration end with the process. */
    p->hands_over = p->restarts && !p->is_migrating;
    cb_log(CB_LOG_INFO, "proxy.stops", "signal=%d", signal);
    cb_service_notify("STOPPING=1");
    cb_service_ask_for_time(timeout_ns + 2 * QUIESCE_PATIENCE_NS);
    if (!restarts) {
        proxy_listen_unstore(p->listen);
    }
    if (p->hands_over) {
        enter(p, PROXY_FINISHING, timeout_ns);
        server_withhold_jobs(p->server, SERVER_DRAIN_TLS);
    } else if (p->serves_until_finished && !p->is_migrating) {
        enter(p, PROXY_WITHHOLDING, timeout_ns);
        server_withhold_jobs(p->server, SERVER_DRAIN_ALL);
    } else {
        enter(p, PROXY_DRAINING, timeout_ns);
        if (!p->is_migrating) { /* a relay withholds jobs by itself */
            server_withhold_jobs(p->server, SERVER_DRAIN_ALL);
        }
        server_drain(p->server, SERVER_DRAIN_ALL);
    }
}

static void end_draining(struct proxy_leave *p)
{
    uint32_t left = server_count_draining(p->server);
    if (left > 0) {
        cb_log(CB_LOG_INFO, "proxy.drain_over", "clients=%" PRIu32 " effect=\"they are closed\"",
               left);
    }
    if (!p->hands_over) {
        close_clients(p);
        return;
    }
    enter(p, PROXY_QUIESCING, QUIESCE_PATIENCE_NS);
    server_stop_listening(p->server);
    server_prepare_save(p->server);
    engine_quiesce(p->engine, cb_clock_boottime_ns(p->clock));
}

static void hand_over(struct proxy_leave *p)
{
    struct cb_parcel parcel = {.fds = NULL};
    engine_save(p->engine, &parcel.bytes);
    server_save(p->server, &parcel);
    int err = parcel.n_fds > 0 ? store(&parcel) : 0;
    if (parcel.n_fds == 0) {
        pass_on_draining(p);
    }
    if (err == 0) {
        cb_log(CB_LOG_INFO, "proxy.hands_over", "clients=%zu", parcel.n_fds);
        p->phase = PROXY_GONE;
    } else {
        log_loss(strerror(err));
        close_clients(p);
    }
    cb_parcel_fini(&parcel);
}

bool proxy_leave_step(struct proxy_leave *p)
{
    enum proxy_phase was = p->phase;
    bool is_late = was != PROXY_SERVING && cb_clock_boottime_ns(p->clock) >= p->phase_ends_ns;
    if (was == PROXY_FINISHING && (is_late || !server_has_jobs_to_finish(p->server))) {
        enter(p, PROXY_DRAINING, LAST_COMMANDS_NS);
        server_drain(p->server, SERVER_DRAIN_TLS);
    } else if (was == PROXY_WITHHOLDING && (is_late || !engine_has_jobs(p->engine))) {
        uint64_t left_ns = cb_excess(p->phase_ends_ns, cb_clock_boottime_ns(p->clock));
        enter(p, PROXY_DRAINING, cb_min(left_ns, LAST_COMMANDS_NS));
        server_drain(p->server, SERVER_DRAIN_ALL);
    } else if (was == PROXY_DRAINING && (is_late || server_count_draining(p->server) == 0)) {
        end_draining(p);
    } else if (was == PROXY_QUIESCING && engine_is_quiescent(p->engine)) {
        hand_over(p);
    } else if (was == PROXY_QUIESCING && is_late) {
        log_loss("the cluster has not replied to the last commands");
        close_clients(p);
    } else if (was == PROXY_CLOSING && (is_late || engine_is_stopped(p->engine))) {
        p->phase = PROXY_GONE;
    }
    return p->phase != was;
}

/* ---- the new process ---- */

/* A generated name ends with "@" and the first listener. A reload can have replaced a namespace's
 * listener since the previous process started. */
static bool has_replaced_listener(const struct proxy_leave *p, struct cb_span previous)
{
    size_t len = strcspn(p->generated_name, "@") + 1;
    return p->listen->ports.items[0].is_namespace && previous.len > len &&
           memcmp(previous.ptr, p->generated_name, len) == 0;
}

/* Returns true if one of the two processes could not use the state file at its start. */
static bool has_missed_state(const struct proxy_leave *p, struct cb_span previous)
{
    const size_t digits = 16; /* of a saved name */
    struct cb_span listener = cb_span_str(p->unsaved_name + strcspn(p->unsaved_name, "@"));
    bool was_saved = previous.len > digits &&
                     cb_span_eq(cb_span(previous.ptr + digits, previous.len - digits), listener);
    return cb_span_eq(previous, cb_span_str(p->unsaved_name)) ||
           (was_saved && strcmp(p->generated_name, p->unsaved_name) == 0);
}

/* The clients' session belongs to the previous name, so another name would close them. */
static void inherit_name(struct proxy_leave *p, struct cb_span previous)
{
    char *name = p->generated_name;
    if (name != NULL && (has_replaced_listener(p, previous) || has_missed_state(p, previous))) {
        memcpy(name, previous.ptr, previous.len);
        name[previous.len] = '\0';
        engine_set_name(p->engine, name);
    }
}

static void restore(struct proxy_leave *p, const struct cb_parcel *parcel)
{
    struct cb_reader in;
    inherit_name(p, engine_saved_name(cb_buf_span(&parcel->bytes)));
    cb_reader_init(&in, cb_buf_span(&parcel->bytes));
    bool fits = engine_restore(p->engine, &in);
    for (size_t i = 0; i < parcel->n_fds; i++) {
        if (!fits) {
            (void)close(parcel->fds[i]);
        } else if (!server_restore(p->server, parcel->fds[i], &in)) {
            cb_die("coolbeans-proxy: the state that the previous process handed over is corrupt: "
                   "start the proxy again; clients must reconnect");
        }
    }
    if (fits) {
        cb_log(CB_LOG_INFO, "proxy.takes_over", "clients=%zu", parcel->n_fds);
    } else if (parcel->n_fds > 0) {
        log_loss(
            "the previous process had another name or first listener, or an incompatible version");
    }
}

void proxy_leave_take_over(struct proxy_leave *p)
{
    struct cb_parcel parcel = {.fds = NULL};
    if (p->listen->parcel_fd < 0) {
        return;
    }
    cb_service_unstore(PROXY_PARCEL_NAME);
    int err = cb_parcel_unpack(&parcel, p->listen->parcel_fd);
    (void)close(p->listen->parcel_fd);
    if (err == 0) {
        restore(p, &parcel);
    } else {
        log_loss(strerror(err));
    }
    cb_parcel_fini(&parcel);
}
