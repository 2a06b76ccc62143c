#include "ctl/archive/binlog_record.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_tube_name.h"

/* Where the numbers are. The gaps are a C compiler's padding. */
enum {
    AT_ID = 0,
    AT_PRI = 8,
    AT_DELAY_NS = 16,
    AT_TTR_NS = 24,
    AT_BODY_LEN = 32,
    AT_CREATED_NS = 40,
    AT_DUE_NS = 48,
    AT_COUNTS = 56,
    AT_STATE = 76,
    NUMBERS_LEN = 80,
};

/* By beanstalkd's number; 0 is a deleted job. */
static const enum cb_state states[] = {0, CB_STATE_READY, CB_STATE_RESERVED, CB_STATE_BURIED,
                                       CB_STATE_DELAYED};

static bool decode_numbers(const uint8_t *p, struct archive_job *job)
{
    if (p[AT_STATE] >= sizeof(states) / sizeof(states[0])) {
        return false;
    }
    *job = (struct archive_job){
        .id = cb_load_le(p + AT_ID, 8),
        .state = states[p[AT_STATE]],
        .pri = (uint32_t)cb_load_le(p + AT_PRI, 4),
        .delay_s = archive_seconds_until(cb_load_le(p + AT_DELAY_NS, 8), 0),
        .ttr_s = archive_seconds_until(cb_load_le(p + AT_TTR_NS, 8), 0),
        .created_ns = cb_load_le(p + AT_CREATED_NS, 8),
    };
    job->due_ns = job->state == CB_STATE_DELAYED ? cb_load_le(p + AT_DUE_NS, 8) : 0;
    for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
        job->counts[i] = (uint32_t)cb_load_le(p + AT_COUNTS + 4 * i, 4);
    }
    return job->id > 0 && job->id <= CB_ID_MAX && job->ttr_s > 0;
}

enum binlog_record binlog_record_decode(struct cb_span *bytes, struct archive_job *job)
{
    const uint8_t *p = bytes->ptr;
    size_t name_len = bytes->len >= 4 ? cb_load_le(p, 4) : 0;
    size_t len = 4 + name_len + NUMBERS_LEN;
    if (name_len > CB_TUBE_NAME_MAX || len > bytes->len || !decode_numbers(p + 4 + name_len, job)) {
        return BINLOG_NONE;
    }
    if (name_len > 0) {
        size_t body_len = cb_load_le(p + 4 + name_len + AT_BODY_LEN, 4);
        job->tube = cb_span(p + 4, name_len);
        if (job->state == 0 || !cb_tube_name_is_valid(job->tube) || body_len < 2 ||
            body_len > bytes->len - len) {
            return BINLOG_NONE;
        }
        job->body = cb_span(p + len, body_len - 2);
        len += body_len;
    }
    *bytes = cb_span(p + len, bytes->len - len);
    if (name_len == 0) {
        return job->state == 0 ? BINLOG_DELETE : BINLOG_CHANGE;
    }
    /* beanstalkd trusts the length alone, so valid records can follow a broken body. */
    return memcmp(p + len - 2, "\r\n", 2) == 0 ? BINLOG_JOB : BINLOG_BROKEN_JOB;
}

bool binlog_record_is_torn(const struct archive_job *job)
{
    return job->body.ptr[job->body.len + 1] == 0;
}

bool binlog_record_is_unfinished(struct cb_span bytes, size_t used)
{
    size_t name_len = bytes.len >= 4 ? cb_load_le(bytes.ptr, 4) : 0;
    /* Files are filled with zeros in advance. One that ends inside a record was truncated later. */
    return name_len <= CB_TUBE_NAME_MAX && used <= 4 + name_len + AT_STATE &&
           bytes.len >= 4 + name_len + NUMBERS_LEN;
}

void binlog_record_encode(const struct archive_job *job, struct cb_buf *out)
{
    uint8_t p[NUMBERS_LEN] = {0};
    cb_store_le(p + AT_ID, job->id, 8);
    cb_store_le(p + AT_PRI, job->pri, 4);
    cb_store_le(p + AT_DELAY_NS, job->delay_s * CB_NS_PER_S, 8);
    cb_store_le(p + AT_TTR_NS, job->ttr_s * CB_NS_PER_S, 8);
    cb_store_le(p + AT_BODY_LEN, job->body.len + 2, 4);
    cb_store_le(p + AT_CREATED_NS, job->created_ns, 8);
    cb_store_le(p + AT_DUE_NS, job->due_ns, 8);
    for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
        cb_store_le(p + AT_COUNTS + 4 * i, job->counts[i], 4);
    }
    while (states[p[AT_STATE]] != job->state) {
        p[AT_STATE]++;
    }
    cb_put_u32(out, (uint32_t)job->tube.len);
    cb_buf_append(out, job->tube.ptr, job->tube.len);
    cb_buf_append(out, p, sizeof(p));
    cb_buf_append(out, job->body.ptr, job->body.len);
    cb_buf_append_str(out, "\r\n");
}

void binlog_record_encode_delete(uint64_t id, struct cb_buf *out)
{
    uint8_t p[NUMBERS_LEN] = {0};
    cb_store_le(p + AT_ID, id, 8);
    cb_store_le(p + AT_TTR_NS, CB_NS_PER_S, 8);
    cb_put_u32(out, 0);
    cb_buf_append(out, p, sizeof(p));
}

int binlog_record_is_file(const struct dirent *e)
{
    const char *number = e->d_name + strlen(BINLOG_PREFIX);
    return strncmp(e->d_name, BINLOG_PREFIX, strlen(BINLOG_PREFIX)) == 0 && number[0] != '\0' &&
           (number[0] != '0' || number[1] == '\0') && number[strspn(number, "0123456789")] == '\0';
}
