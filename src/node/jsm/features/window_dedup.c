/* dedup-window: a put whose body was put into the same tube a short time ago. */
#include "node/jsm/features/policy.h"
#include "node/jsm/features/window.h"

static struct jsm_remembered *find(const struct jsm *m, const uint8_t digest[CB_SHA256_SIZE])
{
    return cb_map_get(&m->windows->by_body, jsm_digest_slot(digest));
}

bool jsm_dedup_absorb(struct jsm_put *p,
                      uint8_t digest[CB_SHA256_SIZE],
                      struct jsm_slow_workers *slow)
{
    struct jsm_tube *t = p->tube;
    struct jsm *m = t->machine;
    const struct cb_policy_value *window = cb_policy_get(t->policy, CB_POLICY_DEDUP_WINDOW);
    cb_sha256_labelled(jsm_tube_name(t), p->body, digest);
    const struct jsm_remembered *r = find(m, digest);
    /* The window may have changed since the first put. Both must cover this one. */
    if (r == NULL || memcmp(r->digest, digest, CB_SHA256_SIZE) != 0 ||
        !jsm_remembered_is_valid(m, r) || m->now_ns - r->put_ns >= window->n * CB_NS_PER_S ||
        !jsm_remembered_absorbs(r, t, p->conn)) {
        return false;
    }
    jsm_policy_count(m, window, CB_ACTION_RESEND);
    *slow = jsm_remembered_slow(r);
    jsm_put_reply(p, r->id);
    return true;
}

void jsm_dedup_remember(const struct jsm_put *p, const uint8_t digest[CB_SHA256_SIZE])
{
    struct jsm_remembered *earlier = find(p->tube->machine, digest);
    if (earlier != NULL) {
        jsm_remembered_forget(p->tube->machine, earlier);
    }
    (void)jsm_remember(p->tube, CB_POLICY_DEDUP_WINDOW, digest, p->id);
}
