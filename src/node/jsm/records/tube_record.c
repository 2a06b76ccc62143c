/* A tube's record. Its flags, bulk kicks and rate follow at the end, if it has any. */
#include "common/base/cb_tube_name.h"
#include "node/jsm/features/throttle.h"
#include "node/jsm/records/records.h"

enum { FLAG_UNMATCHED = 1, FLAG_RATE = 2, FLAG_KEPT_PAUSE = 4, FLAGS_ALL = 7 };
/* Beside a bulk kick's state: which of its optional fields follow. */
enum { KICK_STAMPED = 0x80, KICK_POSITIONED = 0x40 };

static const struct jsm_tube *as_tube(const struct jsm_stored *s)
{
    return CB_CONTAINER(s, const struct jsm_tube, stored);
}

static struct jsm_record_key tube_key(const struct jsm_stored *s)
{
    return (struct jsm_record_key){.a = as_tube(s)->id};
}

static void encode_tags(struct cb_buf *out, const struct jsm_tube *tube)
{
    bool has_tags = false;
#define CB_STORED(name, type, key, level, tag) has_tags |= (tag) != 0 && tube->name != 0;
#include "common/base/cb_tube_stat.def"
    if (has_tags) {
        const struct cb_tube_stats stats = {
#define CB_STORED(name, type, key, level, tag) .name = tube->name,
#include "common/base/cb_tube_stat.def"
        };
        cb_put_u8(out, JSM_TAGGED);
        cb_tags_put(out, cb_tube_tags, tube->machine->level, &stats);
    }
}

static void encode_tube_work(const struct jsm_tube *t, struct cb_buf *b)
{
    uint8_t flags = (cb_heap_node_is_in(&t->unmatched) ? FLAG_UNMATCHED : 0) |
                    (t->rate != NULL ? FLAG_RATE : 0) | (t->is_pause_kept ? FLAG_KEPT_PAUSE : 0);
    if (flags == 0 && t->n_bulk_kicks == 0) {
        return;
    }
    cb_put_u8(b, flags);
    cb_put_varint(b, t->n_bulk_kicks);
    CB_LIST_FOREACH(it, &t->bulk_kicks)
    {
        const struct jsm_bulk_kick *s = CB_CONTAINER(it, const struct jsm_bulk_kick, link);
        cb_put_u8(b, s->from | (s->stamp_ns != 0 ? KICK_STAMPED : 0) |
                         (s->next_id != 0 ? KICK_POSITIONED : 0));
        cb_put_varint(b, s->seq);
        cb_put_u64(b, s->limit.a);
        cb_put_varint(b, s->limit.b);
        if (s->stamp_ns != 0) {
            cb_put_varint(b, s->stamp_ns);
        }
        if (s->next_id != 0) {
            cb_put_varint(b, s->next_id);
        }
    }
    if (t->rate != NULL) {
        jsm_grants_encode(&t->rate->grants, b);
    }
}

static void encode_tube(const struct jsm_stored *s, struct cb_buf *b)
{
    const struct jsm_tube *t = as_tube(s);
    encode_tags(b, t);
    cb_put_bytes(b, jsm_tube_name(t));
    cb_put_varint(b, t->place);
    cb_put_varint(b, t->pause);
    cb_put_u64(b, t->pause_until_ns);
    cb_put_varint(b, t->total_jobs);
    cb_put_varint(b, t->cmd_delete);
    cb_put_varint(b, t->cmd_pause_tube);
    encode_tube_work(t, b);
}

bool jsm_tube_fields_read(struct cb_reader *r, uint32_t level, struct jsm_tube_fields *f)
{
    *f = (struct jsm_tube_fields){0};
    if (jsm_has_tags(r)) {
        cb_tags_get(r, cb_tube_tags, level, &f->stats);
    }
    f->name = cb_get_bytes(r, CB_TUBE_NAME_MAX);
    f->place = (uint32_t)cb_get_varint_max(r, UINT32_MAX / 2);
    f->stats.pause = (uint32_t)cb_get_varint_max(r, UINT32_MAX);
    f->pause_until_ns = cb_get_u64(r);
    f->stats.total_jobs = cb_get_varint(r);
    f->stats.cmd_delete = cb_get_varint(r);
    f->stats.cmd_pause_tube = cb_get_varint(r);
    return !r->failed && cb_tube_name_is_valid(f->name);
}

