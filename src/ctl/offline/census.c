#include "ctl/offline/census.h"

#include <stdlib.h>

#include "ctl/offline/survivor.h"
#include "node/replica/replica_uv.h"

bool census_has_log(const char *dir)
{
    return !replica_uv_is_empty(dir);
}

uint64_t census_cluster(const char *dir)
{
    char path[PATH_MAX];
    struct store_identity owner;
    struct store_error err;
    datadir_path(dir, "state", path);
    bool is_known = census_has_log(dir) && store_lmdb_identity(path, &owner, &err) == STORE_OK;
    return is_known ? strtoull(owner.cluster, NULL, 16) : 0;
}

bool census_owner(const char *dir, char name[static CB_NODE_NAME_MAX + 1])
{
    char path[PATH_MAX];
    struct store_identity owner;
    struct store_error err;
    datadir_path(dir, "state", path);
    bool is_known = store_lmdb_identity(path, &owner, &err) == STORE_OK;
    (void)snprintf(name, CB_NODE_NAME_MAX + 1, "%.*s", CB_NODE_NAME_MAX,
                   is_known ? owner.node : "");
    return is_known;
}

static bool has_applied_entries(const char *dir)
{
    char path[PATH_MAX];
    struct store_identity owner;
    struct store_error err;
    struct store_meta meta;
    struct datadir d;
    datadir_path(dir, "state", path);
    if (store_lmdb_identity(path, &owner, &err) == STORE_NOT_FOUND) {
        return false;
    }
    datadir_open(&d, dir, "", NULL, NULL);
    store_durable(d.store, &meta);
    datadir_close(&d);
    return meta.index > 0;
}

bool census_has_diverged(const char *dir)
{
    struct datadir d;
    struct store_error err;
    struct cb_buf why = CB_BUF_NULL;
    if (census_cluster(dir) == 0) {
        return false;
    }
    datadir_open(&d, dir, "", NULL, NULL);
    bool is_recorded = store_get_local(d.store, "differs", &why, &err) == STORE_OK;
    datadir_close(&d);
    cb_buf_fini(&why);
    return is_recorded;
}

bool census_take(const char *dir, struct census *out, struct cb_buf *error)
{
    *out = (struct census){0};
    if (!datadir_is_unfinished(dir) && !census_has_log(dir) && !has_applied_entries(dir)) {
        return true;
    }
    struct survivor s;
    struct jsm_view v;
    bool ok = survivor_open(&s, dir, error);
    if (ok) {
        jsm_read_stats(s.machine, &v);
        out->jobs = v.ready + v.reserved + v.delayed + v.buried;
        out->members = s.roster.n;
    }
    survivor_close(&s);
    return ok;
}
