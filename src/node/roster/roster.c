#include "node/roster/roster.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/cb_addr.h"

bool roster_addresses(const char *text,
                      char grpc[static CB_ADDRESS_MAX],
                      char raft[static CB_ADDRESS_MAX])
{
    struct cb_addr a;
    if (cb_addr_parse(&a, text) != CB_ADDR_OK || a.kind == CB_ADDR_UNIX || a.port == 0 ||
        a.port == UINT16_MAX) {
        return false;
    }
    cb_addr_format(&a, grpc);
    a.port++;
    cb_addr_format(&a, raft);
    return true;
}

bool roster_grpc_of_raft(const char *raft, char grpc[static CB_ADDRESS_MAX])
{
    struct cb_addr a;
    if (cb_addr_parse(&a, raft) != CB_ADDR_OK || a.kind == CB_ADDR_UNIX || a.port <= 1) {
        return false;
    }
    a.port--;
    cb_addr_format(&a, grpc);
    return true;
}

static bool copy_text(char *out, size_t cap, struct cb_span s)
{
    if (s.len == 0 || s.len >= cap) {
        return false;
    }
    memcpy(out, s.ptr, s.len);
    out[s.len] = '\0';
    return true;
}

bool roster_add(struct roster *r, uint64_t id, struct cb_span name, struct cb_span grpc)
{
    struct roster_member m = {.id = id};
    char address[CB_ADDRESS_MAX];
    if (r->n == CB_CLUSTER_NODES_MAX || id == 0 || !copy_text(m.name, sizeof(m.name), name) ||
        !copy_text(address, sizeof(address), grpc) || !roster_addresses(address, m.grpc, m.raft)) {
        return false;
    }
    r->members[r->n++] = m;
    return true;
}

bool roster_move(struct roster *r, uint64_t id, const char *grpc, uint64_t move)
{
    const struct roster_member *old = roster_find(r, id);
    if (old == NULL || move == 0 || move < old->move) {
        return false;
    }
    struct roster_member m = *old;
    m.move = move;
    if (!roster_addresses(grpc, m.grpc, m.raft) ||
        (move == old->move && strcmp(m.grpc, old->grpc) <= 0)) {
        return false;
    }
    r->members[old - r->members] = m;
    return true;
}

const struct roster_member *roster_find(const struct roster *r, uint64_t id)
{
    for (size_t i = 0; i < r->n; i++) {
        if (r->members[i].id == id) {
            return &r->members[i];
        }
    }
    return NULL;
}

const struct roster_member *roster_find_name(const struct roster *r, const char *name)
{
    for (size_t i = 0; i < r->n; i++) {
        if (strcmp(r->members[i].name, name) == 0) {
            return &r->members[i];
        }
    }
    return NULL;
}

const char *roster_grpc_of(const struct roster *r, uint64_t id)
{
    const struct roster_member *m = roster_find(r, id);
    return m != NULL ? m->grpc : "";
}

bool roster_equal(const struct roster *a, const struct roster *b)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++) {
        const struct roster_member *x = &a->members[i], *y = &b->members[i];
        same = x->id == y->id && x->move == y->move && strcmp(x->name, y->name) == 0 &&
               strcmp(x->grpc, y->grpc) == 0;
    }
    return same;
}

void roster_format(const struct roster *r, struct cb_buf *out)
{
    for (size_t i = 0; i < r->n; i++) {
        const struct roster_member *m = &r->members[i];
        cb_buf_printf(out, "%" PRIu64, m->id);
        if (m->move != 0) {
            cb_buf_printf(out, "+%" PRIu64, m->move);
        }
        cb_buf_printf(out, " %s %s\n", m->name, m->grpc);
    }
}

bool roster_parse(struct roster *r, struct cb_span text)
{
    r->n = 0;
    while (text.len > 0) {
        char digits[2 * sizeof("18446744073709551615")];
        char *rest;
        struct cb_span id = cb_span_cut(&text, ' ');
        struct cb_span name = cb_span_cut(&text, ' ');
        struct cb_span grpc = cb_span_cut(&text, '\n');
        if (!copy_text(digits, sizeof(digits), id) ||
            !roster_add(r, strtoull(digits, &rest, 10), name, grpc)) {
            return false;
        }
        r->members[r->n - 1].move = strtoull(rest, NULL, 10);
    }
    return r->n > 0;
}
