/* Proves on generated applications that incidents become trouble in time, that sound workloads do
 * not, and that one more tenant hides nothing. The generator alone decides what is an incident.
 *
 * A second test scores a harder mix, with odd applications, partial incidents and restarts.
 *
 * usage: test_workloads [FIRST [COUNT [TESTS]]], or SEED=N to print the looks at one seed */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/cb_math.h"
#include "common/diagnosis/diagnosis.h"
#include "unit/common/diagnosis/released.h"
#include "unit/common/diagnosis/score.h"
#include "unit/common/diagnosis/world.h"

#define SOUND_LOOKS 400
#define LOOK_MIN_S 3.0 /* the page's interval is similar */
#define LOOKS_IN_ALLOWED_TIME 200
#define STEADY_FAILURES 0.001 /* the least share of jobs that the generator makes always fail */
#define SCORED_SEEDS 3000     /* from which the goals hold without a margin */

static uint64_t first_seed = 1;
static uint64_t n_seeds = 30;
static bool is_verbose;

struct score {
    uint64_t played, found, found_by_released;
};

static struct {
    uint64_t looks, new_troubles, new_troubles_of_older_nodes, unhidden, lost_troubles,
        new_warnings;
    uint64_t steady_failures, with_tenant, hidden;
    struct score all, alone[INCIDENTS];
} total;

static void print_look(double time, const struct wire_tube_row *t)
{
    const struct diagnosis d = diagnose(t);
    if (is_verbose) {
        printf("%9.0f %-5.*s ready %" PRIu64 " reserved %" PRIu64
               " runs %u failures %u expired %u growth %" PRId64 " open %" PRIu64
               " stopped %" PRIu64 " of %" PRIu64
               " throttle %u: state %d, symptoms %#x, alarm %d, in 0.7.0 %d\n",
               time, (int)t->name.len, (const char *)t->name.ptr, t->ready, t->reserved,
               t->flow.runs, t->flow.failures, t->progress.expired, diagnosis_growth(t),
               t->open_ms / 1000, t->progress.stopped_ms / 1000, t->progress.run_limit_ms / 1000,
               t->throttle, d.state, d.symptoms, d.alarm, released_diagnose(t).is_trouble);
    }
}

/* Returns the share of its jobs that the sound application itself lets fail for good. */
static double final_failure_share(const struct workload *load)
{
    const struct cb_policy_value *attempts = &load->policy.values[CB_POLICY_MAX_ATTEMPTS];
    return attempts->is_set ? load->poison_share + pow(load->failure_share, (double)attempts->n)
                            : 0;
}

/* A steady share of final failures is new to a tube whose first jobs were still being retried, or
 * had none by chance. 0.7.0 judges no such flow, so these looks have a count of their own. */
static bool is_steady_failure(const struct workload *load, const struct wire_tube_row *t)
{
    return t->progress.unusual_failures > 0 && final_failure_share(load) >= STEADY_FAILURES &&
           t->progress.unusual_failures <= t->buried + t->failed_elsewhere;
}

/* Returns the symptoms that 0.7.0 did not take for trouble. */
static unsigned judge_sound_look(const struct workload *load, struct wire_tube_row t)
{
    if (is_steady_failure(load, &t)) {
        total.steady_failures++;
        t.progress.unusual_failures = 0;
    }
    const struct diagnosis d = diagnose(&t);
    const struct released_verdict old = released_diagnose(&t);
    /* 0.7.0 takes a large batch for trouble, unless a group is closed. That must no longer
     * make a difference, so these looks cannot stay quiet, and have a count of their own. */
    struct wire_tube_row all_open = t;
    all_open.groups.closed = 0;
    bool was_hidden =
        !old.is_trouble && released_diagnose(&all_open).is_trouble && d.concern == CONCERN_TROUBLE;
    total.unhidden += was_hidden;
    t.progress = (struct wire_tube_progress){0};
    total.looks++;
    total.new_troubles += d.concern == CONCERN_TROUBLE && !old.is_trouble && !was_hidden;
    total.lost_troubles += d.concern != CONCERN_TROUBLE && old.is_trouble;
    total.new_troubles_of_older_nodes += diagnose(&t).concern == CONCERN_TROUBLE && !old.is_trouble;
    total.new_warnings += (d.alarm != ALARM_NONE || diagnose(&t).alarm != ALARM_NONE) && !old.warns;
    return old.is_trouble || was_hidden ? 0 : d.symptoms;
}

