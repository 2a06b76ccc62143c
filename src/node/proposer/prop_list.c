#include "node/proposer/prop_list.h"

#include "common/base/cb_mem.h"
#include "node/jsm/jsm_namespace.h"

/* A list of so few names fits into a message whatever they are. */
#define AT_ONCE_MAX ((uint32_t)(CB_STREAM_MESSAGE_SOFT / (CB_TUBE_NAME_MAX + 2)))
/* The bytes of a list for a proxy that takes no parts: a message, beside what is small. */
#define WHOLE_SIZE_MAX (CB_STREAM_MESSAGE_MAX - 2 * CB_STREAM_MESSAGE_SOFT)
/* Parts on their way: one while the other is read. */
#define PARTS_AHEAD 2u
#define LEFT_NS (3 * CB_NS_PER_S)
/* Streams that have such a copy at a time; those of others wait. */
#define COPIES_MAX 16u

static const struct jsm_namespace *namespace_of(const struct proposer *p, const struct prop_read *r)
{
    return jsm_namespace_find(p->machine, cb_span_str(r->ns));
}

/* Names that the read's answer lists. */
static uint32_t length_of(const struct proposer *p, uint64_t session, const struct prop_read *r)
{
    switch (r->kind) {
    case WIRE_READ_LIST_TUBES:
        return r->ns[0] != '\0' ? jsm_namespace_tube_count(namespace_of(p, r))
                                : jsm_read_tube_count(p->machine);
    case WIRE_READ_LIST_TUBE_USED:
        return 1;
    case WIRE_READ_LIST_TUBES_WATCHED:
        return jsm_read_watched_count(p->machine, session, r->conn);
    default:
        return 0;
    }
}

static struct cb_span
name_of(const struct proposer *p, uint64_t session, const struct prop_read *r, uint32_t i)
{
    struct cb_span name = CB_SPAN_NULL;
    if (r->kind == WIRE_READ_LIST_TUBES) {
        name = r->ns[0] != '\0' ? jsm_namespace_tube_name(namespace_of(p, r), i)
                                : jsm_read_tube_name(p->machine, i);
    } else if (r->kind == WIRE_READ_LIST_TUBES_WATCHED) {
        name = jsm_read_watched_name(p->machine, session, r->conn, i);
    } else if (!jsm_read_used(p->machine, session, r->conn, &name)) {
        return CB_SPAN_NULL;
    }
    return name;
}

static bool is_begun(const struct prop_read *r)
{
    return cb_buf_len(&prop_list_of(r)->names) > 0;
}

static bool goes_in_parts(const struct proposer *p, uint64_t session, const struct prop_read *r)
{
    return is_begun(r) || (prop_list_of(r)->takes_parts && length_of(p, session, r) > AT_ONCE_MAX);
}

/* --- whose turn it is --- */

bool prop_list_may_go(const struct proposer *p,
                      const struct proposer_stream *st,
                      const struct prop_read *r)
{
    if (is_begun(r)) {
        return prop_list_of(r)->wanted > 0;
    }
    if (!goes_in_parts(p, st->session->id, r)) {
        return true;
    }
    uint32_t copies = 0;
    CB_LIST_FOREACH(it, &p->streams)
    {
        copies += prop_lists_of(CB_CONTAINER(it, struct proposer_stream, link))->is_begun;
    }
    return !prop_lists_of(st)->is_begun && copies < COPIES_MAX;
}

void prop_list_goes_on(const struct proposer *p,
                       struct proposer_stream *st,
                       const struct wire_read *w)
{
    if (!prop_lists_of(st)->is_begun) {
        return;
    }
    CB_LIST_FOREACH(it, &st->reads)
    {
        const struct prop_read *r = CB_CONTAINER(it, struct prop_read, link);
        if (r->read == w->read && is_begun(r)) {
            prop_list_of(r)->wanted++;
            prop_list_of(r)->wanted_ns = prop_boottime(p);
        }
    }
}

bool prop_list_is_left(const struct proposer *p, const struct prop_read *r)
{
    const struct prop_list *l = prop_list_of(r);
    return is_begun(r) && l->wanted == 0 && prop_boottime(p) - l->wanted_ns > LEFT_NS;
}

