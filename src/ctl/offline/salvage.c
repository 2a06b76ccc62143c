#include "ctl/offline/salvage.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/cb_hash.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"
#include "common/sys/cb_file.h"
#include "ctl/offline/machine.h"
#include "ctl/offline/salvage_internal.h"
#include "node/entry/entry_decoder.h"
#include "node/jsm/jsm_salvage.h"

/* ---- the report and the list of jobs ---- */

void salvage_note(struct salvage *v, const char *fmt, ...)
{
    char line[PATH_MAX];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof(line), fmt, ap);
    va_end(ap);
    cb_buf_printf(&v->report.text, "%s\n", line);
}

char *salvage_keep_name(struct salvage *v, struct cb_span name)
{
    char *copy = cb_calloc(1, name.len + 1);
    memcpy(copy, name.ptr, name.len);
    cb_buf_append(&v->names, &copy, sizeof(copy));
    return copy;
}

static uint64_t pair(uint64_t a, uint64_t b)
{
    return cb_hash_seeded(&a, sizeof(a), b);
}

void salvage_use_tube(struct salvage *v, uint64_t session, uint64_t conn, char *name)
{
    (void)cb_map_remove(&v->used_tubes, pair(session, conn));
    cb_map_put(&v->used_tubes, pair(session, conn), name);
}

void salvage_keep(struct salvage *v, const struct archive_job *job)
{
    struct archive_job kept = *job;
    if (job->extras.len > 0) {
        kept.extras = cb_span(salvage_keep_name(v, job->extras), job->extras.len);
    }
    cb_buf_append(&v->jobs, &kept, sizeof(kept));
    v->next_rank = cb_max(v->next_rank, job->rank + 1);
    v->head.next_id = cb_max(v->head.next_id, job->id + 1);
    v->report.kept++;
    v->report.reserved += job->state == CB_STATE_RESERVED;
}

void salvage_bury(struct salvage *v, struct archive_job job, const char *why)
{
    job.state = CB_STATE_BURIED;
    job.due_ns = 0;
    job.rank = v->next_rank;
    salvage_keep(v, &job);
    salvage_note(v, "buried: job %" PRIu64 " in tube %.*s: %s", job.id, (int)job.tube.len,
                 (const char *)job.tube.ptr, why);
    v->report.buried++;
    v->survivor->has_losses = true;
}

void salvage_lose(struct salvage *v, uint64_t id, struct cb_span tube)
{
    salvage_note(v, "lost: job %" PRIu64 " in tube %.*s: its body is corrupt or missing", id,
                 (int)tube.len, (const char *)tube.ptr);
    v->head.next_id = cb_max(v->head.next_id, id + 1);
    v->report.lost++;
    v->survivor->has_losses = true;
}

static void on_fault(void *data, const char *message, struct cb_span from, struct cb_span until)
{
    uint64_t first = jsm_salvage_job_id(from);
    uint64_t last = jsm_salvage_job_id(until);
    if (last != 0) {
        salvage_note(data, "corrupt: %s (job ids %" PRIu64 " to %" PRIu64 ")", message,
                     cb_max(first, 1), last);
    } else if (first != 0) {
        salvage_note(data, "corrupt: %s (job ids from %" PRIu64 ")", message, first);
    } else {
        salvage_note(data, "corrupt: %s", message);
    }
}

static bool collect_head(struct archive_sink *sink, const struct archive_head *head)
{
    struct salvage *v = CB_CONTAINER(sink, struct salvage, collector);
    v->head = *head;
    cb_buf_append(&v->pauses, head->pauses.ptr, head->pauses.len);
    return true;
}

static bool collect_job(struct archive_sink *sink, const struct archive_job *job)
{
    struct salvage *v = CB_CONTAINER(sink, struct salvage, collector);
    if (cb_map_get(&v->corrupt_bodies, job->id) != NULL) {
        salvage_lose(v, job->id, job->tube);
    } else {
        salvage_keep(v, job);
    }
    return true;
}

