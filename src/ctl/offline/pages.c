#include "ctl/offline/pages.h"

#include "common/base/cb_mem.h"
#include "ctl/offline/machine.h"
#include "node/jobs/jobs_page.h"

struct pages {
    struct jsm *machine;
    struct cb_buf *error;
    struct cb_buf reply;
};

struct pages *pages_open(const char *file, const char *ns, struct cb_buf *error)
{
    struct jsm *machine = machine_of_file(file, cb_span_str(ns != NULL ? ns : ""), error);
    if (machine == NULL) {
        return NULL;
    }
    struct pages *p = cb_malloc(sizeof(*p));
    *p = (struct pages){.machine = machine, .error = error};
    return p;
}

static bool
list_jobs(struct pages *p, const struct proposer_reading *reading, struct cb_span request)
{
    struct wire_job_query q;
    struct jobs_page page = {0};
    CB_ASSERT(wire_job_query_decode(&q, request) == WIRE_OK);
    if (q.order == WIRE_ORDER_PRIORITY && q.from > WIRE_RANK_MAX) {
        return CB_FAIL(p->error,
                       "only the first %d jobs are sorted by priority; try --priority-below",
                       WIRE_RANK_MAX);
    }
    CB_ASSERT(jobs_page_fill(&page, reading, &q)); /* a seeded machine has no work left over */
    wire_job_page_encode(&page.rows, &p->reply);
    jobs_page_fini(&page);
    return true;
}

bool pages_call(struct pages *p, const char *method, struct cb_span request, struct cb_span *reply)
{
    const struct proposer_reading reading = {.machine = p->machine};
    cb_buf_clear(&p->reply);
    if (strcmp(method, WIRE_JOBS_LIST_TUBES) == 0) {
        struct wire_tube_query q;
        CB_ASSERT(wire_tube_query_decode(&q, request) == WIRE_OK);
        jobs_page_of_tubes(&reading, CB_SPAN_NULL, &q, &p->reply);
    } else if (!list_jobs(p, &reading, request)) {
        return false;
    }
    *reply = cb_buf_span(&p->reply);
    return true;
}

void pages_close(struct pages *p)
{
    if (p != NULL) {
        jsm_destroy(p->machine);
        cb_buf_fini(&p->reply);
        cb_free(p);
    }
}
