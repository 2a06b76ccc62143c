#include "common/base/cb_duration.h"

#include "common/base/cb_limits.h"

#include <stdckdint.h>

#define MINUTE_NS (60 * CB_NS_PER_S)
#define HOUR_NS (60 * MINUTE_NS)
#define DAY_NS (24 * HOUR_NS)

static const struct unit {
    uint64_t ns;
    const char *names[5];
} units[] = {
    {CB_NS_PER_MS, {"ms"}},
    {CB_NS_PER_S, {"s", "sec", "secs", "second", "seconds"}},
    {MINUTE_NS, {"m", "min", "mins", "minute", "minutes"}},
    {HOUR_NS, {"h", "hr", "hrs", "hour", "hours"}},
    {DAY_NS, {"d", "day", "days"}},
    {7 * DAY_NS, {"w", "week", "weeks"}},
};

/* Takes the characters from `low` to `high` off the start of the text, and returns them. */
static struct cb_span take(struct cb_span *text, char low, char high)
{
    struct cb_span taken = cb_span(text->ptr, 0);
    for (; text->len > 0 && *text->ptr >= low && *text->ptr <= high; text->ptr++, text->len--) {
        taken.len++;
    }
    return taken;
}

/* Returns 0 for an unknown name. */
static uint64_t unit_ns(struct cb_span name)
{
    for (const struct unit *u = units; u < units + sizeof(units) / sizeof(units[0]); u++) {
        for (size_t i = 0; i < sizeof(u->names) / sizeof(u->names[0]) && u->names[i] != NULL; i++) {
            if (cb_span_eq(name, cb_span_str(u->names[i]))) {
                return u->ns;
            }
        }
    }
    return 0;
}

/* Adds WHOLE.FRACTION units to the sum. */
static bool add(uint64_t *sum, struct cb_span whole, struct cb_span fraction, uint64_t unit)
{
    uint64_t ns = 0;
    for (size_t i = 0; i < whole.len; i++) {
        if (ckd_mul(&ns, ns, 10) || ckd_add(&ns, ns, (uint64_t)(whole.ptr[i] - '0') * unit)) {
            return false;
        }
    }
    uint64_t fraction_ns = 0;
    for (size_t i = fraction.len; i > 0; i--) {
        fraction_ns += (uint64_t)(fraction.ptr[i - 1] - '0') * unit;
        if (fraction_ns % 10 != 0) {
            return false;
        }
        fraction_ns /= 10;
    }
    return whole.len > 0 && !ckd_add(sum, *sum, ns) && !ckd_add(sum, *sum, fraction_ns);
}

bool cb_duration_parse_ns(struct cb_span text, uint64_t *out)
{
    *out = 0;
    /* A fraction needs a unit, because 1.000 may mean a thousand. */
    struct cb_span rest = text;
    if (take(&rest, '0', '9').len == text.len) {
        return add(out, text, CB_SPAN_NULL, CB_NS_PER_S);
    }
    for (uint64_t last_unit = UINT64_MAX;; take(&text, ' ', ' ')) {
        struct cb_span whole = take(&text, '0', '9');
        size_t points = take(&text, '.', '.').len;
        struct cb_span fraction = take(&text, '0', '9');
        take(&text, ' ', ' ');
        uint64_t unit = unit_ns(take(&text, 'a', 'z'));
        if (points != (fraction.len > 0) || unit == 0 || unit >= last_unit ||
            !add(out, whole, fraction, unit)) {
            return false;
        }
        if (text.len == 0) {
            return true;
        }
        last_unit = unit;
    }
}

bool cb_duration_parse_s(struct cb_span text, uint64_t *out)
{
    uint64_t ns;
    bool ok = cb_duration_parse_ns(text, &ns) && ns % CB_NS_PER_S == 0;
    *out = ns / CB_NS_PER_S;
    return ok;
}
