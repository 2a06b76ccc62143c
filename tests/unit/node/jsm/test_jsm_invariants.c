/* Proves that the two guards of the state machine work: an illegal transition fails an assertion,
 * and jsm_check notices a wrong count, a wrong account and a change without a mark. */
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/jsm/queue/queue.h"
#include "policy_rig.h"
#include "support/jsm_check.h"
#include "support/jsm_store.h"

enum { READY_JOB = 1, DELAYED_JOB, RESERVED_JOB, BURIED_JOB };

static int create(void **state)
{
    *state = jsm_script_create(false);
    jsm_script_run(*state, "c1> put 5 0 60 a; c1> put 5 9 60 b; c1> put 5 0 60 c; c1> put 5 0 60 d;"
                           " c1> reserve-job 3; c1> reserve-job 4; c1> bury 4 5");
    return 0;
}

static int destroy(void **state)
{
    jsm_script_destroy(*state);
    return 0;
}

static void make_ready(struct jsm_job *j, enum jsm_transition why)
{
    jsm_job_make_due_in(j, why, 0);
}

/* Tries the change in a child process. */
static bool is_legal(struct jsm_script *s,
                     void (*change)(struct jsm_job *, enum jsm_transition),
                     uint64_t id,
                     enum jsm_transition why)
{
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        (void)close(STDERR_FILENO); /* the assertion's message is expected */
        change(jsm_job_get(jsm_script_machine(s), id), why);
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT));
    return status == 0;
}

static void a_transition_from_a_wrong_state_is_refused(void **state)
{
    assert_true(is_legal(*state, jsm_job_bury, RESERVED_JOB, JSM_BY_BURY));
    assert_false(is_legal(*state, jsm_job_bury, READY_JOB, JSM_BY_BURY));
    assert_true(is_legal(*state, make_ready, BURIED_JOB, JSM_BY_KICK));
    assert_false(is_legal(*state, make_ready, RESERVED_JOB, JSM_BY_KICK));
    assert_true(is_legal(*state, jsm_job_delete, DELAYED_JOB, JSM_BY_EXPIRE));
    assert_false(is_legal(*state, jsm_job_delete, RESERVED_JOB, JSM_BY_EXPIRE));
}

static void a_transition_to_a_wrong_state_is_refused(void **state)
{
    assert_true(is_legal(*state, make_ready, RESERVED_JOB, JSM_BY_TIMEOUT));
    assert_false(is_legal(*state, jsm_job_bury, RESERVED_JOB, JSM_BY_TIMEOUT));
    assert_false(is_legal(*state, jsm_job_delete, RESERVED_JOB, JSM_BY_TIMEOUT));
}

static void a_wrong_number_is_noticed(void **state)
{
    struct jsm *m = jsm_script_machine(*state);
    struct jsm_store store = {0};
    jsm_store_drain(&store, m);
    uint64_t *numbers[] = {
        &m->n_state[CB_STATE_BURIED],
        &m->n_urgent,
        &m->body_bytes,
        &m->tubes[0]->n_ready,
        &m->tubes[0]->body_bytes,
        &jsm_job_get(m, READY_JOB)->created_ns, /* only its record can show this one */
    };
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) {
        assert_null(jsm_check(m, JSM_CHECK_ALL));
        ++*numbers[i];
        assert_non_null(jsm_check(m, JSM_CHECK_ALL));
        --*numbers[i];
    }
    jsm_store_fini(&store);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, create, destroy)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_transition_from_a_wrong_state_is_refused),
        TEST(a_transition_to_a_wrong_state_is_refused),
        TEST(a_wrong_number_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
