/* The input is a cron expression, a line end, and a zone's rule or file. An invalid expression must
 * get a message. The due times of a valid one must rise, whichever time the search starts from. */
#include "common/calendar/calendar.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t len = end != NULL ? (size_t)(end - data) : size;
    struct cb_span zone = end != NULL ? cb_span(end + 1, size - len - 1) : CB_SPAN_NULL;
    struct calendar c = {0};
    struct cb_buf error = CB_BUF_NULL;
    bool is_valid = cb_cron_parse(&c.cron, cb_span(data, len), &error);
    CB_ASSERT(is_valid == (cb_buf_len(&error) == 0));
    cb_buf_fini(&error);
    if (!zone_parse_file(&c.zone, zone) && !zone_parse_rule(&c.zone, zone)) {
        c.zone = (struct zone){0};
    }
    int64_t at_s = 1806190000; /* just before summer time starts in Europe */
    for (int i = 0; is_valid && i < 8; i++) {
        int64_t next_s = calendar_next(&c, at_s);
        CB_ASSERT(next_s > at_s);
        CB_ASSERT(calendar_next(&c, next_s - 1) == next_s || next_s - at_s > CB_DAY_S * 366 * 50);
        at_s = next_s;
    }
    return 0;
}
