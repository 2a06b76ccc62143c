#include "ctl/cmd/backup/load_present.h"

#include "common/base/cb_sort.h"
#include "ctl/jobs/ctl_queue.h"

static int compare_ids(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static size_t count_of(const struct load_ids *ids)
{
    return cb_buf_len(&ids->bytes) / sizeof(uint64_t);
}

void load_ids_add(struct load_ids *ids, uint64_t id)
{
    cb_buf_append(&ids->bytes, &id, sizeof(id));
}

bool load_ids_contain(const struct load_ids *ids, uint64_t id)
{
    return count_of(ids) > 0 &&
           bsearch(&id, ids->bytes.base, count_of(ids), sizeof(id), compare_ids) != nullptr;
}

void load_ids_fini(struct load_ids *ids)
{
    cb_buf_fini(&ids->bytes);
}

static bool list_failed(struct load_ids *out, struct ctl_queue *q, const char *origin)
{
    struct wire_job_query query = ctl_queue_query(origin);
    struct wire_job_page page = {};
    query.condition = CB_CONDITION_FAILED;
    bool ok;
    do {
        ok = ctl_queue_page(q, query, UINT64_MAX, &page);
        for (uint32_t i = 0; ok && i < page.n_jobs; i++) {
            load_ids_add(out, page.jobs[i].id);
        }
        query.from = page.next;
    } while (ok && query.from != 0);
    wire_job_page_fini(&page);
    return ok;
}

bool load_present_read(struct load_ids *out,
                       const struct backup_run *r,
                       const struct survey *source,
                       struct ctl_leader *leader)
{
    struct ctl_queue q = {
        .leader = leader, .cluster = ctl_leader_cluster(leader), .error = r->error};
    CB_LIST_FOREACH(it, &source->subsets)
    {
        const struct survey_subset *s = CB_CONTAINER(it, const struct survey_subset, link);
        if (survey_is_selected_by_origin(s, r->ns, &r->tubes) && !list_failed(out, &q, s->origin)) {
            return false;
        }
    }
    cb_sort(out->bytes.base, count_of(out), sizeof(uint64_t), compare_ids);
    return true;
}
