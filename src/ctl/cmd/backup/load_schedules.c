#include "ctl/cmd/backup/load_schedules.h"

#include "common/base/cb_hash.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_admin.h"
#include "ctl/jobs/ctl_schedules.h"

void load_schedules_select(const struct backup_run *r, struct survey *s)
{
    struct cb_buf all = cb_buf_take(&s->schedules);
    struct cb_schedule one;
    for (struct cb_span rest = cb_buf_span(&all); cb_schedule_take(&rest, &one).len > 0;) {
        bool is_selected = r->tubes.len == 0;
        for (size_t i = 0; i < r->tubes.len; i++) {
            is_selected |= cb_span_eq(one.tube, cb_span_str(r->tubes.items[i]));
        }
        if (is_selected && !r->no_schedules) {
            cb_schedule_put(&s->schedules, &one);
        }
    }
    cb_buf_fini(&all);
}

uint64_t load_schedules_source(const struct backup_run *r, const struct survey *s)
{
    const struct cb_span pieces[] = {cb_buf_span(&s->schedules),
                                     cb_span(&r->tally.head.taken_ns, sizeof(uint64_t)),
                                     cb_span_str(r->again != NULL ? r->again : "")};
    return pieces[0].len > 0 ? cb_hash_pieces(pieces, sizeof(pieces) / sizeof(pieces[0])) : 0;
}

bool load_schedules_check(struct backup_run *r,
                          const struct survey *s,
                          struct ctl_leader *leader,
                          const struct ctl_targets *targets)
{
    return cb_buf_len(&s->schedules) == 0 ||
           ctl_schedules_check_level(leader, targets, cb_buf_span(&s->schedules), "restoring") ||
           archive_fail(r->error, ", or add --no-schedules. Nothing was loaded");
}

uint64_t load_schedules_print(struct cb_span list, const char *lead, FILE *out)
{
    uint64_t n = 0;
    for (struct cb_schedule s; cb_schedule_take(&list, &s).len > 0; n++) {
        fprintf(out, "%s the %s schedule %.*s, for the tube %.*s\n", lead,
                s.is_paused ? "paused" : "active", CTL_TEXT(s.name), CTL_TEXT(s.tube));
    }
    return n;
}

static bool add_missing(void *saved, const struct ctl_schedules *before, struct cb_buf *changes)
{
    struct cb_schedule s;
    for (struct cb_span rest = *(struct cb_span *)saved; cb_schedule_take(&rest, &s).len > 0;) {
        if (ctl_schedules_find(before, s.name) == NULL) {
            cb_schedule_put(changes, &s);
        }
    }
    return true;
}

static void note_differences(struct cb_span saved, const struct ctl_schedule_change *c)
{
    for (struct cb_schedule s; cb_schedule_take(&saved, &s).len > 0;) {
        const struct ctl_schedule *own = ctl_schedules_find(&c->before, s.name);
        if (own != NULL ? !ctl_schedule_is_same(&own->definition, &s) : c->is_dry) {
            fprintf(stderr, "note: %s schedule %.*s\n",
                    own != NULL ? "the cluster keeps its own, different"
                                : "a repeated restore does not bring back the",
                    CTL_TEXT(s.name));
        }
    }
}

bool load_schedules(struct backup_run *r,
                    const struct survey *s,
                    struct ctl_leader *leader,
                    const struct ctl_targets *targets)
{
    struct cb_span saved = cb_buf_span(&s->schedules);
    if (saved.len == 0) {
        return true;
    }
    const struct cb_command find = {.op = CB_OP_LOAD_FIND, .token = load_schedules_source(r, s)};
    const struct cb_command mark = {
        .op = CB_OP_LOAD_BEGIN, .token = find.token, .count = UINT32_MAX};
    struct ctl_queue queue = {.targets = targets, .leader = leader};
    struct cb_reply reply = {0};
    bool ok = ctl_admin_apply(leader, &find, 1, &reply);
    struct ctl_schedule_change c = {
        .edit = add_missing, .data = &saved, .is_dry = reply.code != CB_REPLY_NO_SOURCE};
    cb_reply_fini(&reply);
    ok = ok && ctl_schedules_change(&queue, &c);
    if (ok) {
        note_differences(saved, &c);
    }
    if (ok && !c.is_dry) {
        r->schedules = load_schedules_print(cb_buf_span(&c.changes), "restored", cli_notes(r->cli));
        ok = ctl_admin_apply(leader, &mark, 1, &reply);
    }
    cb_reply_fini(&reply);
    ctl_schedule_change_fini(&c);
    return ok ||
           archive_fail(r->error,
                        ". The jobs are loaded; run the same command again for the schedules");
}
