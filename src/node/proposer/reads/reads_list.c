/* Lists of tubes. One that may be larger than a message is sent in parts (Read.takes_parts in
 * proto/queue.proto). It is copied first, because all parts must show the same moment. */
#include "common/base/cb_bytes.h"
#include "node/jsm/jsm_namespace.h"
#include "node/proposer/reads/reads_internal.h"

/* A list with at most this number of names always fits into a message. */
#define AT_ONCE_MAX ((uint32_t)(CB_STREAM_MESSAGE_SOFT / (CB_TUBE_NAME_MAX + 2)))
/* Limits the bytes of a list for a proxy that takes no parts. */
#define WHOLE_SIZE_MAX (CB_STREAM_MESSAGE_MAX - 2 * CB_STREAM_MESSAGE_SOFT)
/* Limits the parts in flight, which delay other replies. */
#define PARTS_AHEAD 2u
#define ABANDONED_NS (3 * CB_NS_PER_S)
/* Limits the copies of all readers. Further lists wait. */
#define COPIES_MAX 16u

static const struct jsm_namespace *namespace_of(const struct reader *rd, const struct read *r)
{
    return jsm_namespace_find(rd->ctx->machine, cb_span_str(r->ns));
}

static uint32_t length_of(const struct reader *rd, const struct read *r)
{
    switch (r->kind) {
    case WIRE_READ_LIST_TUBES:
        return r->ns[0] != '\0' ? jsm_namespace_tube_count(namespace_of(rd, r))
                                : jsm_read_tube_count(rd->ctx->machine);
    case WIRE_READ_LIST_TUBE_USED:
        return 1;
    case WIRE_READ_LIST_TUBES_WATCHED:
        return jsm_read_watched_count(rd->ctx->machine, rd->session->id, r->conn);
    default:
        return 0;
    }
}

static struct cb_span name_of(const struct reader *rd, const struct read *r, uint32_t i)
{
    struct cb_span name = CB_SPAN_NULL;
    if (r->kind == WIRE_READ_LIST_TUBES) {
        name = r->ns[0] != '\0' ? jsm_namespace_tube_name(namespace_of(rd, r), i)
                                : jsm_read_tube_name(rd->ctx->machine, i);
    } else if (r->kind == WIRE_READ_LIST_TUBES_WATCHED) {
        name = jsm_read_watched_name(rd->ctx->machine, rd->session->id, r->conn, i);
    } else if (!jsm_read_used(rd->ctx->machine, rd->session->id, r->conn, &name)) {
        return CB_SPAN_NULL;
    }
    return name;
}

static bool needs_parts(const struct reader *rd, const struct read *r)
{
    return rd->copy.read == r || (r->takes_parts && length_of(rd, r) > AT_ONCE_MAX);
}

bool reads_is_sending_parts(const struct reader *rd)
{
    return rd->copy.read != NULL;
}

bool reads_list_is_ready(const struct reader *rd, const struct read *r)
{
    if (rd->copy.read == r) {
        return rd->copy.wanted > 0;
    }
    return !needs_parts(rd, r) || (rd->copy.read == NULL && rd->all->n_copies < COPIES_MAX);
}

bool reads_list_fits(const struct reader *rd, const struct read *r)
{
    const struct reads *all = rd->all;
    return all->n_names == 0 ||
           (!needs_parts(rd, r) && all->n_names + length_of(rd, r) <= all->names_max);
}

bool reads_list_is_abandoned(const struct reader *rd, const struct read *r)
{
    const struct list_copy *l = &rd->copy;
    return l->read == r && l->wanted == 0 && prop_now_ns(rd->ctx) - l->wanted_ns > ABANDONED_NS;
}

/* The proxy may not know yet that the last part was sent. */
void reads_list_continue(struct reader *rd, uint64_t number)
{
    if (rd->copy.read != NULL && rd->copy.read->number == number) {
        rd->copy.wanted++;
        rd->copy.wanted_ns = prop_now_ns(rd->ctx);
    }
}

