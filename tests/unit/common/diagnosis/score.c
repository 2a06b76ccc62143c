#include "unit/common/diagnosis/score.h"

#include <math.h>
#include <stdio.h>

#include "common/base/cb_math.h"
#include "common/diagnosis/diagnosis.h"
#include "unit/common/diagnosis/world.h"

#define SOUND_LOOKS 360
#define TROUBLE_S 300
#define WARNING_S 1200

struct trial {
    struct workload load;
    struct world *world;
    uint64_t max_wait_ms;
    struct diagnosis seen[COLUMNS]; /* at the last look */
    bool is_verbose;
};

static void look(struct trial *t, double time)
{
    world_run(t->world, time);
    struct wire_tube_row row = world_look(t->world, WORK);
    t->seen[NOTHING_DECLARED] = diagnose(&row);
    row.max_wait_ms = t->max_wait_ms; /* the key changes nothing else */
    t->seen[MAX_WAIT] = diagnose(&row);
    for (enum column c = 0; c < COLUMNS; c++) {
        struct diagnosis *d = &t->seen[c];
        if (world_schedule_has_failed(t->world)) { /* `doctor --tubes` warns of that too */
            d->alarm = ALARM_FAILED;
        }
        if (t->is_verbose) {
            printf("%9.0f column %d: symptoms %#x, alarm %d\n", time, c, d->symptoms, d->alarm);
        }
    }
}

static void add_noise(struct noise_score *sum, struct noise_score s)
{
    sum->played += s.played;
    sum->red_looks += s.red_looks;
    sum->ever_warned += s.ever_warned;
}

static void score_sound_part(struct scores all[static COLUMNS], struct trial *t)
{
    struct noise_score own[COLUMNS] = {0};
    struct cb_rng r;
    cb_rng_init(&r, t->load.seed);
    double end = t->load.sound_time;
    double interval = fmax(10, end / SOUND_LOOKS);
    int n = (int)ceil(end / interval);
    for (int i = 1; i <= n; i++) { /* the jitter keeps the looks out of step with cron */
        look(t, i < n ? (i - uniform(&r)) * interval : end);
        for (enum column c = 0; c < COLUMNS; c++) {
            own[c].played = 1;
            own[c].red_looks += (t->seen[c].concern == CONCERN_TROUBLE) / (double)n;
            own[c].ever_warned = fmax(own[c].ever_warned, t->seen[c].alarm != ALARM_NONE);
        }
    }
    /* Old failures that only serve an incident would give that application too much weight. */
    bool is_typical = t->load.old_failures == 0 || t->load.shape == OLD_FAILURES;
    for (enum column c = 0; c < COLUMNS && is_typical; c++) {
        add_noise(&all[c].noise[t->load.shape], own[c]);
        add_noise(&all[c].noise[SHAPES], own[c]);
    }
}

static void add_incident(struct incident_score *sum, struct incident_score s)
{
    sum->played++;
    sum->trouble_in_5_min += s.trouble_in_5_min;
    sum->warning_in_20_min += s.warning_in_20_min;
}

/* Only a new symptom or warning counts, because a tube that was red before has found nothing. The
 * time counts from the first job that the incident can harm. */
static void score_incident(struct scores all[static COLUMNS], struct trial *t)
{
    struct incident_score own[COLUMNS] = {0};
    struct diagnosis old[COLUMNS];
    memcpy(old, t->seen, sizeof(old));
    world_begin_incidents(t->world);
    bool is_one_job = workload_has(&t->load, POISON) || workload_has(&t->load, BLOCKED_GROUP);
    double origin = is_one_job ? t->load.sound_time : world_next_arrival(t->world);
    for (int s = 10; s <= WARNING_S; s += s < TROUBLE_S ? 10 : 30) {
        look(t, origin + s);
        for (enum column c = 0; c < COLUMNS; c++) {
            const struct diagnosis *d = &t->seen[c];
            if (s <= TROUBLE_S && (d->symptoms & ~old[c].symptoms) != 0) {
                own[c].trouble_in_5_min = 1;
            }
            if (d->alarm == ALARM_NONE) {
                old[c].alarm = ALARM_NONE;
            } else if (old[c].alarm == ALARM_NONE) {
                own[c].warning_in_20_min = 1;
            }
            old[c].symptoms &= d->symptoms;
        }
    }
    for (enum column c = 0; c < COLUMNS; c++) {
        add_incident(&all[c].incidents[__builtin_ctz(t->load.incidents)], own[c]);
        add_incident(&all[c].incidents[ALL_INCIDENTS], own[c]);
    }
}

/* The user has watched the same application for as long before. */
static uint64_t choose_max_wait_ms(struct workload load)
{
    load.seed += 1000000;
    load.is_watched = true;
    struct world *w = world_create(&load);
    world_run(w, load.sound_time);
    uint64_t worst_ms = world_worst_wait_ms(w);
    world_destroy(w);
    return cb_max(2 * worst_ms, 60000);
}

void score_play(struct scores all[static COLUMNS], uint64_t seed, bool is_verbose)
{
    struct trial t = {.load = workload_of_trial(seed), .is_verbose = is_verbose};
    t.max_wait_ms = choose_max_wait_ms(t.load);
    t.world = world_create(&t.load);
    score_sound_part(all, &t);
    if (t.load.incidents != 0) {
        score_incident(all, &t);
    }
    world_destroy(t.world);
}

static void print_percents(double a, double b, double n)
{
    printf(" | %5.1f %5.1f", 100 * a / fmax(n, 1), 100 * b / fmax(n, 1));
}

void score_print(const struct scores all[static COLUMNS])
{
    puts("with nothing declared | with max-wait");
    puts("percent of incidents that are trouble in 5 minutes, and that warn in 20");
    for (enum incident i = 0; i <= ALL_INCIDENTS; i++) {
        printf("%-16s %4.0f", i < ALL_INCIDENTS ? incident_names[i] : "all",
               all->incidents[i].played);
        for (enum column c = 0; c < COLUMNS; c++) {
            const struct incident_score *s = &all[c].incidents[i];
            print_percents(s->trouble_in_5_min, s->warning_in_20_min, s->played);
        }
        puts("");
    }
    puts("percent of healthy looks that are red, and of healthy tubes that ever warn");
    for (enum shape i = 0; i <= SHAPES; i++) {
        printf("%-16s %4.0f", i < SHAPES ? shape_names[i] : "all", all->noise[i].played);
        for (enum column c = 0; c < COLUMNS; c++) {
            const struct noise_score *s = &all[c].noise[i];
            print_percents(s->red_looks, s->ever_warned, s->played);
        }
        puts("");
    }
}
