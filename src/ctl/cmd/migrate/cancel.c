#include "ctl/cmd/migrate/cancel.h"

#include <inttypes.h>

#include "common/base/cb_mem.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/client/ctl_proxy.h"
#include "ctl/cmd/migrate/batch.h"

/* Ages are rounded to seconds. */
#define AGE_ERROR_NS (2 * CB_NS_PER_S)

/* A restarted beanstalkd reuses ids, so the id can belong to a job that was moved earlier. */
static bool is_copy(const struct archive_job *job, const struct archive_job *original)
{
    return cb_span_eq(job->tube, original->tube) && cb_span_eq(job->body, original->body) &&
           job->created_ns + AGE_ERROR_NS >= original->created_ns;
}

static bool delete_job(struct beanstalk *proxy, uint64_t id)
{
    return beanstalk_ask(proxy, "delete %" PRIu64, id) &&
           (beanstalk_said(proxy, "NOT_FOUND") || beanstalk_expect(proxy, "DELETED"));
}

static bool delete_by_original_id(struct beanstalk *proxy, const struct archive_job *original)
{
    struct batch *b = cb_calloc(1, sizeof(*b));
    bool ok = batch_read_stats(b, proxy, original->id, 1) && batch_read_bodies(b, proxy) &&
              (b->n == 0 || (is_copy(&b->jobs[0], original) && delete_job(proxy, original->id)));
    batch_fini(b);
    cb_free(b);
    return ok;
}

void cancel_copy(struct migration *m, const struct archive_job *original, uint64_t new_id)
{
    /* A proxy that has failed is not tried again, because each try can take the whole timeout. */
    if ((new_id != 0 || migration_keeps_id(m, original->id)) && cb_buf_len(&m->proxy_error) == 0 &&
        ctl_proxy_connect(&m->proxy, m->targets) &&
        (new_id != 0 ? delete_job(&m->proxy, new_id)
                     : delete_by_original_id(&m->proxy, original))) {
        return;
    }
    struct cb_span cause = cb_buf_len(&m->proxy_error) > 0 ? cb_buf_span(&m->proxy_error)
                                                           : cb_span_str("its new id is unknown");
    m->uncancelled++;
    fprintf(stderr,
            "warning: a client deleted job %" PRIu64 " of tube %.*s during its move, but its copy "
            "is still in the cluster: %.*s\n",
            original->id, CTL_TEXT(original->tube), CTL_TEXT(cause));
}
