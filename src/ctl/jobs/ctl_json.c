#include "ctl/jobs/ctl_json.h"

#include "ctl/cli/ctl_text.h"

void ctl_json_set(json_t *object, const char *key, json_t *value)
{
    CB_ASSERT(json_object_set_new_nocheck(object, key, value) == 0);
}

void ctl_json_set_number(json_t *object, const char *key, uint64_t number)
{
    ctl_json_set(object, key, json_integer((json_int_t)number));
}

json_t *ctl_json_count(const char *key, uint64_t number)
{
    json_t *object = json_object();
    ctl_json_set_number(object, key, number);
    return object;
}

json_t *ctl_json_text(struct cb_span text)
{
    return json_stringn(text.len > 0 ? (const char *)text.ptr : "", text.len);
}

/* RFC 4648, section 4. */
static json_t *base64(struct cb_span bytes)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    struct cb_buf text = CB_BUF_NULL;
    for (size_t at = 0; at < bytes.len; at += 3) {
        size_t left = bytes.len - at;
        uint32_t group = 0;
        for (size_t i = 0; i < 3; i++) {
            group = group << 8 | (i < left ? bytes.ptr[at + i] : 0u);
        }
        for (size_t i = 0; i < 4; i++) {
            cb_buf_append(&text, i <= left ? &digits[group >> (18 - 6 * i) & 63] : "=", 1);
        }
    }
    json_t *string = ctl_json_text(cb_buf_span(&text));
    cb_buf_fini(&text);
    return string;
}

json_t *ctl_json_tube(const struct wire_tube_row *tube)
{
    json_t *object = json_object();
    ctl_json_set(object, "name", ctl_json_text(tube->name));
#define X(number, name) ctl_json_set_number(object, #name, tube->name);
    WIRE_TUBE_NUMBERS(X)
#undef X
    return object;
}

json_t *ctl_json_job(const struct wire_job_row *job)
{
    json_t *object = json_object();
#define X(number, name) ctl_json_set_number(object, #name, job->name);
    WIRE_JOB_NUMBERS(X)
#undef X
    ctl_json_set(object, "state", json_string(ctl_text_state(job->state)));
    ctl_json_set(object, "truncated", json_boolean(job->body.len < job->size));
    json_t *text = ctl_json_text(ctl_text_whole_characters(job->body, job->size));
    if (text != NULL) {
        ctl_json_set(object, "body", text);
    } else {
        ctl_json_set(object, "body_base64", base64(job->body));
    }
    return object;
}
