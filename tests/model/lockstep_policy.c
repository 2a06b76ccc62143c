#include "model/lockstep_policy.h"

#include <stdlib.h>

#include "common/base/cb_caps.h"
#include "common/base/cb_limits.h"

#define POLICIES_MAX 4

static struct cb_policy_value
make_value(struct cb_rng *rng, enum cb_policy_key key, struct cb_span tube)
{
    struct cb_policy_value v = {.is_set = true, .n = 1 + cb_rng_below(rng, 4)};
    switch (cb_policy_specs[key].syntax) {
    case CB_SYNTAX_COUNT:
        v.n *= key == CB_POLICY_MAX_JOBS ? 5 : 1;
        break;
    case CB_SYNTAX_YES_NO:
    case CB_SYNTAX_NO_YES:
    case CB_SYNTAX_KEEP_UPDATE:
    case CB_SYNTAX_TUBE:
        v.n = 1;
        v.text = key == CB_POLICY_DEAD_LETTER ? tube : CB_SPAN_NULL;
        break;
    case CB_SYNTAX_TIME_RANGE:
        v.second = v.n + cb_rng_below(rng, 8);
        break;
    case CB_SYNTAX_UNIQUE:
        v.text = cb_span_str(v.n == 1 ? "a.b" : "");
        v.n = 1;
        break;
    case CB_SYNTAX_PATH:
        v.text = cb_span_str(v.n == 1 ? "a.b" : "c");
        v.n = 1;
        break;
    case CB_SYNTAX_TIME:
        v.n *= 2;
        break;
    case CB_SYNTAX_SIZE:
        v.n *= 300;
        break;
    case CB_SYNTAX_RATE:
        v.second = cb_rng_chance(rng, 1, 8) ? 60 : 1;
        v.n *= v.second > 1 ? 6 : 1;
        break;
    }
    return cb_rng_chance(rng, 1, 8) ? (struct cb_policy_value){.is_set = true} : v;
}

/* A few sets keep the keys that conflict with this one, and are refused. */
static void add_batches(struct cb_rng *rng, struct cb_policy *p)
{
    p->values[CB_POLICY_GROUP_LAST] =
        (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("z")};
    if (!cb_rng_chance(rng, 1, 10)) {
        p->values[CB_POLICY_GROUP] = p->values[CB_POLICY_GROUP_LAST];
        p->values[CB_POLICY_GROUP].text = cb_span_str("c");
        p->values[CB_POLICY_ORDERED] = (struct cb_policy_value){.is_set = true};
        p->values[CB_POLICY_UNIQUE] = (struct cb_policy_value){.is_set = true};
    }
}

/* `debounce` acts only if two puts of a key both have a delay. */
uint32_t lockstep_undelayed_percent(const struct model *m)
{
    return cb_policies_have(&m->policies, CB_POLICY_DEBOUNCE) ? 25 : 60;
}

struct cb_span lockstep_pattern(struct cb_rng *rng)
{
    static const char *const patterns[] = {"*", "t*", "tube-*", "tube-1*", "default*"};
    return cb_span_str(patterns[cb_rng_below(rng, 5)]);
}

