#include "ctl/cmd/health/doctor_stop.h"

#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "common/sys/cb_listen.h"
#include "ctl/client/ctl_change.h"
#include "ctl/cmd/health/doctor_rolling.h"

#define PAUSE_MS 200
#define SAY_EACH_NS (5 * CB_NS_PER_S)

struct stop {
    const struct doctor_stop_request *request;
    const struct ctl_targets *targets;
    struct ctl_status status; /* as last seen */
};

enum step { STEP_DONE, STEP_WAIT, STEP_FAILED };

/* Looks at st->status, and gives a reason unless it is done. */
typedef enum step (*step_fn)(struct stop *st, struct cb_buf *why);

static bool repeat(struct stop *st, step_fn step, struct cb_buf *why)
{
    uint64_t until_ns = uv_hrtime() + st->targets->timeout_ns;
    for (uint64_t say_ns = 0;; uv_sleep(PAUSE_MS)) {
        ctl_status_ask(&st->status, st->targets->v, st->targets->n, CTL_STATUS_TIMEOUT_MS);
        enum step result = step(st, why);
        if (result == STEP_DONE) {
            cb_buf_clear(why);
            return true;
        }
        if (result == STEP_FAILED || uv_hrtime() >= until_ns) {
            return false;
        }
        if (uv_hrtime() >= say_ns) {
            fprintf(stderr, "waiting: %.*s\n", (int)cb_buf_len(why),
                    (const char *)cb_buf_span(why).ptr);
            say_ns = uv_hrtime() + SAY_EACH_NS;
        }
        cb_buf_clear(why);
    }
}

/* ---- before ---- */

/* On another member's host, systemctl would stop a node that nobody has asked about. */
static bool is_on_this_host(const struct ctl_member *m)
{
    struct cb_addr a;
    struct cb_buf ignored = CB_BUF_NULL;
    if (cb_addr_parse(&a, m->grpc) != CB_ADDR_OK) {
        return false;
    }
    a.port = 0;
    bool is_here = cb_listen_try(&a, &ignored) == CB_LISTEN_OK;
    cb_buf_fini(&ignored);
    return is_here;
}

/* Afterwards everything is looked at again: another member may have failed meanwhile. */
static enum step hand_over(const struct stop *st, struct cb_buf *why)
{
    const struct wire_change_request q = {.op = WIRE_CHANGE_TRANSFER};
    cb_buf_clear(why);
    if (ctl_change(st->targets, &q, NULL, why) != CLI_DONE) {
        return STEP_FAILED;
    }
    cb_buf_printf(why, "%s has transferred leadership", st->request->name);
    return STEP_WAIT;
}

static enum step prepare(struct stop *st, struct cb_buf *why)
{
    const struct doctor_stop_request *q = st->request;
    const struct ctl_member *m = ctl_find_member(&st->status, q->name);
    if (m != NULL && q->command[0] == NULL && !is_on_this_host(m)) {
        cb_buf_printf(why,
                      "%s is at %s, which is not this host: run this there, or give the command "
                      "that stops it after '--'",
                      m->name, m->grpc);
        return STEP_FAILED;
    }
    switch (doctor_can_stop(&st->status, q->name, why)) {
    case DOCTOR_STOP_SAFE:
        return m == ctl_status_leader(&st->status) ? hand_over(st, why) : STEP_DONE;
    case DOCTOR_STOP_NOT_NOW:
        return q->force ? STEP_DONE : STEP_WAIT;
    case DOCTOR_STOP_NEVER:
        cb_buf_append_str(why, " (--force accepts that)");
        return q->force ? STEP_DONE : STEP_FAILED;
    case DOCTOR_STOP_NOBODY:
        return STEP_FAILED;
    }
    CB_UNREACHABLE("answer to a stop");
}

/* ---- the command ---- */

static bool run(char **words, struct cb_buf *error)
{
    pid_t pid;
    int status;
    int e = posix_spawnp(&pid, words[0], NULL, NULL, words, environ);
    if (e != 0) {
        cb_buf_printf(error, "cannot run %s: %s; nothing was stopped", words[0], strerror(e));
        return false;
    }
    if (waitpid(pid, &status, 0) != pid || !WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        cb_buf_printf(error, "%s failed: 'coolbeans status' shows whether the member runs",
                      words[0]);
        return false;
    }
    return true;
}

static bool run_systemctl(bool restart, struct cb_buf *error)
{
    char *words[] = {(char[]){"systemctl"}, restart ? (char[]){"restart"} : (char[]){"stop"},
                     (char[]){"coolbeans-node"}, NULL};
    return run(words, error);
}

/* ---- after ---- */

static enum step see_down(struct stop *st, struct cb_buf *why)
{
    const struct ctl_member *m = ctl_find_member(&st->status, st->request->name);
    cb_buf_printf(why, "the command has run, but %s still answers", st->request->name);
    return m != NULL && m->alive ? STEP_WAIT : STEP_DONE;
}

static enum step see_back(struct stop *st, struct cb_buf *why)
{
    const struct ctl_member *m = ctl_find_member(&st->status, st->request->name);
    const char *doubt = m != NULL ? doctor_doubt(&st->status, m) : "it does not answer";
    if (doubt == NULL) {
        return STEP_DONE;
    }
    cb_buf_printf(why, "the command has run, but %s is not healthy yet: %s", st->request->name,
                  doubt);
    return STEP_WAIT;
}

bool doctor_stop(const struct ctl_targets *t,
                 const struct doctor_stop_request *q,
                 struct cb_buf *error)
{
    struct stop st = {.request = q, .targets = t};
    if (!repeat(&st, prepare, error)) {
        cb_buf_append_str(error, "; nothing was stopped");
        return false;
    }
    bool has_run =
        q->command[0] != NULL ? run(q->command, error) : run_systemctl(q->restart, error);
    return has_run && repeat(&st, q->restart ? see_back : see_down, error);
}
