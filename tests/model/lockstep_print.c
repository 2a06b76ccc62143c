/* Prints the entries of a failing log. */
#include "model/lockstep_log.h"

#include <inttypes.h>
#include <stdio.h>

static const char *op_name(enum cb_op op)
{
    static const char *const names[] = {
#define CB_OP(sym, num, ...) [num] = #sym,
#include "common/base/cb_op.def"
    };
    return names[op];
}

void lockstep_print(const struct lockstep_entry *e)
{
    static const char *const kinds[] = {
        "",      "OPEN",  "EXPIRE", "RESUME",    "ATTACHED", "ACK",  "COUNTS",  "REQUEST", "LIMITS",
        "SPACE", "CLOCK", "LEVEL",  "OPERATION", "DETACHED", "CONN", "OVERDUE", "QUOTAS"};
    printf("entry %" PRIu64 " stamp %" PRIu64 " allowance %d\n", e->index, e->entry.stamp_ns,
           e->entry.allowance.is_set ? e->entry.allowance.steps : -1);
    for (uint32_t i = 0; i < e->entry.n_items && i < 400; i++) {
        const struct jsm_item *it = &e->numbered[i];
        const struct cb_command *q = &it->command;
        printf("  %s session %" PRIu64 " number %" PRIu64, kinds[it->kind], it->session,
               it->number);
        if (it->kind == JSM_ITEM_OPEN) {
            printf(" %.*s %" PRIu64 ".%" PRIu64, (int)it->name.len, (const char *)it->name.ptr,
                   it->incarnation.started_ns, it->incarnation.random);
        } else if (it->kind == JSM_ITEM_REQUEST || it->kind == JSM_ITEM_OPERATION) {
            printf(" conn %" PRIu64 " %s id %" PRIu64 " pri %u delay %u ttr %u count %u tube %.*s",
                   q->conn, op_name(q->op), q->id, q->pri, q->delay, q->ttr, q->count,
                   (int)q->tube.len, q->tube.len == 0 ? "" : (const char *)q->tube.ptr);
        }
        printf("\n");
    }
}