void lockstep_policies(struct cb_rng *rng,
                       const struct cb_span *tubes,
                       uint32_t n_tubes,
                       uint32_t level,
                       struct cb_buf *out)
{
    struct cb_policy all[POLICIES_MAX] = {0};
    uint32_t n = 0;
    for (uint64_t tries = cb_rng_below(rng, POLICIES_MAX + 1); tries > 0; tries--) {
        bool is_prefix = cb_rng_chance(rng, 1, 3);
        struct cb_policy p = {.pattern = is_prefix ? lockstep_pattern(rng)
                                                   : tubes[cb_rng_below(rng, n_tubes)]};
        uint32_t keys_in_six = cb_rng_chance(rng, 1, 3) ? 5 : 2; /* some show how keys interact */
        for (unsigned key = 0; key < CB_POLICY_KEY_END; key++) {
            bool is_known = cb_policy_specs[key].level <= level || cb_rng_chance(rng, 1, 20);
            if (is_known && key != CB_POLICY_GROUP_LAST && cb_rng_chance(rng, keys_in_six, 6)) {
                p.values[key] =
                    make_value(rng, (enum cb_policy_key)key, tubes[cb_rng_below(rng, n_tubes)]);
            }
        }
        if (p.values[CB_POLICY_DEBOUNCE].n > 0 && cb_rng_chance(rng, 3, 4)) { /* it needs these */
            p.values[CB_POLICY_DEBOUNCE].n = 1 + cb_rng_below(rng, 4);
            p.values[CB_POLICY_UNIQUE] =
                (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("a.b")};
            p.values[CB_POLICY_ON_DUPLICATE] = (struct cb_policy_value){.is_set = true, .n = 1};
            if (cb_rng_chance(rng, 3, 4)) { /* a put of another group replaces the job */
                p.values[CB_POLICY_GROUP] =
                    (struct cb_policy_value){.is_set = true, .n = 1, .text = cb_span_str("c")};
            }
        }
        struct cb_policy_value *releases = &p.values[CB_POLICY_COUNT_RELEASES];
        if (releases->n > 0 && cb_rng_chance(rng, level >= JSM_LEVEL_KEPT_MOVES ? 60 : 1, 100)) {
            releases->n = CB_COUNT_RELEASES_ERRORS;
        }
        bool has_batches = cb_policy_specs[CB_POLICY_GROUP_LAST].level <= level;
        if (cb_rng_chance(rng, 1, has_batches ? 5 : 200)) {
            add_batches(rng, &p);
        }
        bool is_new = true;
        for (uint32_t i = 0; i < n; i++) {
            is_new = is_new && cb_policy_compare(&all[i], &p) != 0;
        }
        all[n] = p;
        n += is_new;
    }
    qsort(all, n, sizeof(all[0]), cb_policy_compare);
    for (uint32_t i = 0; i < n; i++) {
        cb_policy_encode(out, &all[i]);
    }
}

bool lockstep_has_keys(struct cb_span policies, struct cb_span tube, const bool *wants)
{
    struct cb_policies set;
    bool is_valid = cb_policies_decode(&set, policies) == CB_POLICIES_OK;
    bool has_all = true;
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END && has_all; key++) {
        has_all =
            !wants[key] || (is_valid && cb_policy_get(cb_policies_match(&set, tube), key) != NULL);
    }
    cb_policies_fini(&set);
    return has_all;
}

/* The model and the machine count places differently, so loaded places are far apart. */
void lockstep_loaded_group(struct cb_rng *rng, const struct model *m, struct cb_extras *x)
{
    x->group = cb_span(&"125"[cb_rng_below(rng, 3)], 1);
    x->place = cb_rng_chance(rng, 20, 100) ? 0 : cb_rng_below(rng, (m->last_order >> 32) + 3) << 32;
    x->is_last = x->place == 0 && m->level >= JSM_LEVEL_KEPT_MOVES && cb_rng_chance(rng, 50, 100);
}

struct cb_command lockstep_caps(struct cb_rng *rng, const struct model *m, struct cb_span ns)
{
    struct cb_caps caps = {.ns = ns};
    for (uint32_t i = 0; i < m->n_jobs; i++) {
        if (model_is_in_namespace(m->jobs[i]->tube, ns)) {
            caps.jobs++;
            caps.bytes += m->jobs[i]->body.len;
        }
    }
    caps.jobs = cb_rng_chance(rng, 1, 2) ? cb_rng_below(rng, caps.jobs + 5) : 0;
    caps.bytes = cb_rng_chance(rng, 1, 3) ? caps.bytes + cb_rng_below(rng, 300) : 0;
    return cb_caps_command(&caps, cb_rng_chance(rng, 2, 3)
                                      ? CB_CAPS_JOBS | CB_CAPS_BYTES
                                      : (uint32_t)cb_rng_below(rng, CB_CAPS_FLAGS + 1));
}

bool lockstep_has_failed(const struct model *m, const struct model_job *j)
{
    (void)m;
    return j->state == CB_STATE_BURIED || j->origin.len > 0;
}

const struct model_job *lockstep_pick_job(struct cb_rng *rng,
                                          const struct model *m,
                                          bool (*wanted)(const struct model *m,
                                                         const struct model_job *j))
{
    if (m->n_jobs == 0) {
        return NULL;
    }
    uint64_t start = cb_rng_below(rng, m->n_jobs);
    for (uint32_t i = cb_rng_chance(rng, 1, 10) ? m->n_jobs : 0; i < m->n_jobs; i++) {
        if (wanted(m, m->jobs[(start + i) % m->n_jobs])) {
            return m->jobs[(start + i) % m->n_jobs];
        }
    }
    return m->jobs[start];
}
