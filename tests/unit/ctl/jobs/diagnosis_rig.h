/* Plays scripts on a state machine, and diagnoses its tube `default` as the tool would.
 *
 * Owns:     the last page that was read; a test's main frees it.
 * Threads:  one. */
#ifndef CB_TESTS_UNIT_CTL_JOBS_DIAGNOSIS_RIG_H
#define CB_TESTS_UNIT_CTL_JOBS_DIAGNOSIS_RIG_H

#include "unit/node/jsm/policy_rig.h"

#include <stdio.h>

#include "ctl/jobs/ctl_diagnosis.h"
#include "node/jobs/jobs_page.h"

#define IS(state, concern) TUBE_##state, CONCERN_##concern

static inline void
expect(size_t line, const struct wire_tube_row *t, unsigned state, unsigned concern)
{
    const struct diagnosis d = diagnose(t);
    if (d.state != state || d.concern != concern) {
        fail_msg("case %zu has state %d and concern %d", line, d.state, d.concern);
    }
    json_t *json = ctl_diagnosis_json(t);
    bool has_text = state != TUBE_OK || concern == CONCERN_TROUBLE;
    assert_int_equal(json_string_length(json_object_get(json, "facts")) > 0, has_text);
    assert_int_equal(json_string_length(json_object_get(json, "advice")) > 0, has_text);
    assert_int_equal(json_is_string(json_object_get(json, "symptom")), concern == CONCERN_TROUBLE);
    json_decref(json);
}

static struct wire_tube_page page;

static inline const struct wire_tube_row *row_after(struct jsm_script *s, uint64_t seconds)
{
    const struct proposer_reading r = {.machine = jsm_script_machine(s),
                                       .elapsed_ns = seconds * CB_NS_PER_S};
    struct cb_buf bytes = CB_BUF_NULL;
    jobs_page_of_tubes(&r, CB_SPAN_NULL, &(struct wire_tube_query){.tube = "default"}, &bytes);
    assert_int_equal(wire_tube_page_decode(&page, cb_buf_span(&bytes)), WIRE_OK);
    cb_buf_fini(&bytes);
    return page.tubes;
}

#define PUT "c1> put 9 0 999 [7]; "
#define RUN "c2> reserve; c2> delete 1; "
#define THRICE(text) text text text
#define FAILS(delay)                                                                               \
    THRICE(THRICE("c2> reserve-job 1; c2> release 1 0 " delay "; ")) "c2> reserve-job 1; "

static inline void repeat(struct jsm_script *s, unsigned times, const char *script)
{
    for (unsigned i = 0; i < times; i++) {
        jsm_script_run(s, script);
    }
}

/* Puts a job that goes before all others, reserves it, and ends the run with `command`. */
static inline void run_job(struct jsm_script *s, const char *command, const char *arguments)
{
    char line[200];
    (void)snprintf(line, sizeof(line), "c1> put 0 0 999999 [1]; c2> reserve; +1; c2> %s %u %s",
                   command, (unsigned)jsm_read_next_id(jsm_script_machine(s)), arguments);
    jsm_script_run(s, line);
}

static inline struct jsm_script *start(const struct cb_policy *policy, unsigned finished_jobs)
{
    struct jsm_script *s = jsm_script_create(false);
    jsm_script_run(s, "level 8; +1000");
    if (policy != NULL) {
        set(s, policy);
    }
    for (unsigned i = 0; i < finished_jobs; i++) {
        run_job(s, "delete", "");
    }
    return s;
}

#define EXPECT(s, seconds, its_symptom, its_alarm)                                                 \
    do {                                                                                           \
        const struct diagnosis d = diagnose(row_after(s, seconds));                                \
        assert_int_equal(d.symptom, SYMPTOM_##its_symptom);                                        \
        assert_int_equal(d.alarm, ALARM_##its_alarm);                                              \
        expect(__LINE__, page.tubes, d.state, d.concern);                                          \
    } while (0)

static inline void pause_group(struct jsm_script *s, uint32_t seconds)
{
    const struct cb_command c = {.op = CB_OP_GROUP_PAUSE,
                                 .tube = cb_span_str("default"),
                                 .body = cb_span_str("7"),
                                 .delay = seconds};
    assert_int_equal(operate(s, c).code, CB_REPLY_DONE);
}

#endif