/* ---- the log ---- */

static size_t first_after(const struct log_remains *log, uint64_t index)
{
    size_t i = 0;
    while (i < log->count && log->entries[i].index <= index) {
        i++;
    }
    return i;
}

/* Returns whether the log has every entry from the first up to `index`. */
static bool is_complete_to(const struct log_remains *log, uint64_t index)
{
    size_t n = 0;
    while (n < log->count && log->entries[n].index == n + 1 &&
           (n == 0 || log->entries[n].follows)) {
        n++;
    }
    return n > 0 && n >= index && n >= log->base.index;
}

/* Replays the entries that continue the state machine's state. Returns the position of the first
 * entry that does not. */
static size_t replay(struct salvage *v)
{
    struct survivor *s = v->survivor;
    size_t first = first_after(&v->log, s->last_index);
    size_t i = first;
    for (; i < v->log.count; i++) {
        const struct log_found *f = &v->log.entries[i];
        bool is_next =
            i > first ? f->follows : f->index == s->last_index + 1 && f->entry.term >= s->last_term;
        if (!is_next || (f->entry.bytes.len > 0 && !survivor_replay(s, f->index, f->entry.bytes))) {
            break;
        }
        s->last_index = f->index;
        s->last_term = f->entry.term;
    }
    return i;
}

static void rescue_put(struct salvage *v, const struct jsm_item *item, uint64_t index)
{
    const struct cb_command *c = &item->command;
    bool is_load = c->op == CB_OP_LOAD_JOB;
    const char *tube = is_load ? salvage_keep_name(v, c->tube)
                               : cb_map_get(&v->used_tubes, pair(item->session, c->conn));
    const struct archive_job job = {
        .id = v->head.next_id,
        .pri = c->pri,
        .delay_s = c->delay,
        .ttr_s = c->ttr > 0 ? c->ttr : 1,
        .created_ns = v->head.taken_ns,
        .tube = cb_span_str(tube != NULL ? tube : SALVAGE_TUBE),
        .body = c->body.len > 0 ? c->body : cb_span_str(""),
        .extras = c->extras,
    };
    char id[32] = "another id";
    char why[112];
    if (is_load) {
        (void)snprintf(id, sizeof(id), "the id %" PRIu64, c->id);
    }
    (void)snprintf(why, sizeof(why),
                   "%s in entry %" PRIu64 " with %s; a worker may have finished it",
                   is_load ? "loaded" : "put", index, id);
    salvage_bury(v, job, why);
}

/* Returns a key that is the same for each resend of a new job, or 0 if the item creates none. The
 * id is part of it, because another job can take the position of a load that was refused. */
static uint64_t new_job_key(const struct salvage *v, const struct jsm_item *item)
{
    const struct cb_command *c = &item->command;
    if (item->kind == JSM_ITEM_OPERATION && c->op == CB_OP_LOAD_JOB) {
        const struct cb_progress *source = jsm_read_source(v->survivor->machine, c->token);
        bool is_applied = source != NULL && c->position <= source->position;
        return is_applied ? 0 : pair(pair(c->token, c->position), c->id);
    }
    bool is_put = item->kind == JSM_ITEM_REQUEST && cb_op_is_put(c->op);
    return is_put ? pair(item->session, item->number) : 0;
}

/* Returns the tube that the item makes its connection use, or an empty span. */
static struct cb_span tube_used_after(const struct jsm_item *item)
{
    const struct cb_command *c = &item->command;
    struct cb_tube_list tubes;
    if (item->kind != JSM_ITEM_REQUEST && item->kind != JSM_ITEM_CONN) {
        return CB_SPAN_NULL;
    }
    if (c->op == CB_OP_CONN_SET) {
        return cb_tube_list_parse(c->body, &tubes) ? tubes.used : CB_SPAN_NULL;
    }
    if (c->op == CB_OP_CONN_OPEN) {
        return cb_span_str("default");
    }
    return c->op == CB_OP_USE ? c->tube : CB_SPAN_NULL;
}

