#include "ctl/offline/pages.h"

#include "common/base/cb_mem.h"
#include "ctl/archive/archive_file.h"
#include "ctl/archive/scope.h"
#include "ctl/offline/machine.h"
#include "node/jobs/jobs_page.h"

struct pages {
    FILE *in;
    struct archive_reader *reader;
    struct jsm *machine;
    struct cb_buf *error;
    struct cb_buf reply;
    uint64_t taken_ns;
    bool has_failed; /* to read a body */
};

struct pages *pages_open(const char *file, const char *ns, struct cb_buf *error)
{
    FILE *in = fopen(file, "re");
    if (in == NULL) {
        archive_fail_errno(error, "open", file);
        return NULL;
    }
    struct pages *p = cb_malloc(sizeof(*p));
    *p = (struct pages){.in = in, .reader = archive_reader_create(in, file, error), .error = error};
    struct machine_builder b;
    struct scope scope;
    struct archive_sink *sink =
        scope_sink(&scope, cb_span_str(ns != NULL ? ns : ""), SCOPE_STRIP, machine_sink(&b, 0));
    b.evicts_bodies = ftello(in) == 0; /* a pipe cannot be read again */
    bool ok = sink->end(sink, archive_reader_read(p->reader, sink));
    p->machine = b.machine;
    p->taken_ns = b.now_ns;
    if (!ok) {
        pages_close(p);
    }
    return ok ? p : NULL;
}

static enum proposer_body
read_body(void *pages, const struct proposer_body_ask *ask, struct cb_span *out)
{
    struct pages *p = pages;
    p->has_failed = p->has_failed || !archive_reader_body(p->reader, ask->job, ask->len, out);
    return p->has_failed ? PROPOSER_BODY_GONE : PROPOSER_BODY_HERE;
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
    CB_ASSERT(jobs_page_fetch(&page, read_body, p));
    wire_job_page_encode(&page.rows, &p->reply);
    jobs_page_fini(&page);
    return !p->has_failed;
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

uint64_t pages_taken_ns(const struct pages *p)
{
    return p->taken_ns;
}

void pages_close(struct pages *p)
{
    if (p != NULL) {
        if (p->machine != NULL) {
            jsm_destroy(p->machine);
        }
        archive_reader_destroy(p->reader);
        (void)fclose(p->in);
        cb_buf_fini(&p->reply);
        cb_free(p);
    }
}
