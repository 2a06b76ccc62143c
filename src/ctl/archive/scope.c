#include "ctl/archive/scope.h"

#include "common/base/cb_caps.h"
#include "common/base/cb_extras.h"
#include "common/base/cb_list.h"
#include "common/base/cb_namespace.h"
#include "common/base/cb_policy.h"
#include "common/base/cb_schedule.h"

bool scope_join(struct cb_span ns,
                struct cb_span tube,
                uint8_t text[static CB_TUBE_NAME_MAX],
                struct cb_span *out,
                struct cb_buf *error)
{
    *out = cb_namespace_join(ns, tube, text);
    return out->len > 0 ||
           (error != NULL &&
            CB_FAIL(error,
                    "the name of the tube %.*s has %zu bytes, but the namespace %.*s allows "
                    "%zu; nothing was changed. Select other tubes with --tube, or use a "
                    "namespace with a shorter name",
                    (int)tube.len, (const char *)tube.ptr, tube.len, (int)ns.len,
                    (const char *)ns.ptr, CB_TUBE_NAME_MAX - 1 - ns.len));
}

/* Returns the name that the next sink gets for a tube or a pattern; empty if it is left out. */
static struct cb_span pass(const struct scope *s, struct cb_span name)
{
    struct cb_span inside = cb_namespace_strip(s->ns, name);
    return inside.len > 0 && s->mode == SCOPE_SELECT ? name : inside;
}

static bool on_begin(struct archive_sink *sink, const struct archive_head *head)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    struct cb_buf pauses = CB_BUF_NULL;
    struct archive_pause pause;
    for (struct cb_span rest = head->pauses; archive_pause_next(&rest, &pause);) {
        pause.tube = pass(s, pause.tube);
        if (pause.tube.len > 0) {
            archive_pause_add(&pauses, &pause);
        }
    }
    struct archive_head own = *head;
    own.pauses = cb_buf_span(&pauses);
    bool ok = s->next->begin(s->next, &own);
    cb_buf_fini(&pauses);
    return ok;
}

static bool prefix_job(struct archive_sink *sink, const struct archive_job *job)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    uint8_t text[CB_TUBE_NAME_MAX];
    struct archive_job own = *job;
    return scope_join(s->ns, job->tube, text, &own.tube, s->error) ? s->next->job(s->next, &own)
                                                                   : s->error == NULL;
}

static bool select_job(struct archive_sink *sink, const struct archive_job *job)
{
    struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    struct archive_job own = *job;
    struct cb_extras x;
    CB_ASSERT(cb_extras_decode(job->extras, &x));
    own.tube = pass(s, job->tube);
    if (own.tube.len == 0) {
        if (cb_namespace_contains(s->ns, x.origin) && s->strays++ == 0) {
            memcpy(s->stray_tube, job->tube.ptr, job->tube.len);
        }
        return true;
    }
    struct cb_buf extras = CB_BUF_NULL;
    if (s->mode == SCOPE_STRIP && x.origin.len > 0) {
        x.origin = pass(s, x.origin);
        cb_extras_put(&extras, &x, UINT32_MAX);
        own.extras = cb_buf_span(&extras);
    }
    bool ok = s->next->job(s->next, &own);
    cb_buf_fini(&extras);
    return ok;
}

/* Appends a policy under that pattern. A dead-letter tube may have no name in the namespace. */
static void
put_policy(const struct scope *s, struct cb_policy p, struct cb_span pattern, struct cb_buf *out)
{
    p.pattern = pattern;
    if (s->mode == SCOPE_STRIP) {
        p.values[CB_POLICY_DEAD_LETTER].is_set = false;
    }
    cb_policy_encode(out, &p);
}

/* Appends the values that apply to the entire namespace as the policy `*`. Returns the most
 * specific policy that has contributed, or NULL. */
static const struct cb_policy *
put_inherited(const struct scope *s, const struct cb_policies *set, struct cb_buf *out)
{
    const struct cb_span star = cb_span_str("*");
    uint8_t text[CB_TUBE_NAME_MAX];
    const struct cb_policy *root = cb_policies_match(set, cb_namespace_join(s->ns, star, text));
    struct cb_policy all = {0};
    for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
        const struct cb_policy_value *value = cb_policy_get(root, key);
        all.values[key] = value != NULL ? *value : all.values[key];
    }
    put_policy(s, all, star, out);
    return root;
}

static bool on_policies(struct archive_sink *sink, struct cb_span bytes)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    struct cb_buf own = CB_BUF_NULL;
    struct cb_policies set;
    CB_ASSERT(cb_policies_decode(&set, bytes) == CB_POLICIES_OK);
    const struct cb_policy *root = s->mode == SCOPE_STRIP ? put_inherited(s, &set, &own) : NULL;
    for (uint32_t i = 0; i < set.n; i++) {
        struct cb_span pattern = pass(s, set.all[i].pattern);
        if (pattern.len > 0 && &set.all[i] != root) {
            put_policy(s, set.all[i], pattern, &own);
        }
    }
    bool ok = archive_give_policies(s->next, cb_buf_span(&own));
    cb_policies_fini(&set);
    cb_buf_fini(&own);
    return ok;
}

/* A schedule belongs to its tube's namespace. It keeps its stored name, which orders the list. */
static bool on_schedules(struct archive_sink *sink, struct cb_span list)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    struct cb_buf own = CB_BUF_NULL;
    for (struct cb_schedule one; cb_schedule_take(&list, &one).len > 0;) {
        one.tube = pass(s, one.tube);
        if (one.tube.len > 0) {
            cb_schedule_put(&own, &one);
        }
    }
    bool ok = archive_give_schedules(s->next, cb_buf_span(&own));
    cb_buf_fini(&own);
    return ok;
}

static bool on_caps(struct archive_sink *sink, struct cb_span list)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    struct cb_buf own = CB_BUF_NULL;
    for (struct cb_caps caps; s->mode == SCOPE_SELECT && cb_caps_take(&list, &caps);) {
        if (cb_span_eq(caps.ns, s->ns)) {
            cb_caps_put(&own, &caps);
        }
    }
    bool ok = archive_give_caps(s->next, cb_buf_span(&own));
    cb_buf_fini(&own);
    return ok;
}

static bool on_end(struct archive_sink *sink, bool is_whole)
{
    const struct scope *s = CB_CONTAINER(sink, struct scope, sink);
    return s->next->end(s->next, is_whole);
}

struct archive_sink *
scope_sink(struct scope *s, struct cb_span ns, enum scope_mode mode, struct archive_sink *next)
{
    *s = (struct scope){.sink = {.begin = on_begin,
                                 .job = mode == SCOPE_PREFIX ? prefix_job : select_job,
                                 .end = on_end,
                                 .policies = on_policies,
                                 .schedules = on_schedules,
                                 .caps = on_caps},
                        .next = next,
                        .ns = ns,
                        .mode = mode};
    return ns.len > 0 ? &s->sink : next;
}
