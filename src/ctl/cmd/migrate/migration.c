#include "ctl/cmd/migrate/migration.h"

#include <inttypes.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "ctl/client/ctl_resolve.h"

/* The ids that beanstalkd may still issue during a migration. */
#define MARGIN_MAX 100000000
#define MARGIN_MIN 10000000
#define LOCK_RETRY_MS 100

static void fini(void *data)
{
    struct migration *m = data;
    beanstalk_close(&m->old);
    beanstalk_close(&m->proxy);
    cb_buf_fini(&m->proxy_error);
    ctl_leader_close(m->leader);
    json_decref(m->new_ids);
}

static bool connect_old(struct migration *m)
{
    struct cb_buf *error = &m->cli->error;
    const char *failure = beanstalk_connect(&m->old, m->address, m->cli->timeout_ns);
    if (failure != NULL) {
        return CB_FAIL(error,
                       "cannot connect to beanstalkd at %s: %s. To load the binlog of a "
                       "stopped beanstalkd, run 'coolbeans import DIR'",
                       m->address, failure);
    }
    if (!beanstalk_ask(&m->old, "coolbeans-cluster")) {
        return false;
    }
    if (beanstalk_said(&m->old, "OK")) {
        return CB_FAIL(error, "%s is a coolbeans proxy; give the address of beanstalkd itself",
                       m->address);
    }
    return beanstalk_expect(&m->old, "UNKNOWN_COMMAND") && migration_refresh(m);
}

struct migration *migration_open(struct cli *cli)
{
    struct migration *m = cli_own(cli, sizeof(*m), fini);
    m->cli = cli;
    m->address = cli->operands[0];
    m->old = (struct beanstalk){.fd = -1, .error = &cli->error};
    m->proxy = (struct beanstalk){.fd = -1, .error = &m->proxy_error};
    m->new_ids = json_array();
    if (!connect_old(m) || (m->targets = ctl_resolve(cli)) == NULL) {
        return NULL;
    }
    m->leader = ctl_leader_open(m->targets, &cli->error);
    return m;
}

bool migration_refresh(struct migration *m)
{
    return beanstalk_source_read(&m->old, &m->server);
}

bool migration_unlock(struct migration *m)
{
    return beanstalk_ask(&m->old, "ignore " BEANSTALK_OWN_TUBE) &&
           beanstalk_expect(&m->old, "WATCHING");
}

static bool try_lock(struct migration *m, bool *is_locked)
{
    struct beanstalk *old = &m->old;
    if (!beanstalk_ask(old, "watch " BEANSTALK_OWN_TUBE) || !beanstalk_expect(old, "WATCHING") ||
        !beanstalk_ask(old, "stats-tube " BEANSTALK_OWN_TUBE) || !beanstalk_expect(old, "OK")) {
        return false;
    }
    *is_locked = beanstalk_stat_number(old, "current-watching") == 1;
    return (*is_locked || migration_unlock(m)) && migration_refresh(m);
}

bool migration_lock(struct migration *m)
{
    uint64_t progress_ns = uv_hrtime();
    for (unsigned tries = 1;; tries++) {
        uint64_t deletes = m->server.deletes;
        bool is_locked;
        if (!try_lock(m, &is_locked)) {
            return false;
        }
        if (is_locked) {
            return true;
        }
        progress_ns = m->server.deletes != deletes ? uv_hrtime() : progress_ns;
        if (uv_hrtime() - progress_ns > 2 * m->cli->timeout_ns) {
            return CB_FAIL(&m->cli->error,
                           "another 'coolbeans migrate', or another client, watches the tube "
                           "%s on %s and makes no progress; stop it and try again",
                           BEANSTALK_OWN_TUBE, m->address);
        }
        if (tries == 10) {
            fprintf(stderr, "waiting: another 'coolbeans migrate' is working on %s\n", m->address);
        }
        /* Two commands that have both backed off must not retry in step. */
        uv_sleep((unsigned)(1 + cb_hash_u64(uv_hrtime() + (uint64_t)getpid()) % LOCK_RETRY_MS));
    }
}

/* Leaves half of the remaining 31-bit ids to the cluster: some clients parse ids as int32. */
static uint64_t default_ids_below(uint64_t highest_id)
{
    uint64_t half = highest_id < INT32_MAX ? (INT32_MAX - highest_id) / 2 : MARGIN_MAX;
    return highest_id + 1 + cb_clamp(half, MARGIN_MIN, MARGIN_MAX);
}

bool migration_find_highest_id(struct migration *m)
{
    uint64_t base;
    m->knows_highest_id = beanstalk_source_find_id_base(&m->old, &m->server, &base);
    if (m->old.fd < 0 || !migration_refresh(m)) {
        return false;
    }
    m->highest_id = m->knows_highest_id ? base + m->server.puts : 0;
    return true;
}

static bool check_durable(struct migration *m)
{
    uint64_t ignored;
    const struct wire_status *status = ctl_leader_status(m->leader);
    return status == NULL || !wire_status_find(status, "temporary", &ignored) ||
           CB_FAIL(&m->cli->error,
                   "this server is temporary, and would lose the migrated jobs when it stops; "
                   "start it with a data directory (-b DIR)");
}

bool migration_reserve_ids(struct migration *m, uint64_t ids_below)
{
    struct cb_buf *error = &m->cli->error;
    bool is_found;
    if (!ctl_load_find(m->leader, m->server.id, &is_found, &m->record) || !check_durable(m)) {
        return false;
    }
    /* With a binlog the search puts a job, which would look like a producer that is still there. */
    if ((!is_found || !m->server.has_binlog) && !migration_find_highest_id(m)) {
        return false;
    }
    if (is_found) {
        return true;
    }
    if (ids_below == 0 && !m->knows_highest_id) {
        return CB_FAIL(error,
                       "cannot find the highest job id of %s, because it refuses puts. Run "
                       "'coolbeans migrate start %s --ids-below N' with an N above all its ids",
                       m->address, m->address);
    }
    if (ids_below != 0 && ids_below <= m->highest_id) {
        return CB_FAIL(error, "%s has issued ids up to %" PRIu64 "; raise --ids-below", m->address,
                       m->highest_id);
    }
    ids_below = ids_below != 0 ? ids_below : default_ids_below(m->highest_id);
    return ctl_load_begin(m->leader, m->server.id, ids_below, false, CB_SPAN_NULL, &m->record);
}
