#include "node/jsm/features/pause.h"

#include "node/jsm/features/capacity.h"

/* A tube that only clients use must count too, because the pause will outlast them. */
bool jsm_pause_admit(struct jsm *m, struct cb_span name)
{
    const struct jsm_tube *t = jsm_tube_find(m, name);
    if (t != NULL && (jsm_pause_keeps_tube(t) || jsm_tube_n_jobs(t) > 0)) {
        return true;
    }
    return (t != NULL ? !jsm_exceeds_tubes(t) : jsm_admit_tube(m, name)) &&
           !jsm_exceeds_empty_tubes(m, name);
}

static void set_pause(struct jsm *m, const struct cb_command *cmd)
{
    struct jsm_tube *t =
        cmd->delay > 0 ? jsm_tube_get_or_make(m, cmd->tube) : jsm_tube_find(m, cmd->tube);
    if (t != NULL) {
        t->is_pause_kept = true;
        jsm_tube_pause(t, cmd->delay);
    }
}

void jsm_pause_request(struct jsm_conn *c, uint64_t request, const struct cb_command *cmd)
{
    struct jsm *m = c->session->machine;
    if (!jsm_has(m, JSM_RULE_KEPT_PAUSE)) {
        jsm_reply(c, request, JSM_NOT_FOUND); /* no leader logs it that early */
        return;
    }
    jsm_count(m, JSM_CMD_PAUSE_TUBE, 1);
    if (cmd->delay > 0 && !jsm_pause_admit(m, cmd->tube)) {
        jsm_reply(c, request, JSM_OUT_OF_MEMORY);
        return;
    }
    jsm_reply(c, request, JSM_PAUSED);
    set_pause(m, cmd);
}

struct cb_reply jsm_pause_operate(struct jsm *m, const struct cb_command *cmd)
{
    if (cmd->delay > 0 && !jsm_pause_admit(m, cmd->tube)) {
        return (struct cb_reply){.code = CB_REPLY_FULL};
    }
    set_pause(m, cmd);
    return (struct cb_reply){.code = CB_REPLY_DONE};
}

void jsm_pause_restore(struct jsm *m, struct cb_span tube, uint32_t seconds)
{
    struct jsm_tube *t = jsm_tube_get_or_make(m, tube);
    if (jsm_has(m, JSM_RULE_KEPT_PAUSE)) {
        t->is_pause_kept = true;
        jsm_mark(m, &t->stored);
    }
    jsm_tube_extend_pause(t, seconds);
}
