#include "model/lockstep_schedule.h"

#define NAMES 4

static struct cb_span name_of(uint64_t i)
{
    return cb_span(&"abcd"[i], 1);
}

void lockstep_schedules(struct cb_rng *rng,
                        struct cb_span tube,
                        struct cb_span body,
                        struct cb_buf *out)
{
    for (uint64_t i = cb_rng_below(rng, NAMES); i < NAMES; i += 1 + cb_rng_below(rng, NAMES)) {
        bool is_newer = cb_rng_chance(rng, 1, 4);
        struct cb_schedule s = {.name = name_of(i), .body = body};
        s.tube = cb_rng_chance(rng, 1, 4) ? CB_SPAN_NULL : tube;
        s.every_s = (uint32_t)cb_rng_below(rng, 3);
        s.cron = cb_span_str(s.every_s != 0                         ? ""
                             : is_newer && cb_rng_chance(rng, 1, 2) ? "* * 1-27,L * *"
                                                                    : "* * * * *");
        s.max_late_s = is_newer ? (uint32_t)cb_rng_below(rng, 3) : 0;
        s.pri = (uint32_t)cb_rng_below(rng, 2000);
        s.ttr = (uint32_t)cb_rng_below(rng, 20); /* 0 is invalid */
        s.skips_overlap = cb_rng_chance(rng, 1, 2);
        s.is_paused = cb_rng_chance(rng, 1, 5);
        cb_schedule_put(out, &s);
    }
}

void lockstep_schedule_step(struct cb_rng *rng,
                            const struct model *m,
                            enum cb_schedule_step_kind kind,
                            struct cb_buf *out)
{
    struct cb_schedule_step step = {.name = name_of(cb_rng_below(rng, NAMES)), .kind = kind};
    const struct model_schedule *s = model_schedule(m, step.name);
    const struct cb_schedule_progress p =
        s != NULL ? s->progress : (struct cb_schedule_progress){0};
    step.expected = kind == CB_STEP_MANUAL ? p.counts[CB_SCHEDULE_MANUAL] : p.revision;
    step.expected -= cb_rng_chance(rng, 1, 8);
    step.missed = cb_rng_below(rng, 2);
    step.time_s = p.cursor_s + 1 + (int64_t)step.missed;
    step.offset_s = (int32_t)cb_rng_below(rng, 3) - 1;
    step.next_s = step.time_s + 1;
    step.token = cb_rng_below(rng, 3);
    cb_schedule_step_put(out, &step);
}
