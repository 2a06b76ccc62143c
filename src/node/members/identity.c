#include "node/members/identity.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/sys/cb_log.h"
#include "common/sys/cb_recovery.h"

#define NOTE_ID "id"
#define NOTE_JOINER_ID "joiner"
#define NOTE_PHASE "bootstrap"
#define NOTE_FOUNDING "founding"
#define NOTE_MEMBERS "members"
#define NOTE_CONDEMNED "differs"

#define SENTENCE_MAX 2048
/* The longest note is that of the members. */
#define NOTE_MAX sizeof(struct roster)

static const char *const phase_names[] = {
    [IDENTITY_EMPTY] = "empty",
    [IDENTITY_PREPARED] = "prepared",
    [IDENTITY_BOOTSTRAPPED] = "bootstrapped",
    [IDENTITY_JOINING] = "joining",
    [IDENTITY_JOINED] = "joined",
};

void identity_die(const struct identity *me, const char *fmt, ...)
{
    char sentence[SENTENCE_MAX];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(sentence, sizeof(sentence), fmt, ap);
    va_end(ap);
    if (me->config.die != NULL) {
        me->config.die(me->config.data, sentence);
    }
    cb_die_for_good("%s", sentence);
}

void identity_die_removed(const struct identity *me)
{
    identity_die(me, "this node (%s, id %" PRIu64 ") was removed from its cluster; %s",
                 me->config.name, me->id, cb_recovery_fill("to use the host again, {rebuild}"));
}

uint64_t identity_id_of(uint64_t random)
{
    const uint64_t top = UINT64_C(1) << 52;
    return top | (random & (top - 1));
}

/* ---- notes ---- */

/* False, and "": there is none. */
static bool get_note(const struct identity *me, const char *name, char out[static NOTE_MAX])
{
    struct cb_buf value = CB_BUF_NULL;
    struct store_error err;
    enum store_result r = store_get_local(me->config.store, name, &value, &err);
    cb_buf_append(&value, "", 1);
    (void)snprintf(out, NOTE_MAX, "%s", (const char *)cb_buf_span(&value).ptr);
    cb_buf_fini(&value);
    if (r == STORE_CORRUPT || r == STORE_NEWER_FORMAT) {
        identity_die(me, "%s", err.text);
    }
    if (r != STORE_OK && r != STORE_NOT_FOUND) {
        cb_die("%s", err.text);
    }
    return r == STORE_OK;
}

static uint64_t get_number(const struct identity *me, const char *name, int base)
{
    char text[NOTE_MAX];
    return get_note(me, name, text) ? strtoull(text, NULL, base) : 0;
}

/* Writes nothing that is there already: a start must succeed on a full disk. */
static void set_note(const struct identity *me, const char *name, const char *text)
{
    char old[NOTE_MAX];
    struct store_error err;
    if (get_note(me, name, old) && strcmp(old, text) == 0) {
        return;
    }
    if (store_set_local(me->config.store, name, cb_span_str(text), &err) != STORE_OK) {
        cb_die("%s", err.text);
    }
}

[[noreturn]] static void die_damaged(const struct identity *me, const char *note)
{
    identity_die(me, "the metadata record \"%s\" in %s/state is corrupt or missing. %s", note,
                 me->config.data_dir, cb_recovery_advice());
}

/* ---- changes ---- */

static void note_id(const struct identity *me, const char *name, uint64_t id)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, id);
    set_note(me, name, text);
}

static void set_id(struct identity *me, uint64_t id)
{
    note_id(me, NOTE_ID, id);
    me->id = id;
}

void identity_set_phase(struct identity *me, enum identity_phase phase)
{
    set_note(me, NOTE_PHASE, phase_names[phase]);
    me->phase = phase;
    cb_log(CB_LOG_INFO, "node.phase", "phase=%s", phase_names[phase]);
}

void identity_prepare(struct identity *me, uint64_t founding)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%016" PRIx64, founding);
    set_note(me, NOTE_FOUNDING, text);
    me->founding = founding;
    identity_set_phase(me, IDENTITY_PREPARED);
}

void identity_set_cluster(struct identity *me, uint64_t cluster)
{
    if (me->cluster != cluster || me->is_cluster_assumed) {
        me->config.set_owner(me->config.data, cluster);
        me->cluster = cluster;
        me->is_cluster_assumed = false;
    }
}

void identity_assume_cluster(struct identity *me, uint64_t cluster)
{
    CB_ASSERT(me->phase == IDENTITY_JOINING && me->cluster == 0);
    me->cluster = cluster;
    me->is_cluster_assumed = true;
}

void identity_set_roster(struct identity *me, const struct roster *roster)
{
    struct cb_buf text = CB_BUF_NULL;
    struct store_error err;
    CB_ASSERT(roster_find(roster, me->id) != NULL);
    if (me->is_roster_noted && roster_equal(&me->roster, roster)) {
        return;
    }
    me->roster = *roster;
    me->is_roster_noted = true;
    roster_format(roster, &text);
    enum store_result r = store_set_local(me->config.store, NOTE_MEMBERS, cb_buf_span(&text), &err);
    cb_buf_fini(&text);
    if (r == STORE_FULL && me->phase != IDENTITY_JOINING) {
        cb_log(CB_LOG_WARN, "node.members", "err=\"%s\"", err.text);
    } else if (r != STORE_OK) {
        cb_die("%s", err.text);
    }
    for (const struct roster_member *m = roster->members; m < roster->members + roster->n; m++) {
        cb_log(CB_LOG_INFO, "node.member", "id=%" PRIu64 " name=%s at=%s", m->id, m->name, m->grpc);
    }
}

