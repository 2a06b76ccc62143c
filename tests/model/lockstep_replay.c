/* What the replay of a random log needs. */
#include "common/base/cb_mem.h"
#include "model/lockstep_log.h"

void lockstep_number(struct lockstep_entry *e, const struct model *m)
{
    for (uint32_t i = 0; i < e->entry.n_items; i++) {
        e->numbered[i] = e->items[i];
    }
    for (uint32_t i = 0; i < e->entry.n_items; i++) {
        struct jsm_item *it = &e->numbered[i];
        if (it->kind != JSM_ITEM_REQUEST || it->number != LOCKSTEP_NEXT) {
            continue;
        }
        const struct model_session *s = model_session(m, it->session);
        it->number = s == NULL ? 1 : s->last_request + 1;
        for (uint32_t k = i + 1; k < e->entry.n_items; k++) {
            struct jsm_item *next = &e->numbered[k];
            if (next->kind == JSM_ITEM_REQUEST && next->session == it->session &&
                next->number == LOCKSTEP_NEXT) {
                next->number = it->number + 1;
                it = next;
            }
        }
    }
}

void lockstep_log_fini(struct lockstep_log *log)
{
    for (uint32_t i = 0; i < log->n; i++) {
        cb_free(log->entries[i].items);
        cb_free(log->entries[i].numbered);
    }
    cb_free(log->entries);
    *log = (struct lockstep_log){NULL, 0};
}