/* Returns the bulk kick's seq, or 0 if it is invalid or does not come after `last_seq`. */
static uint64_t load_bulk_kick(struct jsm_load *l, struct jsm_tube *t, uint64_t last_seq)
{
    struct cb_reader *r = &l->r;
    uint8_t first = cb_get_u8(r);
    uint8_t from = first & (KICK_POSITIONED - 1);
    bool has_stamp = (first & KICK_STAMPED) != 0;
    bool has_position = (first & KICK_POSITIONED) != 0;
    uint64_t seq = cb_get_varint(r);
    bool may_have_stamp = from == CB_STATE_BURIED || jsm_has(l->m, JSM_RULE_KICK_RESTARTS_DELAYED);
    if ((from != CB_STATE_DELAYED && from != CB_STATE_BURIED) || seq <= last_seq ||
        seq >= l->m->next_seq || (has_stamp && !may_have_stamp) ||
        (has_position && !jsm_has(l->m, JSM_RULE_FORMAT_10))) {
        return 0;
    }
    struct jsm_bulk_kick *s = jsm_bulk_kick_create(t, (enum cb_state)from, seq);
    s->limit.a = cb_get_u64(r);
    s->limit.b = cb_get_varint_max(r, CB_ID_MAX);
    if (has_stamp) {
        s->stamp_ns = cb_get_varint_max(r, l->m->now_ns);
    }
    if (has_position) {
        s->next_id = cb_get_varint_max(r, l->m->next_job_id);
    }
    return seq;
}

static bool load_tube_work(struct jsm_load *l, struct jsm_tube *t)
{
    uint8_t flags = cb_get_u8(&l->r);
    uint64_t n_kicks = cb_get_varint_max(&l->r, CB_BULK_KICKS_MAX);
    t->is_pause_kept = (flags & FLAG_KEPT_PAUSE) != 0;
    if (flags > FLAGS_ALL || (flags == 0 && n_kicks == 0) ||
        (t->is_pause_kept && (t->pause == 0 || !jsm_has(l->m, JSM_RULE_KEPT_PAUSE)))) {
        return false;
    }
    if ((flags & FLAG_UNMATCHED) != 0) {
        jsm_tube_set_unmatched(t);
    }
    for (uint64_t seq = 0; n_kicks > 0; n_kicks--) {
        seq = load_bulk_kick(l, t, seq);
        if (seq == 0) {
            return false;
        }
    }
    return (flags & FLAG_RATE) == 0 || jsm_rate_load(&l->r, t);
}

static bool load_tube(struct jsm_load *l)
{
    struct jsm *m = l->m;
    struct jsm_tube_fields f;
    if (!jsm_tube_fields_read(&l->r, m->level, &f) || l->a >= m->next_tube_id ||
        f.place >= m->next_tube_id || jsm_tube_find(m, f.name) != NULL ||
        cb_map_get(&m->tubes_by_id, l->a) != NULL) {
        return false;
    }
    /* jsm_load_done moves it to its place: a stored number must not size an allocation. */
    struct jsm_tube *t = jsm_tube_create(m, l->a, f.name);
    t->place = f.place;
    t->pause_until_ns = f.pause_until_ns;
#define CB_STORED(name, type, key, level, tag) t->name = f.stats.name;
#include "common/base/cb_tube_stat.def"
    jsm_record_loaded(l, &t->stored);
    jsm_tube_update_timer(t);
    return (l->r.p == l->r.end || load_tube_work(l, t)) && cb_reader_done(&l->r);
}

const struct jsm_record_type jsm_tube_record = {
    .key = tube_key, .fixed_size = 256, .encode = encode_tube, .load = load_tube};