static void play_sound_part(struct world *w, const struct workload *load)
{
    uint64_t troubles = total.new_troubles;
    uint64_t warnings = total.new_warnings;
    unsigned symptoms = 0;
    double interval = fmax(LOOK_MIN_S, load->sound_time / SOUND_LOOKS);
    for (int i = 1; i * interval < load->sound_time; i++) {
        world_run(w, i * interval);
        for (enum tube tube = WORK; tube < DEAD && load->traffic[tube].rate > 0; tube++) {
            const struct wire_tube_row t = world_look(w, tube);
            print_look(i * interval, &t);
            symptoms |= judge_sound_look(load, t);
        }
        const struct wire_tube_row dead = world_look(w, DEAD);
        assert_int_equal(diagnose(&dead).symptoms, 0);
    }
    world_run(w, load->sound_time);
    if (total.new_troubles > troubles || total.new_warnings > warnings) {
        printf("SEED=%" PRIu64 ": sound, but %" PRIu64
               " new troubles with symptoms %#x, and %" PRIu64 " new warnings\n",
               load->seed, total.new_troubles - troubles, symptoms, total.new_warnings - warnings);
    }
}

/* Jobs that failed before the incident must not pass for its discovery. */
static struct wire_tube_row look_since(const struct world *w, const struct wire_tube_row *before)
{
    struct wire_tube_row t = world_look(w, WORK);
    t.buried = cb_excess(t.buried, before->buried);
    t.failed_elsewhere = cb_excess(t.failed_elsewhere, before->failed_elsewhere);
    return t;
}

static struct score play_incidents(struct world *w, const struct workload *load, bool with_released)
{
    const struct wire_tube_row before = world_look(w, WORK);
    struct score s = {.played = 1};
    world_begin_incidents(w);
    double allowed = fmax(world_allowed_time(w),
                          workload_has(load, OVERLOAD) ? 0 : 20 / load->traffic[WORK].rate);
    double time = load->sound_time;
    while (!s.found || (with_released && !s.found_by_released)) {
        time +=
            fmax(LOOK_MIN_S, fmin(allowed / LOOKS_IN_ALLOWED_TIME, (time - load->sound_time) / 10));
        world_run(w, time);
        if (world_is_overdue(w)) {
            break;
        }
        struct wire_tube_row t = look_since(w, &before);
        print_look(time, &t);
        s.found_by_released |= released_diagnose(&t).is_trouble;
        s.found |= diagnose(&t).concern == CONCERN_TROUBLE;
    }
    return s;
}

static void add_score(struct score *sum, struct score s)
{
    sum->played += s.played;
    sum->found += s.found;
    sum->found_by_released += s.found_by_released;
}

static void check_tenant(uint64_t seed, bool is_trouble, const char *when)
{
    total.with_tenant++;
    total.hidden += !is_trouble;
    if (!is_trouble) {
        printf("SEED=%" PRIu64 ": a tenant that is paused %s hides the trouble\n", seed, when);
    }
}

static void play_with_paused_tenant(struct workload load)
{
    load.further_tenant = PAUSED_TENANT;
    struct world *w = world_create(&load);
    world_run(w, load.sound_time);
    check_tenant(load.seed, play_incidents(w, &load, false).found, "from the start");
    world_destroy(w);
}