bool prop_read_has_room(const struct proposer *p,
                        const struct proposer_stream *st,
                        const struct prop_read *r)
{
    uint64_t session = st->session->id;
    return p->n_tubes == 0 ||
           (!goes_in_parts(p, session, r) && p->n_tubes + length_of(p, session, r) <= p->cap_tubes);
}

/* --- the answer --- */

/* Room for `n` names of an answer. */
static struct cb_span *take_room(struct proposer *p, uint32_t n)
{
    if (p->n_tubes + n > p->cap_tubes) {
        CB_ASSERT(p->n_tubes == 0); /* earlier answers of the message point into the array */
        p->cap_tubes = n;
        p->tubes = cb_realloc(p->tubes, n * sizeof(*p->tubes));
    }
    struct cb_span *names = p->tubes + p->n_tubes;
    p->n_tubes += n;
    return names;
}

static void answer_whole(struct proposer *p,
                         uint64_t session,
                         const struct prop_read *r,
                         struct wire_read_result *out)
{
    uint32_t n = length_of(p, session, r);
    struct cb_span *names = take_room(p, n);
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        names[i] = name_of(p, session, r, i);
        size += names[i].len + 2;
    }
    /* NOT_FOUND is the only refusal that such a proxy knows. */
    out->found = size <= WHOLE_SIZE_MAX && (n != 1 || names[0].len > 0);
    out->tubes = names;
    out->n_tubes = out->found ? n : 0;
}

_Static_assert(CB_TUBE_NAME_MAX <= UINT8_MAX, "a length is a byte");

/* Each name behind its length. */
static void copy_names(const struct proposer *p, uint64_t session, struct prop_list *l)
{
    uint32_t n = length_of(p, session, &l->read);
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        size += 1 + name_of(p, session, &l->read, i).len;
    }
    uint8_t *to = cb_buf_reserve(&l->names, size); /* at once: it may be megabytes */
    for (uint32_t i = 0; i < n; i++) {
        struct cb_span name = name_of(p, session, &l->read, i);
        *to = (uint8_t)name.len;
        memcpy(to + 1, name.ptr, name.len);
        to += 1 + name.len;
    }
    cb_buf_commit(&l->names, size);
    l->size = size + (uint64_t)n * 2;
}

/* The names from `at` on that make one message. */
static uint32_t count_part(struct cb_span names, size_t at)
{
    uint32_t n = 0;
    for (size_t end = at; end < names.len && end - at < CB_STREAM_MESSAGE_SOFT; n++) {
        end += 1U + names.ptr[end];
    }
    return n;
}

static void answer_part(struct proposer *p, struct prop_list *l, struct wire_read_result *out)
{
    struct cb_span all = cb_buf_span(&l->names);
    uint32_t n = count_part(all, l->at);
    struct cb_span *names = take_room(p, n);
    for (uint32_t i = 0; i < n; i++) {
        names[i] = cb_span(all.ptr + l->at + 1, all.ptr[l->at]);
        l->at += 1U + names[i].len;
    }
    l->is_over = l->at == all.len;
    out->found = true;
    out->tubes = names;
    out->n_tubes = n;
    out->before = l->n_told;
    out->more = !l->is_over;
    out->size = l->size;
    l->n_told += n;
    l->wanted--;
}

void prop_list_answer(struct proposer *p,
                      struct proposer_stream *st,
                      const struct prop_read *r,
                      struct wire_read_result *out)
{
    struct prop_list *l = prop_list_of(r);
    struct prop_lists *of_stream = prop_lists_of(st);
    if (!goes_in_parts(p, st->session->id, r)) {
        answer_whole(p, st->session->id, r, out);
        return;
    }
    if (!is_begun(r)) {
        copy_names(p, st->session->id, l);
        l->wanted = PARTS_AHEAD;
        l->wanted_ns = prop_boottime(p);
        of_stream->is_begun = true;
    }
    answer_part(p, l, out);
    if (l->is_over) {
        of_stream->is_begun = false;
        of_stream->ending = cb_buf_take(&l->names);
        prop_stream_mark_readers(p); /* their lists may have waited for this one */
    }
}
