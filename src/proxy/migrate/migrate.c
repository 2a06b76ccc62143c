#include "proxy/migrate/migrate.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"
#include "proxy/migrate/migrate_relay.h"
#include "proxy/migrate/migrate_watch.h"

#define STACK_SIZE (256 * CB_KIB)
#define POLL_US 5000
#define STOP_POLLS 200

struct migrate {
    struct migrate_shared shared;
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

struct migrate *migrate_start(const char *address, uint32_t job_size_max)
{
    struct migrate *m = cb_calloc(1, sizeof(*m));
    m->shared.address = address;
    m->shared.job_size_max = job_size_max;
    m->shared.drain_fd = eventfd(0, EFD_CLOEXEC);
    if (m->shared.drain_fd < 0 || !spawn(migrate_watch_run, &m->shared)) {
        cb_die("--migrate-from: cannot start a thread; raise the limits of tasks and open files");
    }
    return m;
}

void migrate_set_job_size_max(struct migrate *m, uint32_t size)
{
    m->shared.job_size_max = size;
}

struct migrate_report migrate_report(const struct migrate *m)
{
    if (m->shared.state < MIGRATE_HAS_JOBS) {
        return (struct migrate_report){0};
    }
    /* The watch resets quiet_s before it stores a new total, so the total is read first. */
    struct migrate_report report = {.source = m->shared.source, .total_jobs = m->shared.total_jobs};
    report.quiet_s = m->shared.quiet_s;
    return report;
}

static void *serve(void *arg)
{
    struct migrate_relay *r = arg;
    struct migrate *m = CB_CONTAINER(r->shared, struct migrate, shared);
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
        .shared = &m->shared,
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

void migrate_drain(struct migrate *m)
{
    m->shared.is_stopping = true;
    (void)eventfd_write(m->shared.drain_fd, 1); /* fails only if it is readable already */
}

void migrate_stop(struct migrate *m)
{
    for (int i = 0; i < STOP_POLLS && m->relays > 0; i++) {
        (void)usleep(POLL_US);
    }
}
