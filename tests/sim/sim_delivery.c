#include "sim/sim_delivery.h"

#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

/* The first line of a reply has been written. Finds the end of the reply. */
static void end_line(struct sim_delivery *d)
{
    d->line_at += cb_buf_len(&d->line);
    cb_buf_append(&d->line, "", 1);
    const char *line = (const char *)cb_buf_span(&d->line).ptr;
    bool is_grant = strncmp(line, "RESERVED ", 9) == 0;
    if (is_grant || strncmp(line, "FOUND ", 6) == 0 || strncmp(line, "OK ", 3) == 0) {
        d->line_at += strtoull(strrchr(line, ' '), NULL, 10) + 2;
    }
    if (is_grant) {
        d->grant_ends = cb_realloc(d->grant_ends, (d->n_grants + 1) * sizeof d->grant_ends[0]);
        d->grant_ends[d->n_grants++] = d->line_at;
    }
    cb_buf_consume(&d->line, cb_buf_len(&d->line));
}

void sim_delivery_write(struct sim_delivery *d, struct cb_span bytes)
{
    uint64_t from = d->written;
    uint64_t at;
    d->written += bytes.len;
    while ((at = d->line_at + cb_buf_len(&d->line) - from) < bytes.len) {
        const uint8_t *end = memchr(bytes.ptr + at, '\n', bytes.len - at);
        cb_buf_append(&d->line, bytes.ptr + at,
                      end != NULL ? (size_t)(end + 1 - bytes.ptr) - at : bytes.len - at);
        if (end != NULL) {
            end_line(d);
        }
    }
}

void sim_delivery_acknowledge(struct sim_delivery *d, uint64_t at_ns)
{
    if (d->arrived > d->acknowledged) {
        d->acks = cb_realloc(d->acks, (d->n_acks + 1) * sizeof d->acks[0]);
        d->acks[d->n_acks++] = (struct sim_ack){at_ns, d->arrived};
    }
}

void sim_delivery_update(struct sim_delivery *d, uint64_t now_ns)
{
    size_t kept = 0;
    for (size_t i = 0; i < d->n_acks; i++) {
        if (d->acks[i].at_ns <= now_ns && d->acks[i].at_ns < d->reset_ns) {
            d->acknowledged = cb_max(d->acknowledged, d->acks[i].offset);
        } else {
            d->acks[kept++] = d->acks[i];
        }
    }
    d->n_acks = kept;
}

static bool is_within(const struct sim_delivery *d, size_t grant, uint64_t offset)
{
    return grant < d->n_grants && d->grant_ends[grant] <= offset;
}

/* A proxy that dismisses a client cannot wait to learn the fate of what it wrote. */
bool sim_delivery_may_count(const struct sim_delivery *d, size_t grant)
{
    return is_within(d, grant, d->was_dismissed ? d->written : d->arrived);
}

bool sim_delivery_must_count(const struct sim_delivery *d, size_t grant)
{
    if (d->reset_ns != SIM_NO_RESET) {
        /* The connection may belong to the same dying process as the one that ended before it. */
        return is_within(d, grant, d->acknowledged) && !d->follows_an_end;
    }
    return is_within(d, grant, d->was_dismissed ? d->acknowledged : d->read);
}
