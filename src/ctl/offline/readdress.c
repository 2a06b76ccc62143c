#include "ctl/offline/readdress.h"

#include "ctl/offline/survivor.h"
#include "node/members/identity.h"
#include "node/upkeep/upkeep_room.h"

static bool move(const struct survivor *s, const char *address, struct cb_buf *error)
{
    const struct roster_member *self = &s->roster.members[0];
    char grpc[CB_ADDRESS_MAX];
    char raft[CB_ADDRESS_MAX];
    if (!roster_addresses(address, grpc, raft)) {
        return CB_FAIL(error, "\"%s\" is not HOST:PORT with a port from 1 to 65534", address);
    }
    if (strcmp(self->grpc, grpc) != 0) {
        const struct identity_config config = {.name = self->name,
                                               .data_dir = s->dir.path,
                                               .store = s->dir.store,
                                               .owner = self->name,
                                               .owner_cluster = s->cluster,
                                               .has_log = true,
                                               .is_offline = true,
                                               .first = s->roster};
        struct identity me;
        struct roster moved = s->roster;
        identity_load(&me, &config);
        CB_ASSERT(roster_move(&moved, self->id, grpc, self->move + 1));
        identity_set_roster(&me, &moved);
        identity_load(&me, &config); /* a full disk is only a warning there */
        if (!roster_equal(&me.roster, &moved)) {
            return CB_FAIL(error,
                           "cannot store the address %s in %s: the disk is full; free some space",
                           address, s->dir.path);
        }
    }
    return true;
}

bool readdress_only_member(
    const char *dir, const char *name, const char *address, size_t *members, struct cb_buf *error)
{
    struct survivor s;
    upkeep_room_prepare(dir); /* as the node does when it starts */
    bool ok = survivor_open(&s, dir, error);
    *members = s.roster.n;
    if (ok && strcmp(s.dir.owner.node, name) != 0) {
        ok = CB_FAIL(error,
                     "%s belongs to the member %s, not %s. A member cannot be renamed; use "
                     "--name %s, and the same name in --cluster",
                     dir, s.dir.owner.node, name, s.dir.owner.node);
    }
    ok = ok && (s.roster.n > 1 || move(&s, address, error));
    survivor_close(&s);
    return ok;
}
