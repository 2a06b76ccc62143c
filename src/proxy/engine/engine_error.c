#include "proxy/engine/engine_error.h"

#include "proxy/engine/engine_namespace.h"
#include "proxy/protocol/bs_error_text.h"

void engine_error_note_use(struct engine_client *c, struct cb_span tube)
{
    bool is_used = cb_span_eq(engine_namespace_show(c, tube), cb_span_str(CB_ERRORS_TUBE));
    c->parser.cut_at = is_used ? BS_ERROR_BODY_MAX : 0;
}

bool engine_error_is_text(const struct engine_client *c, const struct bs_command *command)
{
    return command->op == BS_OP_PUT && c->parser.cut_at != 0;
}

void engine_error_take(struct engine_client *c, struct bs_command *command)
{
    struct engine *e = c->engine;
    struct cb_span text;
    struct wire_result result = {.outcome = WIRE_INSERTED};
    if (!bs_error_text_parse(cb_buf_span(&command->body), &result.id, &text)) {
        engine_answer_word(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, BS_OP_PUT),
                           BS_REPLY_BAD_FORMAT);
        return;
    }
    /* A connection that the cluster does not know has held no job. */
    if (e->has_level_7 && c->is_known && result.id <= CB_ID_MAX) {
        struct cb_buf body = CB_BUF_NULL;
        cb_buf_append(&body, text.ptr, text.len);
        (void)engine_request(c, &(struct cb_command){.op = CB_OP_JOB_ERROR, .id = result.id},
                             &body);
    } else {
        e->errors_dropped++;
    }
    engine_answer_result(c, engine_slot_add(c, ENGINE_SLOT_ANSWERED, BS_OP_PUT), &result);
}