void identity_condemn(struct identity *me, const char *sentence)
{
    set_note(me, NOTE_CONDEMNED, sentence);
}

/* ---- a start ---- */

static enum identity_phase load_phase(const struct identity *me)
{
    char text[NOTE_MAX];
    if (!get_note(me, NOTE_PHASE, text)) {
        return IDENTITY_EMPTY;
    }
    for (enum identity_phase p = IDENTITY_EMPTY; p <= IDENTITY_JOINED; p++) {
        if (strcmp(text, phase_names[p]) == 0) {
            return p;
        }
    }
    identity_die(me,
                 "the metadata record \"%s\" in %s/state is unknown: a later version wrote it; run "
                 "that version",
                 NOTE_PHASE, me->config.data_dir);
}

static void load_id(struct identity *me)
{
    me->id = get_number(me, NOTE_ID, 10);
    if (me->id == 0) {
        die_damaged(me, NOTE_ID);
    }
}

/* Release 0.2.0 wrote no note while the members were still those of the first start. */
static void load_roster(struct identity *me)
{
    char text[NOTE_MAX];
    const struct identity_config *c = &me->config;
    me->is_roster_noted = get_note(me, NOTE_MEMBERS, text);
    if (!me->is_roster_noted) {
        me->roster = c->first;
        if (roster_find(&me->roster, me->id) == NULL) {
            identity_die(me,
                         "%s belongs to a node of a new cluster: give the same --cluster as at its "
                         "first start",
                         c->data_dir);
        }
    } else if (!roster_parse(&me->roster, cb_span_str(text))) {
        die_damaged(me, NOTE_MEMBERS);
    } else if (roster_find(&me->roster, me->id) == NULL) {
        identity_die_removed(me); /* the first release noted the list that told it so */
    }
}

/* One that was added may have been sent nothing yet. */
static void check_log(const struct identity *me)
{
    const struct identity_config *c = &me->config;
    struct store_meta stored;
    store_durable(c->store, &stored);
    bool had_log = me->phase == IDENTITY_BOOTSTRAPPED ||
                   (me->phase == IDENTITY_JOINED && stored.appended_index > 0);
    if (had_log && !c->has_log) {
        identity_die(me, "%s has a state but no raft log, so this node has lost its votes. %s",
                     c->data_dir, cb_recovery_advice());
    }
    if ((me->phase == IDENTITY_EMPTY || me->phase == IDENTITY_JOINING) && c->has_log) {
        identity_die(
            me, "%s has a raft log, but %s/state/db names no cluster: it is corrupt or missing. %s",
            c->data_dir, c->data_dir, cb_recovery_advice());
    }
}

static void resume(struct identity *me)
{
    const struct identity_config *c = &me->config;
    char why[NOTE_MAX];
    if (strcmp(c->owner, c->name) != 0) {
        identity_die(me,
                     "%s is the data directory of the member %s, not of %s: if %s is right, give "
                     "--name %s; to rename it to %s, keep this directory, start the node with an "
                     "empty one, and run 'coolbeans member replace %s %s=HOST:PORT'",
                     c->data_dir, c->owner, c->name, c->owner, c->owner, c->name, c->owner,
                     c->name);
    }
    me->is_condemned = get_note(me, NOTE_CONDEMNED, why);
    if (me->is_condemned && !c->is_offline) {
        identity_die(me, "%s; this node must be rebuilt. %s", why, cb_recovery_for_diverged());
    }
    if (c->owner_cluster == 0) {
        identity_die(me, "%s/state/identity names no cluster. %s", c->data_dir,
                     cb_recovery_advice());
    }
    me->cluster = me->founding = c->owner_cluster;
    load_id(me);
    load_roster(me);
}

void identity_become_joiner(struct identity *me)
{
    CB_ASSERT(!identity_has_taken_part(me) && !me->config.has_log);
    me->roster = (struct roster){0};
    uint64_t earlier = get_number(me, NOTE_JOINER_ID, 10);
    set_id(me, earlier != 0 ? earlier : me->config.drawn_id);
    identity_set_phase(me, IDENTITY_JOINING);
}

static void begin_joining(struct identity *me)
{
    if (me->phase == IDENTITY_JOINING) {
        load_id(me);
    } else {
        identity_become_joiner(me);
    }
}

/* A joiner that restarts with --cluster may join again. It then needs its earlier id, under which
 * the leader may have added it meanwhile. */
static void begin_founding(struct identity *me)
{
    if (me->phase == IDENTITY_JOINING) {
        load_id(me);
        note_id(me, NOTE_JOINER_ID, me->id);
        identity_set_phase(me, IDENTITY_EMPTY);
    }
    me->roster = me->config.first;
    set_id(me, roster_find_name(&me->roster, me->config.name)->id);
    me->founding = get_number(me, NOTE_FOUNDING, 16);
    if (me->phase == IDENTITY_PREPARED && me->founding == 0) {
        me->founding = me->config.first_names; /* the first release knew no other */
    }
}

bool identity_has_taken_part(const struct identity *me)
{
    return me->phase == IDENTITY_BOOTSTRAPPED || me->phase == IDENTITY_JOINED;
}

void identity_load(struct identity *me, const struct identity_config *config)
{
    *me = (struct identity){.config = *config};
    me->phase = load_phase(me);
    check_log(me);
    if (identity_has_taken_part(me) || config->has_log) {
        resume(me);
    } else if (config->first.n == 0 || config->must_join) {
        begin_joining(me);
    } else {
        begin_founding(me);
    }
}
