#include "ctl/bench/bench_loop.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_assert.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_clock.h"
#include "ctl/bench/bench_load.h"
#include "ctl/bench/bench_socket.h"

#define RECEIVE_LEN 65536
#define EVENTS 256
#define NS_PER_S UINT64_C(1000000000)
#define PATIENCE_NS (30 * NS_PER_S) /* a cluster may lose its leader, and find another */

struct connection {
    struct bench_client client;
    int fd;             /* -1: lost */
    bool waits_to_send; /* epoll says when there is room */
};

struct loop {
    struct bench_run *run;
    const struct bench_plan *plan;
    struct bench_load load;
    struct connection *connections;
    unsigned n;
    unsigned alive[BENCH_GROUPS];
    int epoll_fd;
    uint64_t told_ns;  /* the last line of progress */
    uint64_t heard_ns; /* the last answer */
    uint8_t *room;     /* what is received: one place for all */
};

/* ---- signals ---- */

static volatile sig_atomic_t is_stopped;

static void stop(int number)
{
    (void)number;
    is_stopped++;
}

void bench_catch_signals(void)
{
    static const int signals[] = {SIGINT, SIGTERM};
    struct sigaction action = {.sa_handler = stop};
    sigset_t set;
    sigemptyset(&set);
    for (unsigned i = 0; i < 2; i++) {
        sigaddset(&set, signals[i]);
        CB_ASSERT(sigaction(signals[i], &action, NULL) == 0);
    }
    CB_ASSERT(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
}

bool bench_was_stopped(void)
{
    bool was = is_stopped != 0;
    is_stopped = 0;
    return was;
}

/* ---- sockets ---- */

static uint64_t now_ns(void)
{
    return cb_clock_monotonic_ns(cb_clock_system());
}

static void lose(struct loop *l, struct connection *c, const char *why)
{
    bench_figures_error(l->run->figures, BENCH_PREPARE, why);
    bench_client_lose(&c->client);
    (void)close(c->fd); /* it is lost already */
    c->fd = -1;
    l->alive[c->client.group - l->plan->groups]--;
}

static void listen_for(struct loop *l, struct connection *c, int change, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = c};
    if (epoll_ctl(l->epoll_fd, change, c->fd, &event) != 0) {
        cb_die("cannot wait for a connection: %s", strerror(errno));
    }
}

static void flush(struct loop *l, struct connection *c)
{
    struct cb_span out = cb_buf_span(&c->client.out);
    if (c->fd < 0 || out.len == 0) {
        return;
    }
    ssize_t n = send(c->fd, out.ptr, out.len, MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN && errno != EINTR) {
        lose(l, c, "lost");
        return;
    }
    cb_buf_consume(&c->client.out, n > 0 ? (size_t)n : 0);
    bool waits = cb_buf_len(&c->client.out) > 0;
    if (waits != c->waits_to_send) {
        listen_for(l, c, EPOLL_CTL_MOD, waits ? EPOLLIN | EPOLLOUT : EPOLLIN);
        c->waits_to_send = waits;
    }
}

