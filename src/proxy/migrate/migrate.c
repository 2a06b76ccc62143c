#include "proxy/migrate/migrate.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_log.h"
#include "proxy/migrate/migrate_relay.h"

/* An old server that does not reply within this time is treated as down. */
#define SILENCE_NS (10 * CB_NS_PER_S)

#define STACK_SIZE (256 * CB_KIB)
#define LOOK_EVERY_US 500000
#define LOOKS_PER_REPORT 120
#define POLL_US 5000
#define STOP_POLLS 200

enum old_state { OLD_UNSEEN, OLD_DOWN, OLD_WRONG, OLD_HAS_JOBS, OLD_EMPTY };

struct migrate {
    const char *address;
    _Atomic enum old_state state;
    atomic_uint relays;
};

/* Signals are the loop's, so no call of these threads is interrupted by one. */
static bool spawn(void *(*run)(void *arg), void *arg)
{
    pthread_t thread;
    pthread_attr_t attr;
    sigset_t all;
    CB_ASSERT(sigfillset(&all) == 0 && pthread_attr_init(&attr) == 0);
    bool ok = pthread_attr_setsigmask_np(&attr, &all) == 0 &&
              pthread_attr_setstacksize(&attr, STACK_SIZE) == 0 &&
              pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED) == 0 &&
              pthread_create(&thread, &attr, run, arg) == 0;
    (void)pthread_attr_destroy(&attr);
    return ok;
}

/* ---- the watch ---- */

static enum old_state look(const struct migrate *m, struct beanstalk *old)
{
    if (!beanstalk_is_open(old)) {
        /* A proxy knows this command. Were it this one, each relay would start another. */
        if (beanstalk_connect(old, m->address, SILENCE_NS) != NULL ||
            !beanstalk_ask(old, "coolbeans-cluster")) {
            return OLD_DOWN;
        }
        if (!beanstalk_said(old, "UNKNOWN_COMMAND")) {
            beanstalk_close(old);
            return OLD_WRONG;
        }
    }
    if (!beanstalk_ask(old, "stats") || !beanstalk_said(old, "OK")) {
        return OLD_DOWN;
    }
    uint64_t jobs = beanstalk_stat_number(old, "current-jobs-ready") +
                    beanstalk_stat_number(old, "current-jobs-reserved") +
                    beanstalk_stat_number(old, "current-jobs-delayed") +
                    beanstalk_stat_number(old, "current-jobs-buried");
    return jobs > 0 ? OLD_HAS_JOBS : OLD_EMPTY;
}

static void report(const char *from, enum old_state state, const struct beanstalk *old)
{
    if (state == OLD_HAS_JOBS) {
        cb_log(CB_LOG_INFO, "migrate.left",
               "from=%s ready=%" PRIu64 " reserved=%" PRIu64 " delayed=%" PRIu64 " buried=%" PRIu64,
               from, beanstalk_stat_number(old, "current-jobs-ready"),
               beanstalk_stat_number(old, "current-jobs-reserved"),
               beanstalk_stat_number(old, "current-jobs-delayed"),
               beanstalk_stat_number(old, "current-jobs-buried"));
    } else if (state == OLD_EMPTY) {
        cb_log(CB_LOG_INFO, "migrate.empty",
               "from=%s producers=%" PRIu64
               " todo=\"once nobody puts jobs there, stop it and drop --migrate-from\"",
               from, beanstalk_stat_number(old, "current-producers"));
    } else {
        cb_log(CB_LOG_WARN, "migrate.unreached",
               "from=%s why=\"%s\" effect=\"workers get the cluster's jobs alone\"", from,
               state == OLD_WRONG ? "it is no beanstalkd" : "it does not answer");
    }
}

static void *watch(void *arg)
{
    struct migrate *m = arg;
    struct beanstalk old = {.fd = -1};
    for (unsigned looks = 0;; looks++) {
        enum old_state state = look(m, &old);
        if (atomic_exchange(&m->state, state) != state || looks % LOOKS_PER_REPORT == 0) {
            report(m->address, state, &old);
        }
        (void)usleep(LOOK_EVERY_US);
    }
    return NULL;
}

struct migrate *migrate_start(const char *address)
{
    struct migrate *m = cb_calloc(1, sizeof(*m));
    m->address = address;
    if (!spawn(watch, m)) {
        cb_die("--migrate-from: cannot start a thread; raise the limit of tasks");
    }
    return m;
}

/* ---- the relays ---- */

/* Only the watch tries a server that is down, so that workers do not wait for it. */
static bool connect_old(void *data, struct beanstalk *old)
{
    const struct migrate *m = data;
    while (m->state == OLD_UNSEEN) {
        (void)usleep(POLL_US);
    }
    return m->state >= OLD_HAS_JOBS && beanstalk_connect(old, m->address, SILENCE_NS) == NULL;
}

static void *serve(void *arg)
{
    struct migrate_relay *r = arg;
    struct migrate *m = r->data;
    migrate_relay_run(r);
    cb_free(r);
    m->relays--;
    return NULL;
}

int migrate_adopt(void *migrate, int client)
{
    struct migrate *m = migrate;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
        return -1;
    }
    struct migrate_relay *r = cb_malloc(sizeof(*r));
    *r = (struct migrate_relay){
        .client.fd = fcntl(client, F_DUPFD_CLOEXEC, 0),
        .cluster.fd = pair[0],
        .old.fd = -1,
        .connect_old = connect_old,
        .data = m,
    };
    m->relays++;
    bool blocks = r->client.fd >= 0 && fcntl(r->client.fd, F_SETFL, 0) == 0;
    if (blocks && spawn(serve, r)) {
        return pair[1];
    }
    m->relays--;
    beanstalk_close(&r->client);
    beanstalk_close(&r->cluster);
    (void)close(pair[1]);
    cb_free(r);
    return -1;
}

void migrate_stop(struct migrate *m)
{
    for (int i = 0; i < STOP_POLLS && m->relays > 0; i++) {
        (void)usleep(POLL_US);
    }
}