/* Keeps the new jobs of the entries from position `from` on. Earlier entries only show which tube a
 * connection uses. */
static void rescue_puts(struct salvage *v, size_t from)
{
    struct entry_decoder decoder;
    struct cb_map taken = {0}; /* a proxy resends requests after a failover */
    entry_decoder_init(&decoder);
    for (size_t i = 0; i < v->log.count; i++) {
        struct entry_header header;
        struct jsm_entry entry;
        if (entry_decode(&decoder, v->log.entries[i].entry.bytes, &header, &entry) != ENTRY_OK) {
            continue;
        }
        for (uint32_t k = 0; k < entry.n_items; k++) {
            const struct jsm_item *item = &entry.items[k];
            uint64_t request = i >= from ? new_job_key(v, item) : 0;
            struct cb_span used = tube_used_after(item);
            if (i >= from && item->command.op == CB_OP_SCHEDULES_SET) {
                salvage_note(v, "lost: a change of schedules in entry %" PRIu64,
                             v->log.entries[i].index);
            } else if (used.len > 0) {
                salvage_use_tube(v, item->session, item->command.conn, salvage_keep_name(v, used));
            } else if (request != 0 && cb_map_get(&taken, request) == NULL) {
                cb_map_put(&taken, request, v);
                rescue_put(v, item, v->log.entries[i].index);
            }
        }
    }
    cb_map_fini(&taken);
    entry_decoder_fini(&decoder);
}

/* Reports the entries after the survivor's last one, of which those from `from` on are intact. */
static void note_log_losses(struct salvage *v, size_t from)
{
    const struct log_remains *log = &v->log;
    uint64_t last = v->survivor->last_index;
    size_t before = cb_buf_len(&v->report.text);
    for (size_t i = from; i < log->count; last = log->entries[i++].index) {
        if (log->entries[i].index > last + 1) {
            salvage_note(v,
                         "lost: log entries %" PRIu64 " to %" PRIu64 ", and the jobs put in them",
                         last + 1, log->entries[i].index - 1);
        }
    }
    if (from < log->count) {
        salvage_note(v,
                     "not applied: %zu intact log entries after entry %" PRIu64
                     "; their puts are buried, and jobs that they deleted are back",
                     log->count - from, v->survivor->last_index);
    }
    if (log->is_cut || log->base.index > last) {
        salvage_note(v, "lost: any log entries after entry %" PRIu64 ", and the jobs put in them",
                     last);
    }
    v->survivor->has_losses |= cb_buf_len(&v->report.text) > before;
}

/* ---- the jobs ---- */

static bool check_level(const struct salvage *v)
{
    return jsm_level(v->survivor->machine) <= JSM_LEVEL_MAX ||
           CB_FAIL(v->error, "a later release wrote %s; use the tool of release %s",
                   v->survivor->dir.path, jsm_level_version(v->survivor->machine));
}

static void forget_state(struct salvage *v)
{
    struct survivor *s = v->survivor;
    jsm_destroy(s->machine);
    s->machine = jsm_create();
    s->last_index = s->last_term = s->wall_ns = 0;
    cb_map_fini(&v->corrupt_bodies);
    cb_map_init(&v->corrupt_bodies);
}

/* The state machine holds at most the first records here, of which the very first has the next
 * id. */
static void take_loose_jobs(struct salvage *v)
{
    struct survivor *s = v->survivor;
    bool knows_ids = jsm_index(s->machine) != 0 && !v->stored->has_old_records;
    s->has_losses = true;
    s->last_index = cb_max(s->last_index, jsm_index(s->machine));
    v->head = (struct archive_head){.cluster = s->cluster,
                                    .index = s->last_index,
                                    .taken_ns = s->wall_ns != 0 ? s->wall_ns : v->now_ns,
                                    .next_id = jsm_read_next_id(s->machine)};
    salvage_note(v, "corrupt: the stored state is incomplete, so its jobs are read one by one");
    if (!v->stored->has_meta || v->stored->n_records < v->stored->meta.record_count) {
        salvage_note(v, "lost: any jobs in the missing records");
    }
    if (!knows_ids) {
        salvage_note(v, "lost: the next job id; new jobs may get ids that deleted jobs had");
    }
    salvage_take_records(v, true);
    v->head.next_id = archive_skip_ids(v->head.next_id, ARCHIVE_ID_GAP);
}