static void receive(struct loop *l, struct connection *c)
{
    l->heard_ns = now_ns();
    ssize_t n = recv(c->fd, l->room, RECEIVE_LEN, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (n <= 0) {
        lose(l, c, "lost");
    } else if (!bench_client_take(&c->client, cb_span(l->room, (size_t)n), l->heard_ns)) {
        lose(l, c, "made-no-sense");
    } else if (l->plan->batch > 1 && cb_buf_len(&c->client.out) == 0) {
        /* beanstalkd holds back the rest of a batch until it gets an ACK (Nagle's algorithm). */
        bench_socket_acknowledge(c->fd);
    } else {
        flush(l, c);
    }
}

/* epoll_pwait2 needs glibc 2.35 and Linux 5.11. Instead, epoll_pwait waits for whole milliseconds,
 * and ppoll for the remainder in the next turn. */
static int wait_for_events(const struct loop *l, struct epoll_event *events, uint64_t ns)
{
    uint64_t ms = (ns < NS_PER_S ? ns : NS_PER_S) / (NS_PER_S / 1000);
    sigset_t none;
    sigemptyset(&none);
    if (ms == 0 && ns > 0) {
        struct pollfd set = {.fd = l->epoll_fd, .events = POLLIN};
        int n = ppoll(&set, 1, &(struct timespec){.tv_nsec = (long)ns}, &none);
        if (n <= 0) {
            return n;
        }
    }
    return epoll_pwait(l->epoll_fd, events, EVENTS, (int)ms, &none);
}

/* One wait, of at most until then. */
static void turn(struct loop *l, uint64_t until_ns)
{
    struct epoll_event events[EVENTS];
    uint64_t now = now_ns();
    uint64_t wake_ns = bench_load_next_ns(&l->load);
    wake_ns = wake_ns < until_ns ? wake_ns : until_ns;
    uint64_t ns = wake_ns > now ? wake_ns - now : 0;
    int n = wait_for_events(l, events, ns);
    if (n < 0 && errno != EINTR) {
        cb_die("cannot wait for connections: %s", strerror(errno));
    }
    for (int i = 0; i < n; i++) {
        struct connection *c = events[i].data.ptr;
        if (c->fd >= 0 && (events[i].events & EPOLLOUT) != 0) {
            flush(l, c);
        }
        if (c->fd >= 0 && (events[i].events & ~(uint32_t)EPOLLOUT) != 0) {
            receive(l, c);
        }
    }
    for (struct bench_client *c; (c = bench_load_wake(&l->load, now_ns())) != NULL;) {
        flush(l, CB_CONTAINER(c, struct connection, client));
    }
}

static void open_group(struct loop *l, const struct bench_group *g)
{
    for (unsigned i = 0; i < g->count; i++) {
        struct connection *c = &l->connections[l->n++];
        c->fd = bench_socket_connect(l->plan->address);
        bench_client_init(&c->client, &l->load, g, i, now_ns());
        listen_for(l, c, EPOLL_CTL_ADD, EPOLLIN);
        flush(l, c);
    }
    l->alive[g - l->plan->groups] = g->count;
}

static void loop_open(struct loop *l)
{
    unsigned n = 0;
    for (unsigned i = 0; i < BENCH_GROUPS; i++) {
        n += l->plan->groups[i].count;
    }
    (void)prctl(PR_SET_TIMERSLACK, 1UL); /* else each wait of an open loop takes 50 us longer */
    l->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (l->epoll_fd < 0) {
        cb_die("cannot wait for connections: %s", strerror(errno));
    }
    l->connections = cb_calloc(n, sizeof(*l->connections));
    l->room = cb_malloc(RECEIVE_LEN);
    for (unsigned i = 0; i < BENCH_GROUPS; i++) {
        open_group(l, &l->plan->groups[i]);
    }
}

static void loop_close(struct loop *l)
{
    for (unsigned i = 0; i < l->n; i++) {
        if (l->connections[i].fd >= 0) {
            (void)close(l->connections[i].fd); /* all that counts has been answered */
        }
        bench_client_fini(&l->connections[i].client);
    }
    (void)close(l->epoll_fd);
    cb_free(l->connections);
    cb_free(l->room);
}

/* ---- the course of a run ---- */

/* A group of which nobody is left cannot go on, and others may wait for it. */
static bool is_broken(const struct loop *l)
{
    for (unsigned i = 0; i < BENCH_GROUPS; i++) {
        if (l->plan->groups[i].count > 0 && l->alive[i] == 0) {
            return true;
        }
    }
    return false;
}

static void tell(struct loop *l)
{
    struct bench_figures *f = l->run->figures;
    uint64_t now = now_ns();
    if (l->plan->is_quiet || now - l->told_ns < NS_PER_S) {
        return;
    }
    double seconds = (double)(now - l->told_ns) / 1e9;
    fprintf(stderr, "%5.0f s  %9.0f %s/s  p99 %9.3f ms  errors %llu\n",
            (double)(now - f->begin_ns) / 1e9, (double)f->lately->count / seconds,
            bench_op_name(f->shown), (double)bench_hist_quantile_ns(f->lately, 9900) / 1e6,
            (unsigned long long)f->n_errors);
    bench_hist_clear(f->lately);
    l->told_ns = now;
}

/* A server that is asked for help beside the run, and says nothing. */
static bool is_silent(struct loop *l, uint64_t now)
{
    if (!l->plan->gives_up || now - l->heard_ns < PATIENCE_NS) {
        return false;
    }
    bench_figures_error(l->run->figures, BENCH_PREPARE, "silent");
    return true;
}

/* Until that time, or the end of the turns; false when it was stopped or cannot go on. */
static bool go_until(struct loop *l, uint64_t until_ns)
{
    uint64_t now = now_ns();
    l->heard_ns = now;
    for (; is_stopped == 0 && !is_broken(l) && !is_silent(l, now); now = now_ns()) {
        if (now >= until_ns || bench_load_is_done(&l->load)) {
            return true;
        }
        turn(l, until_ns - now < NS_PER_S ? until_ns : now + NS_PER_S);
        if (l->told_ns > 0) {
            tell(l);
        }
    }
    return false;
}

static bool prepare(struct loop *l)
{
    uint64_t until_ns = now_ns() + PATIENCE_NS;
    while (l->load.unprepared > 0 && is_stopped == 0 && !is_broken(l)) {
        if (now_ns() >= until_ns) {
            cb_die("%s did not reply within 30 s; check that it is a working beanstalkd or "
                   "coolbeans proxy",
                   l->plan->address);
        }
        turn(l, until_ns);
    }
    return is_stopped == 0 && !is_broken(l);
}

static void begin(struct loop *l)
{
    bench_load_begin(&l->load, now_ns());
    for (unsigned i = 0; i < l->n; i++) {
        if (l->connections[i].fd >= 0) {
            bench_client_go(&l->connections[i].client, now_ns());
            flush(l, &l->connections[i]);
        }
    }
}

static void edge(struct loop *l, bool is_end)
{
    if (l->run->at_edge != NULL) {
        l->run->at_edge(l->run->ctx, is_end);
    }
}

static bool warm_up(struct loop *l)
{
    if (l->plan->warm_up_ns == 0) {
        return true;
    }
    begin(l);
    return go_until(l, now_ns() + l->plan->warm_up_ns);
}

/* What counts. A run without an end in time begins with short slices, which grow. */
static void measure(struct loop *l)
{
    struct bench_figures *f = l->run->figures;
    uint64_t length_ns = l->plan->length_ns;
    edge(l, false);
    uint64_t start_ns = now_ns();
    uint64_t end_ns = length_ns > 0 ? start_ns + length_ns : UINT64_MAX;
    l->told_ns = start_ns;
    bench_figures_open(f, start_ns, length_ns > 0 ? length_ns / BENCH_SLICES + 1 : NS_PER_S / 100);
    if (!l->load.has_begun) {
        begin(l);
    }
    (void)go_until(l, end_ns); /* the figures so far count whatever ended it */
    uint64_t now = now_ns();
    now = now < end_ns ? now : end_ns;
    bench_figures_close(f, now);
    edge(l, true);
    if (l->plan->rate > 0 && l->load.turns_left > 0) {
        uint64_t missed = bench_pace_missed(&l->load.pace, now);
        f->unsent = missed < l->load.turns_left ? missed : l->load.turns_left;
    }
}

/* What was due in time counts, however late its answer is. */
static void wait_for_answers(struct loop *l)
{
    uint64_t until_ns = now_ns() + PATIENCE_NS;
    sig_atomic_t stopped = is_stopped;
    l->load.is_over = true;
    while (l->load.owed > 0 && now_ns() < until_ns && is_stopped == stopped) {
        turn(l, until_ns);
    }
    for (; l->load.owed > 0; l->load.owed--) {
        bench_figures_error(l->run->figures, BENCH_PREPARE, "without-an-answer");
    }
}

void bench_loop_run(struct bench_run *run)
{
    struct loop l = {.run = run, .plan = run->speech->plan};
    bench_load_init(&l.load, run->speech, run->figures);
    loop_open(&l);
    if (prepare(&l) && warm_up(&l)) {
        measure(&l);
    }
    wait_for_answers(&l);
    run->found = l.load.found;
    loop_close(&l);
}
