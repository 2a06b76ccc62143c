#include "proxy/protocol/bs_save.h"

void bs_save(const struct bs_parser *p, struct cb_buf *out)
{
    cb_put_varint(out, p->state);
    cb_put_u32(out, p->put.pri);
    cb_put_u32(out, p->put.delay_s);
    cb_put_u32(out, p->put.ttr_s);
    cb_put_varint(out, p->put.body_len);
    cb_put_u64(out, p->skip_len);
    cb_put_varint(out, p->body_end_len);
    cb_put_u8(out, p->body_end_bad);
    cb_put_u8(out, p->rest_after_cr);
    cb_put_bytes(out, cb_buf_span(&p->body));
    cb_put_bytes(out, cb_span(p->line, p->line_len));
}

void bs_restore(struct bs_parser *p, struct cb_reader *in)
{
    p->state = (enum bs_parse_state)cb_get_varint_max(in, BS_AT_SKIP);
    bool keeps_body = p->state == BS_AT_BODY || p->state == BS_AT_BODY_END;
    p->put = (struct bs_command){
        .op = BS_OP_PUT, .counted = BS_OP_NONE, .too_big = p->state == BS_AT_SKIP};
    p->put.pri = cb_get_u32(in);
    p->put.delay_s = cb_get_u32(in);
    p->put.ttr_s = cb_get_u32(in);
    p->put.body_len = (uint32_t)cb_get_varint_max(in, keeps_body ? CB_JOB_SIZE_MAX : UINT32_MAX);
    p->skip_len = cb_get_u64(in);
    p->body_end_len = (uint8_t)cb_get_varint_max(in, 2);
    p->body_end_bad = cb_get_u8(in) != 0;
    p->rest_after_cr = cb_get_u8(in) != 0;
    struct cb_span body = cb_get_bytes(in, keeps_body ? p->put.body_len : 0);
    cb_buf_append(&p->body, body.ptr, body.len);
    struct cb_span line = cb_get_bytes(in, CB_LINE_MAX - 1);
    p->line_len = (uint8_t)line.len;
    if (line.len > 0) {
        memcpy(p->line, line.ptr, line.len);
    }
}
