/* The order in which the jobs of bulk kicks and releases are settled (model.h, N). */
#include "common/base/cb_mem.h"
#include "model/model_group.h"
#include "model/model_work.h"

void model_make_ready_in_bulk(struct model *m, struct model_job *j, uint64_t bulk)
{
    j->bulk = bulk;
    j->state_before_bulk = j->state;
    j->state = CB_STATE_READY;
    j->holder = NULL;
    j->order = ++m->last_order;
    m->n_unsettled++;
}

void model_settle(struct model *m, struct model_job *j)
{
    if (j != NULL && j->bulk != 0) {
        model_group_leave_state(m, j);
        model_group_join_order(m, j);
        j->bulk = 0;
        m->n_unsettled--;
    }
}

/* Returns the unsettled job that was kicked first after `order`. `t` is NULL for any tube. */
static struct model_job *
next_kicked(const struct model *m, const struct model_tube *t, uint64_t order)
{
    struct model_job *first = NULL;
    for (uint32_t i = 0; m->n_unsettled > 0 && i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j->bulk != 0 && j->state_before_bulk != CB_STATE_RESERVED && j->order > order &&
            (t == NULL || j->tube == t) && (first == NULL || j->order < first->order)) {
            first = j;
        }
    }
    return first;
}

void model_limit_bulk_kicks(struct model *m, const struct model_tube *t)
{
    uint64_t n_kicks = 0, smallest = 0, smallest_size = 0;
    for (const struct model_job *j = next_kicked(m, t, 0); j != NULL; n_kicks++) {
        uint64_t bulk = j->bulk, size = 0;
        for (; j != NULL && j->bulk == bulk; j = next_kicked(m, t, j->order)) {
            size++;
        }
        if (smallest == 0 || size < smallest_size) {
            smallest = bulk;
            smallest_size = size;
        }
    }
    if (m->level >= JSM_LEVEL_RECEIPTS && model_exceeds(m, JSM_LIMIT_BULK_KICKS, n_kicks + 1)) {
        for (; smallest_size > 0; smallest_size--) {
            model_settle(m, next_kicked(m, t, smallest));
        }
    }
}

static struct model_job *next_released(const struct model *m, uint64_t bulk)
{
    struct model_job *first = NULL;
    for (uint32_t i = 0; m->n_unsettled > 0 && i < m->n_jobs; i++) {
        struct model_job *j = m->jobs[i];
        if (j->bulk == bulk && (first == NULL || j->tube->number < first->tube->number ||
                                (j->tube == first->tube && j->pri < first->pri))) {
            first = j;
        }
    }
    return first;
}

/* `first` is the first unsettled job of the oldest kick. */
static struct model_job *choose_kicked(struct model *m, struct model_job *first)
{
    if (m->searched_bulk != first->bulk) {
        m->searched_bulk = first->bulk;
        m->searched_id = 0;
    }
    uint32_t left = m->level >= JSM_LEVEL_KICK_ORDER ? CB_KICK_SEARCH_MAX : 0;
    for (uint32_t i = 0; i < m->n_jobs && left > 0; i++) {
        struct model_job *j = m->jobs[i];
        if (j->tube == first->tube && j->id > m->searched_id) {
            m->searched_id = j->id;
            left--;
            if (j->bulk == first->bulk && (j->group.len == 0 || j->place != 0 || j->is_last)) {
                return j;
            }
        }
    }
    return first;
}

void model_settle_some(struct model *m)
{
    struct model_job *j;
    uint32_t left = m->allowance;
    for (; m->steps > 0 && left > 0 && (j = next_kicked(m, NULL, 0)) != NULL; m->steps--, left--) {
        model_settle(m, choose_kicked(m, j));
    }
    for (; m->steps > 0 && left > 0 && m->n_settling > 0; m->steps--, left--) {
        j = next_released(m, m->settling[0].bulk);
        model_settle(m, j);
        if (j == NULL && --m->settling[0].records == 0) {
            TAKE_OUT(m->settling, m->n_settling, 0);
        }
    }
}
