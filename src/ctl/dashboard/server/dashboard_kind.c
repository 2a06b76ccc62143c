#include "ctl/dashboard/server/dashboard_kind.h"

#include "common/base/cb_hash.h"
#include "ctl/dashboard/server/dashboard_error.h"
#include "ctl/jobs/ctl_record.h"

static uint64_t hash_next(uint64_t hash, struct cb_span text)
{
    return cb_hash_seeded(text.ptr, text.len, cb_hash_u64(hash + 1));
}

void dashboard_kind_read(struct dashboard_kind *f,
                         const char *listed_tube,
                         const struct wire_job_row *job)
{
    f->type = ctl_body_type(job->body);
    struct cb_span text = ctl_failure_error(job, &f->stamped);
    f->line = ctl_record_error_line(text);
    struct cb_span tube = ctl_failure_owner(job, listed_tube);
    uint64_t of_type = hash_next(hash_next(0, tube), cb_span_str(f->type.name));
    uint64_t of_error = f->line.len > 0 ? dashboard_error_hash(text, f->line) : job->cause;
    f->by_error = cb_hash_u64(of_type + of_error) >> 12 | 1;
    f->by_group = hash_next(hash_next(1, tube), job->group) >> 12 | 1;
}
