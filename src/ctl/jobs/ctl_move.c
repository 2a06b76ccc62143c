#include "ctl/jobs/ctl_move.h"

#include <inttypes.h>

#include "common/base/cb_math.h"
#include "common/base/cb_sort.h"
#include "ctl/cli/ctl_text.h"

/* Limits the jobs between a check and its action. kick-job has no condition, and bury-if has
 * none for the tube. */
#define BATCH 100

struct entry {
    uint64_t id, kicks, place;
};

static bool applies(const struct ctl_move *m, uint32_t state)
{
    return m->state != 0 ? state == m->state : state == WIRE_JOB_READY || state == WIRE_JOB_DELAYED;
}

static void add(void *data, const struct wire_job_row *job)
{
    struct ctl_move *m = data;
    if (applies(m, job->state)) {
        const struct entry e = {.id = job->id, .kicks = job->kicks, .place = job->place};
        cb_buf_append(&m->jobs, &e, sizeof(e));
        m->count++;
    }
}

/* A waiting worker gets the first job that is kicked, so each group must move in its order. */
static int by_place(const void *a, const void *b)
{
    const struct entry *x = a;
    const struct entry *y = b;
    return x->place != y->place ? (x->place > y->place) - (x->place < y->place)
                                : (x->id > y->id) - (x->id < y->id);
}

bool ctl_move_list(struct ctl_move *m, struct ctl_queue *q, const struct ctl_filter *filter)
{
    struct wire_tube_row row;
    struct wire_job_query query = ctl_queue_query(m->tube);
    uint64_t below_id = 0;
    query.state = m->state;
    bool ok = ctl_queue_tube(q, m->tube, &row, &below_id) &&
              ctl_queue_select(q, query, filter, below_id, add, m);
    cb_sort(m->jobs.base, m->count, sizeof(struct entry), by_place);
    m->count = cb_min(m->count, m->limit);
    return ok;
}

/* Reads the reply to the job's stats-job, and appends its command if the job is unchanged. */
static bool check(const struct ctl_move *m,
                  struct ctl_queue *q,
                  const struct entry *e,
                  struct cb_buf *commands,
                  size_t *n_commands)
{
    struct beanstalk *p = &q->proxy;
    char tube[CB_TUBE_NAME_MAX + 1];
    char word[16];
    uint32_t state = 0;
    if (!beanstalk_read(p)) {
        return false;
    }
    if (beanstalk_said(p, "NOT_FOUND")) {
        return true;
    }
    beanstalk_stat(p, "tube", tube, sizeof(tube));
    beanstalk_stat(p, "state", word, sizeof(word));
    if (!beanstalk_expect(p, "OK") || !ctl_text_read_state(word, &state, q->error)) {
        return false;
    }
    if (applies(m, state) && strcmp(tube, m->tube) == 0 &&
        beanstalk_stat_number(p, "kicks") == e->kicks) {
        if (m->is_kick) {
            cb_buf_printf(commands, "kick-job %" PRIu64 "\r\n", e->id);
        } else {
            cb_buf_printf(commands, "bury-if %" PRIu64 " %s\r\n", e->id, word);
        }
        ++*n_commands;
    }
    return true;
}

static bool count_reply(struct ctl_move *m, struct ctl_queue *q)
{
    const char *done = m->is_kick ? "KICKED" : "BURIED";
    if (ctl_queue_is_unsupported(q)) {
        cb_buf_append_str(q->error, "burying selected jobs needs 0.3.0 or later on the proxy and "
                                    "all members; see 'coolbeans upgrade-plan'");
        return false;
    }
    m->moved += beanstalk_said(&q->proxy, done);
    return beanstalk_said(&q->proxy, "NOT_FOUND") || beanstalk_expect(&q->proxy, done);
}

bool ctl_move_batch(struct ctl_move *m, struct ctl_queue *q)
{
    const struct entry *entries = (const struct entry *)(const void *)m->jobs.base + m->tried;
    size_t n = cb_min(BATCH, m->count - m->tried);
    size_t n_commands = 0;
    struct cb_buf checks = CB_BUF_NULL;
    struct cb_buf commands = CB_BUF_NULL;
    for (size_t i = 0; i < n; i++) {
        cb_buf_printf(&checks, "stats-job %" PRIu64 "\r\n", entries[i].id);
    }
    bool ok = beanstalk_send_pipelined(&q->proxy, &checks);
    for (size_t i = 0; ok && i < n; i++) {
        ok = check(m, q, &entries[i], &commands, &n_commands);
    }
    ok = ok && beanstalk_send(&q->proxy, cb_buf_span(&commands));
    cb_buf_fini(&commands);
    for (size_t i = 0; ok && i < n_commands; i++) {
        ok = beanstalk_read(&q->proxy) && count_reply(m, q);
    }
    m->tried += n;
    return ok;
}

void ctl_move_fini(struct ctl_move *m)
{
    cb_buf_fini(&m->jobs);
}