/* The wall-clock time belongs to the stored state, so it is set when the replay has passed that. */
static size_t replay_from_start(struct salvage *v)
{
    const struct store_meta *meta = &v->stored->meta;
    struct survivor *s = v->survivor;
    salvage_note(v,
                 "repaired: the log goes back to the first entry, and replaces the stored state");
    forget_state(v);
    size_t next = replay(v);
    if (meta->wall_ns != 0 && jsm_clock_index(s->machine) <= meta->index) {
        s->wall_ns = meta->wall_ns + cb_excess(jsm_stamp_ns(s->machine), meta->stamp_ns);
    }
    return next;
}

static bool take_jobs(struct salvage *v)
{
    struct survivor *s = v->survivor;
    s->last_index = v->stored->meta.index;
    s->last_term = v->stored->meta.term;
    s->wall_ns = v->stored->meta.wall_ns;
    bool is_exact = salvage_load_state(v);
    if (!check_level(v)) {
        return false;
    }
    size_t next;
    if ((!is_exact || v->corrupt_bodies.len > 0) && is_complete_to(&v->log, s->last_index)) {
        next = replay_from_start(v);
        is_exact = true;
    } else if (is_exact) {
        next = replay(v);
    } else {
        take_loose_jobs(v);
        next = first_after(&v->log, s->last_index);
    }
    if (is_exact) {
        if (!check_level(v) || !survivor_read(s, v->now_ns, &v->collector, v->error)) {
            return false;
        }
        struct cb_span policies = machine_policies(s->machine);
        cb_buf_append(&v->report.policies, policies.ptr, policies.len);
        machine_put_schedules(&v->report.schedules, s->machine);
        machine_put_caps(&v->caps, s->machine);
        salvage_take_records(v, false);
    }
    note_log_losses(v, next);
    if (next < v->log.count) {
        rescue_puts(v, next);
    }
    return true;
}

/* ---- the member ---- */

static bool find_identity(struct salvage *v, const struct replica_remains *log, const char *name)
{
    struct survivor *s = v->survivor;
    struct cb_buf value = CB_BUF_NULL;
    const struct store_identity *owner = &v->stored->owner;
    name = owner->node[0] != '\0' ? owner->node : name;
    s->cluster = strtoull(owner->cluster, NULL, 16);
    if ((!store_salvage_local(v->store, "members", &value) ||
         !roster_parse(&s->roster, cb_buf_span(&value))) &&
        !survivor_roster_of_log(log, &s->roster)) {
        s->roster.n = 0;
    }
    if (store_salvage_local(v->store, "differs", &value)) {
        salvage_note(v, "corrupt: this node had found that its state differs from the others'");
        s->has_losses = true;
    }
    const struct roster_member *self = roster_find_name(&s->roster, name);
    if (self == NULL && store_salvage_local(v->store, "id", &value)) {
        cb_buf_append(&value, "", 1);
        self = roster_find(&s->roster, strtoull((const char *)value.base, NULL, 10));
    }
    cb_buf_fini(&value);
    if (self == NULL && name[0] == '\0') {
        return CB_FAIL(v->error, "%s has lost the node's name; give --as NAME=HOST:PORT",
                       s->dir.path);
    }
    if (self == NULL) {
        salvage_note(v, "corrupt: the membership list; check yourself that no other member runs");
        s->roster = (struct roster){.n = 1, .members[0].id = 1};
        (void)snprintf(s->roster.members[0].name, sizeof(self->name), "%.*s", CB_NODE_NAME_MAX,
                       name);
        self = &s->roster.members[0];
    }
    s->id = self->id;
    return true;
}

