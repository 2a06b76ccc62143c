#include "common/rpc/rpc_intake.h"

#include <pthread.h>
#include <uv.h>

#include "common/base/cb_limits.h"
#include "common/base/cb_list.h"
#include "common/base/cb_mem.h"

/* A message of the default job size needs no turn. */
#define FREE_BYTES (128 * CB_KIB)
/* A frozen client loses its turn long before the sessions of those behind it expire. */
#define SILENCE_NS (3 * CB_NS_PER_S)

struct rpc_intake {
    struct cb_list link; /* in `line` */
    unsigned turns;
    unsigned refs;
    size_t len;        /* read since the last receive began */
    uint64_t asked_ns; /* by a read, or while waiting */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct cb_list line = {&line, &line}; /* the first ones have their turn */

struct rpc_intake *rpc_intake_create(unsigned turns)
{
    struct rpc_intake *in = cb_malloc(sizeof *in);
    *in = (struct rpc_intake){.turns = turns, .refs = 1};
    cb_list_init(&in->link);
    return in;
}

static bool has_turn(struct rpc_intake *in)
{
    unsigned ahead = 0;
    in->asked_ns = uv_hrtime();
    if (!cb_list_is_linked(&in->link)) {
        cb_list_push_back(&line, &in->link);
    }
    CB_LIST_FOREACH_SAFE(link, next, &line)
    {
        if (link == &in->link || ahead == in->turns) {
            break;
        }
        if (in->asked_ns - CB_CONTAINER(link, struct rpc_intake, link)->asked_ns > SILENCE_NS) {
            cb_list_remove(link);
        } else {
            ahead++;
        }
    }
    return ahead < in->turns;
}

bool rpc_intake_admit(struct rpc_intake *in, size_t len)
{
    pthread_mutex_lock(&lock);
    in->len += in->refs > 1 ? len : 0;
    bool is_admitted = in->len <= FREE_BYTES || has_turn(in);
    pthread_mutex_unlock(&lock);
    return is_admitted;
}

/* Ends the turn, and changes the number of references. */
static void restart(struct rpc_intake *in, int refs)
{
    if (in == NULL) {
        return;
    }
    pthread_mutex_lock(&lock);
    in->len = 0;
    cb_list_remove(&in->link);
    in->refs += (unsigned)refs;
    bool is_unused = in->refs == 0;
    pthread_mutex_unlock(&lock);
    if (is_unused) {
        cb_free(in);
    }
}

void rpc_intake_ref(struct rpc_intake *in)
{
    restart(in, 1);
}

void rpc_intake_unref(struct rpc_intake *in)
{
    restart(in, -1);
}

void rpc_intake_restart(struct rpc_intake *in)
{
    restart(in, 0);
}
