#include "ctl/cmd/migrate/hold.h"

#include <inttypes.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_mem.h"
#include "common/base/cb_tube_name.h"
#include "common/sys/cb_clock.h"

void hold_fini(struct hold *h)
{
    while (h->first != NULL) {
        struct hold_tube *t = h->first;
        h->first = t->next;
        cb_free(t);
    }
    cb_map_fini(&h->by_hash);
    *h = (struct hold){0};
}

const struct hold_tube *hold_find(const struct hold *h, const char *name)
{
    const struct hold_tube *t = cb_map_get(&h->by_hash, cb_hash(name, strlen(name)));
    return t != NULL && strcmp(t->name, name) == 0 ? t : NULL;
}

static bool read_stats(struct beanstalk *old, const struct hold_tube *t)
{
    return beanstalk_ask(old, "stats-tube %s", t->name) && beanstalk_expect(old, "OK");
}

static bool set_pause(struct beanstalk *old, const struct hold_tube *t, uint64_t seconds)
{
    return beanstalk_ask(old, "pause-tube %s %" PRIu64, t->name, seconds) &&
           beanstalk_expect(old, "PAUSED");
}

/* Rounds up, so that a pause never ends early. */
static uint64_t pause_left_s(const struct beanstalk *old)
{
    uint64_t left_s = beanstalk_pause_left_s(old);
    return left_s + (left_s > 0);
}

static bool copy_pause(struct migration *m, struct hold_tube *t)
{
    if (!read_stats(&m->old, t)) {
        return false;
    }
    uint64_t pause_s = beanstalk_stat_number(&m->old, "pause");
    uint64_t left_s = pause_left_s(&m->old);
    if (left_s == 0 || pause_s == t->copied_pause_s) {
        return true;
    }
    m->pauses += t->copied_pause_s == 0;
    t->copied_pause_s = pause_s;
    const struct archive_pause pause = {
        .tube = cb_span_str(t->name),
        .until_ns = cb_clock_wall_ns(cb_clock_system()) + left_s * CB_NS_PER_S,
    };
    return ctl_load_pause(m->leader, m->record.id, ++m->record.position, &pause);
}

/* The watch keeps beanstalkd from dropping the tube, and its hold, when it becomes empty. */
static bool hold_one(struct hold *h, struct migration *m, struct cb_span name)
{
    struct hold_tube tube = {.next = h->first};
    if (!cb_tube_name_is_valid(name)) {
        return CB_FAIL(&m->cli->error, "%s lists a tube with an invalid name", m->address);
    }
    memcpy(tube.name, name.ptr, name.len);
    if (hold_find(h, tube.name) != NULL || strcmp(tube.name, BEANSTALK_OWN_TUBE) == 0) {
        return true;
    }
    h->first = cb_malloc(sizeof(tube));
    *h->first = tube;
    cb_map_put(&h->by_hash, cb_hash(name.ptr, name.len), h->first);
    struct beanstalk *old = &m->old;
    return beanstalk_ask(old, "watch %s", tube.name) && beanstalk_expect(old, "WATCHING") &&
           read_stats(old, &tube) &&
           (beanstalk_is_held(old) ||
            set_pause(old, &tube, beanstalk_hold_seconds(pause_left_s(old))));
}

bool hold_all(struct hold *h, struct migration *m)
{
    if (!beanstalk_ask(&m->old, "list-tubes") || !beanstalk_expect(&m->old, "OK")) {
        return false;
    }
    struct cb_buf list = CB_BUF_NULL;
    cb_buf_append(&list, m->old.body.ptr, m->old.body.len);
    bool ok = true;
    for (struct cb_span rest = cb_buf_span(&list), name; ok && beanstalk_next_tube(&rest, &name);) {
        ok = hold_one(h, m, name);
    }
    cb_buf_fini(&list);
    return ok;
}

bool hold_copy_pauses(struct hold *h, struct migration *m)
{
    for (struct hold_tube *t = h->first; t != NULL; t = t->next) {
        if (!copy_pause(m, t)) {
            return false;
        }
    }
    return true;
}

bool hold_end(struct hold *h, struct migration *m)
{
    struct beanstalk *old = &m->old;
    bool ok = true;
    for (const struct hold_tube *t = h->first; ok && t != NULL; t = t->next) {
        ok =
            read_stats(old, t) && (!beanstalk_is_held(old) || set_pause(old, t, pause_left_s(old)));
        /* A connection must watch one tube, and the lock must be free to go. */
        ok = ok && (strcmp(t->name, "default") == 0 || beanstalk_ask(old, "ignore %s", t->name));
    }
    hold_fini(h);
    return ok;
}
