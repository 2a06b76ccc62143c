/* The features that a put passes: resend-window, dedup-window, unique, and then the capacity. */
#include "node/jsm/features/capacity.h"
#include "node/jsm/features/group.h"
#include "node/jsm/features/unique.h"
#include "node/jsm/features/window.h"
#include "node/jsm/seam/seam.h"

static void put_if_admitted(struct jsm_put *p)
{
    if (jsm_admit_put(p, 1, p->body.len)) {
        jsm_put_create(p);
    }
}

static void put_if_unique(struct jsm_put *p)
{
    uint8_t key[CB_SHA256_SIZE];
    uint8_t name[CB_GROUP_NAME_MAX];
    p->key_digest = jsm_unique_key(p->tube, p->body, key);
    p->group_name = jsm_group_of_put(p, name);
    if (!jsm_unique_put(p)) {
        put_if_admitted(p);
    }
    p->key_digest = p->group_name = CB_SPAN_NULL;
}

static void put_if_no_duplicate(struct jsm_put *p, struct jsm_slow_workers *slow)
{
    uint8_t digest[CB_SHA256_SIZE];
    if (cb_policy_get(p->tube->policy, CB_POLICY_DEDUP_WINDOW) == NULL) {
        put_if_unique(p);
    } else if (!jsm_dedup_absorb(p, digest, slow)) {
        put_if_unique(p);
        /* A body that `unique` has absorbed never runs, so it must not block a later put. */
        if (p->id != 0 && !p->is_absorbed) {
            jsm_dedup_remember(p, digest);
        }
    }
}

static void put_if_no_resend(struct jsm_put *p)
{
    uint8_t digest[CB_SHA256_SIZE];
    struct jsm_slow_workers slow;
    slow.n = 0;
    if (p->conn == NULL || cb_policy_get(p->tube->policy, CB_POLICY_RESEND_WINDOW) == NULL) {
        put_if_no_duplicate(p, &slow);
        return;
    }
    if (!jsm_resend_absorb(p, digest, &slow)) {
        put_if_no_duplicate(p, &slow);
    }
    jsm_resend_track(p, digest, &slow);
}

void jsm_on_put(struct jsm_put *p)
{
    if (p->conn != NULL) {
        jsm_resend_received(p->conn, p->command->position);
    }
    /* While space is short the leader logs puts without their bodies, so none can be compared. */
    if (p->tube->policy == NULL || (p->conn != NULL && jsm_is_short_of_space(p->tube->machine))) {
        put_if_admitted(p);
    } else if (p->source == JSM_PUT_BY_CLUSTER) {
        put_if_unique(p); /* equal bodies of a schedule are separate runs */
    } else {
        put_if_no_resend(p);
    }
}