static void play(uint64_t seed)
{
    const struct workload load = workload_of(seed);
    struct world *w = world_create(&load);
    if (is_verbose) {
        printf(
            "%g jobs/s in bursts of %u, runs up to %g s, %u workers of style %d, tenant %d, keys",
            load.traffic[WORK].rate, load.traffic[WORK].burst, load.traffic[WORK].longest_run,
            load.workers, load.style, load.further_tenant);
        for (enum cb_policy_key key = 0; key < CB_POLICY_KEY_END; key++) {
            if (load.policy.values[key].is_set) {
                printf(" %s=%" PRIu64, cb_policy_specs[key].name, load.policy.values[key].n);
            }
        }
        printf("; incidents %#x at %.0f\n", load.incidents, load.sound_time);
    }
    play_sound_part(w, &load);
    if (load.incidents != 0) {
        const struct score s = play_incidents(w, &load, true);
        add_score(&total.all, s);
        if (__builtin_popcount(load.incidents) == 1) {
            add_score(&total.alone[__builtin_ctz(load.incidents)], s);
        }
        if (!s.found) {
            printf("SEED=%" PRIu64 ": missed %s\n", seed,
                   incident_names[__builtin_ctz(load.incidents)]);
        }
        if (s.found && load.tenants > 0 && load.further_tenant == NO_TENANT) {
            play_with_paused_tenant(load);
        }
    }
    const struct wire_tube_row last = world_look(w, WORK);
    if (load.tenants > 0 && diagnose(&last).concern == CONCERN_TROUBLE) {
        world_pause_a_tenant(w);
        const struct wire_tube_row t = world_look(w, WORK);
        check_tenant(seed, diagnose(&t).concern == CONCERN_TROUBLE, "at the end");
    }
    world_destroy(w);
}

static void print_score(const char *name, const struct score *s)
{
    printf("%-13s %4" PRIu64 " played, %4" PRIu64 " found, %4" PRIu64 " by 0.7.0\n", name,
           s->played, s->found, s->found_by_released);
}

static void the_diagnosis_agrees_with_the_model(CB_UNUSED void **unused)
{
    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++) {
        play(seed);
    }
    for (enum incident i = 0; i < INCIDENTS; i++) {
        print_score(incident_names[i], &total.alone[i]);
    }
    print_score("with pairs", &total.all);
    printf("%" PRIu64 " sound looks: %" PRIu64 " new troubles (%" PRIu64
           " with older nodes), %" PRIu64 " that a closed group hid, %" PRIu64
           " no longer trouble, %" PRIu64 " new warnings\na further tenant hid %" PRIu64
           " of %" PRIu64 " troubles\n",
           total.looks, total.new_troubles, total.new_troubles_of_older_nodes, total.unhidden,
           total.lost_troubles, total.new_warnings, total.hidden, total.with_tenant);
    printf("%" PRIu64 " looks took steady failures for new ones\n", total.steady_failures);
    assert_int_equal(total.new_warnings, 0);
    assert_true(100 * total.steady_failures < total.looks);
    assert_true(1000 * total.new_troubles < total.looks);
    assert_true(1000 * total.new_troubles_of_older_nodes < total.looks);
    assert_true(100 * total.unhidden < total.looks);
    assert_true(100 * total.all.found >= 99 * total.all.played);
    assert_int_equal(total.hidden, 0);
}

/* Returns the percent by which chance can move a score of few seeds from the goal. */
static double margin(double goal, double played)
{
    return n_seeds >= SCORED_SEEDS ? 0 : 3 * sqrt(goal * (100 - goal) / played);
}

static void expect_at_least(double count, double played, double goal)
{
    assert_true(played == 0 || 100 * count / played >= goal - margin(goal, played));
}

static void the_scores_reach_their_goals(CB_UNUSED void **unused)
{
    static const struct {
        double trouble, warning, red, ever_warned;
    } goals[COLUMNS] = {{62, 45, 8, 6}, {59, 62, 1.5, 6}};
    struct scores all[COLUMNS] = {0};
    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++) {
        score_play(all, seed, is_verbose);
    }
    score_print(all);
    for (enum column c = 0; c < COLUMNS; c++) {
        const struct incident_score *found = &all[c].incidents[ALL_INCIDENTS];
        const struct noise_score *noise = &all[c].noise[SHAPES];
        expect_at_least(found->trouble_in_5_min, found->played, goals[c].trouble);
        expect_at_least(found->warning_in_20_min, found->played, goals[c].warning);
        expect_at_least(noise->played - noise->red_looks, noise->played, 100 - goals[c].red);
        expect_at_least(noise->played - noise->ever_warned, noise->played,
                        100 - goals[c].ever_warned);
    }
}

int main(int argc, char **argv)
{
    const char *seed = getenv("SEED");
    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    } else if (seed != NULL) {
        first_seed = strtoull(seed, NULL, 10);
        n_seeds = 1;
        is_verbose = true;
    }
    if (argc > 3) {
        cmocka_set_test_filter(argv[3]);
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_diagnosis_agrees_with_the_model),
                                       cmocka_unit_test(the_scores_reach_their_goals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
