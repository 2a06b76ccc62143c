#include "node/report/report.h"

#include <stdio.h>
#include <string.h>

#include "common/rpc/rpc.h"
#include "common/tls/tls.h"
#include "node/store/store_meta.h"
#include "node/upkeep/upkeep_room.h"

/* A sentence when a full disk holds this node up; else "". */
static const char *waits_for_room(struct report *r)
{
    const char *what;
    if (datadir_is_map_full(r->dir)) {
        return "the database has reached the address space limit of this process: raise the limit "
               "(ulimit -v) and start the node again";
    }
    if (upkeep_room_is_waiting(r->room)) {
        what = "before it can open its log";
    } else if (r->replica != NULL && replica_waits_for_room(r->replica)) {
        what = "to write its log";
    } else if (store_is_full(r->dir->store)) {
        what = "to store its state";
    } else {
        return "";
    }
    (void)snprintf(r->waits, sizeof(r->waits),
                   "the disk of %s is full: the node needs free disk space %s", r->dir->path,
                   what); /* cut if the path is long */
    return r->waits;
}

const char *report_trouble(struct report *r)
{
    const char *waits = waits_for_room(r);
    return waits[0] != '\0' ? waits : members_trouble(r->members, r->waits);
}

static void fill_core(struct core *core, struct wire_status *out)
{
    const struct core_config *config = core_config_get(core);
    uint64_t free_bytes = core_free_space(core);
    out->version = cb_span_str(config->version);
    out->protocol = WIRE_PROTOCOL_VERSION;
    out->entry_format = ENTRY_FORMAT;
    out->record_format = STORE_META_VERSION;
    out->level = core_level(core);
    out->level_max = config->level_max;
    out->applied = core_applied(core)->index;
    out->durable = core_durable(core)->index;
    out->serving = proposer_is_serving(core_proposer(core));
    out->free_known = free_bytes != CORE_SPACE_UNKNOWN;
    out->free = out->free_known ? free_bytes : 0;
    out->reserve = config->reserve_space;
    out->puts_refused = jsm_is_short_of_space(core_machine(core));
}

/* Until its log says more, a node knows of voters alone. */
static const char *votes_of(const struct replica_status *s, uint64_t id)
{
    static const char *const names[] = {
        [REPLICA_VOTER] = "voter", [REPLICA_STANDBY] = "standby", [REPLICA_SPARE] = "spare"};
    for (size_t i = 0; i < s->peer_count; i++) {
        if (s->peers[i].id == id) {
            return names[s->peers[i].role];
        }
    }
    return names[REPLICA_VOTER];
}

static void fill_members(struct report *r, const struct replica_status *s, struct wire_status *out)
{
    const struct roster *roster = &members_identity(r->members)->roster;
    out->is_judged = members_health(r->members, &r->health);
    out->problem = cb_span_str(out->is_judged ? r->health.problem : "");
    out->survives = out->is_judged ? r->health.survives : 0;
    for (size_t i = 0; i < roster->n; i++) {
        const struct roster_member *m = &roster->members[i];
        *wire_status_add_member(out) = (struct wire_member){
            .id = m->id,
            .name = cb_span_str(m->name),
            .grpc = cb_span_str(m->grpc),
            .raft = cb_span_str(m->raft),
            .role = cb_span_str(votes_of(s, m->id)),
            .trouble = cb_span_str(out->is_judged ? r->health.trouble[i] : ""),
        };
    }
}

/* A path that the message cannot carry is left out, because a part of it would be wrong. */
static void fill_installation(const struct report *r, struct wire_status *out)
{
    const char *dir = r->dir->path;
    bool fits = dir != NULL && strlen(dir) < sizeof(out->data_dir);
    for (const char *c = dir; fits && *c != '\0'; c++) {
        fits = *c >= ' ' && *c <= '~';
    }
    (void)snprintf(out->data_dir, sizeof(out->data_dir), "%s", fits ? dir : "");
    (void)snprintf(out->installation, sizeof(out->installation), "%s",
                   cb_installation_name(cb_installation_own()));
}

void report_status(struct report *r, struct wire_status *out)
{
    static const char *const roles[] = {[REPLICA_FOLLOWER] = "follower",
                                        [REPLICA_CANDIDATE] = "candidate",
                                        [REPLICA_LEADER] = "leader"};
    const struct identity *me = members_identity(r->members);
    struct replica_status s = {.peer_count = 0};
    if (r->replica != NULL) {
        replica_status(r->replica, &s);
    }
    out->name = cb_span_str(me->config.name);
    out->id = me->id;
    out->cluster = me->cluster;
    out->role = cb_span_str(r->replica != NULL ? roles[core_view(r->core)->role] : "starting");
    out->term = s.view.term;
    out->leader = s.view.leader_id;
    out->commit = s.commit_index;
    out->wall_ms = cb_clock_wall_ns(r->clock) / CB_NS_PER_MS;
    const char *trouble = report_trouble(r);
    out->trouble = cb_span_str(trouble != NULL ? trouble : "");
    out->waits = cb_span_str(waits_for_room(r));
    if (r->pending != NULL) {
        out->pending = *cb_pending_poll(r->pending);
        cb_pending_note_tls(&out->pending, tls_rejection(rpc_tls()));
    }
    (void)snprintf(out->tls_mode, sizeof(out->tls_mode), "%s", tls_mode_text(rpc_tls()));
    out->trust = tls_trust(rpc_tls());
    fill_installation(r, out);
    fill_core(r->core, out);
    out->serving = out->serving && !replica_is_disputed(r->replica);
    fill_members(r, &s, out);
    if (out->serving) {
        report_proxies(r, out);
    }
    report_stranded(r, out);
    report_counters(r, out);
}