/* Returns an array for `n` names of an answer. */
static struct cb_span *take_names(struct reads *all, uint32_t n)
{
    if (all->n_names + n > all->names_max) {
        CB_ASSERT(all->n_names == 0); /* earlier answers of the message point into the array */
        all->names_max = n;
        all->names = cb_realloc(all->names, n * sizeof(*all->names));
    }
    struct cb_span *names = all->names + all->n_names;
    all->n_names += n;
    return names;
}

static void
answer_whole(const struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    uint32_t n = length_of(rd, r);
    struct cb_span *names = take_names(rd->all, n);
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        names[i] = name_of(rd, r, i);
        size += names[i].len + 2;
    }
    /* NOT_FOUND is the only refusal that such a proxy knows. */
    out->found = size <= WHOLE_SIZE_MAX && (n != 1 || names[0].len > 0);
    out->tubes = names;
    out->n_tubes = out->found ? n : 0;
}

static_assert(CB_TUBE_NAME_MAX <= UINT8_MAX, "a length is a byte");

static void copy_names(const struct reader *rd, struct list_copy *l)
{
    uint32_t n = length_of(rd, l->read);
    size_t size = 0;
    for (uint32_t i = 0; i < n; i++) {
        size += 1 + name_of(rd, l->read, i).len;
    }
    (void)cb_buf_reserve(&l->names, size); /* at once: it may be megabytes */
    for (uint32_t i = 0; i < n; i++) {
        struct cb_span name = name_of(rd, l->read, i);
        cb_put_u8(&l->names, (uint8_t)name.len);
        cb_buf_append(&l->names, name.ptr, name.len);
    }
    l->size = size + (uint64_t)n * 2;
}

/* Counts the names from `at` on that make one message. */
static uint32_t count_part(struct cb_span names, size_t at)
{
    uint32_t n = 0;
    for (size_t end = at; end < names.len && end - at < CB_STREAM_MESSAGE_SOFT; n++) {
        end += 1U + names.ptr[end];
    }
    return n;
}

static void answer_part(const struct reader *rd, struct list_copy *l, struct wire_read_result *out)
{
    struct cb_span all = cb_buf_span(&l->names);
    uint32_t n = count_part(all, l->at);
    struct cb_span *names = take_names(rd->all, n);
    for (uint32_t i = 0; i < n; i++) {
        names[i] = cb_span(all.ptr + l->at + 1, all.ptr[l->at]);
        l->at += 1U + names[i].len;
    }
    out->found = true;
    out->tubes = names;
    out->n_tubes = n;
    out->before = l->n_sent;
    out->more = l->at < all.len;
    out->size = l->size;
    l->n_sent += n;
    l->wanted--;
}

void reads_list_answer(struct reader *rd, const struct read *r, struct wire_read_result *out)
{
    struct list_copy *l = &rd->copy;
    if (!needs_parts(rd, r)) {
        answer_whole(rd, r, out);
        return;
    }
    if (l->read != r) {
        CB_ASSERT(l->read == NULL && rd->all->n_names == 0);
        cb_buf_fini(&l->names);
        *l = (struct list_copy){.read = r, .wanted = PARTS_AHEAD};
        copy_names(rd, l);
        l->wanted_ns = prop_now_ns(rd->ctx);
        rd->all->n_copies++;
    }
    answer_part(rd, l, out);
    if (!out->more) {
        reads_wake(rd->all); /* other lists may have waited for this one */
    }
}

void reads_list_end(struct reader *rd, const struct read *r)
{
    if (rd->copy.read == r) {
        rd->copy.read = NULL;
        rd->all->n_copies--;
    }
}

void reads_sent(struct reader *rd)
{
    rd->all->n_names = 0;
    if (rd->copy.read == NULL) {
        cb_buf_fini(&rd->copy.names);
    }
}