static bool read_directory(struct salvage *v, const char *dir, const char *name)
{
    char state[PATH_MAX];
    char raft[PATH_MAX];
    char why[LOG_SENTENCE_MAX];
    struct store_error err;
    struct replica_remains members;
    datadir_path(dir, "state", state);
    datadir_path(dir, "raft", raft);
    if (!cb_file_exists(state) && !cb_file_exists(raft)) {
        return CB_FAIL(v->error, SURVIVOR_NO_DATA, dir);
    }
    if (store_salvage_open(state, on_fault, v, &v->store, &err) != STORE_OK) {
        return CB_FAIL(v->error, "%s", err.text);
    }
    v->stored = store_salvage_remains(v->store);
    if (!replica_offline_salvage(raft, v->stored->meta.appended_index, &v->log, &members, why)) {
        return CB_FAIL(v->error, "cannot read the log in %s: %s", raft, why);
    }
    if (members.is_corrupt) {
        salvage_note(v, "corrupt: the log in %s: %s", raft, why);
    }
    return find_identity(v, &members, name) && take_jobs(v);
}

struct salvage *salvage_open(
    struct survivor *s, const char *dir, const char *name, uint64_t now_ns, struct cb_buf *error)
{
    struct salvage *v = cb_malloc(sizeof(*v));
    *v = (struct salvage){.collector = {.begin = collect_head, .job = collect_job},
                          .survivor = s,
                          .error = error,
                          .now_ns = now_ns};
    *s = (struct survivor){.dir.path = dir, .machine = jsm_create()};
    jsm_keep_bodies(s->machine, MACHINE_NO_BODIES);
    if (!read_directory(v, dir, name)) {
        salvage_close(v);
        return NULL;
    }
    v->head.pauses = cb_buf_span(&v->pauses);
    return v;
}

const struct salvage_report *salvage_report(const struct salvage *v)
{
    return &v->report;
}

bool salvage_read(struct salvage *v, struct archive_sink *sink)
{
    const struct archive_job *jobs = (void *)v->jobs.base;
    struct cb_buf body = CB_BUF_NULL;
    bool ok = sink->begin(sink, &v->head);
    for (size_t i = 0; ok && i < v->report.kept; i++) {
        struct archive_job job = jobs[i];
        if (job.body.ptr == NULL) {
            uint8_t key[JSM_BODY_KEY_SIZE];
            jsm_body_key(job.id, key);
            ok = store_salvage_read(v->store, cb_span(key, sizeof(key)), &body) ||
                 CB_FAIL(v->error,
                         "the body of job %" PRIu64 " could be read once but not again; copy "
                         "%s to a healthy disk, and salvage the copy",
                         job.id, v->survivor->dir.path);
            job.body = cb_buf_span(&body);
        }
        ok = ok && sink->job(sink, &job);
    }
    cb_buf_fini(&body);
    return ok && archive_give_caps(sink, cb_buf_span(&v->caps));
}

void salvage_close(struct salvage *v)
{
    if (v == NULL) {
        return;
    }
    char **names = (void *)v->names.base;
    for (size_t i = 0; i < cb_buf_len(&v->names) / sizeof(*names); i++) {
        cb_free(names[i]);
    }
    if (v->store != NULL) {
        store_salvage_close(v->store);
    }
    log_remains_fini(&v->log);
    cb_map_fini(&v->corrupt_bodies);
    cb_map_fini(&v->used_tubes);
    cb_buf_fini(&v->names);
    cb_buf_fini(&v->jobs);
    cb_buf_fini(&v->pauses);
    cb_buf_fini(&v->report.policies);
    cb_buf_fini(&v->report.schedules);
    cb_buf_fini(&v->caps);
    cb_buf_fini(&v->report.text);
    cb_free(v);
}
