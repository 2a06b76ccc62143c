/* Proves when one member counts as the only holder of a period of the history. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "common/sys/cb_clock.h"
#include "ctl/jobs/ctl_history.h"
#include "ctl/jobs/history_members.h"

#define MEMBERS 2

static struct wire_history_page replies[MEMBERS];

void history_members_search(struct history_members *m, const struct ctl_targets *t, bool is_patient)
{
    (void)t;
    (void)is_patient;
    *m = (struct history_members){.v = {{.name = "n1"}, {.name = "n2"}}, .n = MEMBERS};
}

void history_members_ask(struct history_members *m,
                         const struct wire_history_query *query,
                         struct wire_history_page pages[static CB_CLUSTER_NODES_MAX])
{
    (void)m;
    (void)query;
    memcpy(pages, replies, sizeof(replies));
}

void history_members_close(struct history_members *m)
{
    m->n = 0;
}

/* The times are relative to the oldest record of n1, which is a minute old. */
static bool n1_is_sole_holder(int64_t n2_complete_ms, int64_t n2_oldest_ms)
{
    struct ctl_history_survey survey;
    int64_t from_ms = (int64_t)(cb_clock_wall_ns(cb_clock_system()) / CB_NS_PER_MS) - 60000;
    replies[0].oldest_open_ms = (uint64_t)from_ms;
    replies[1].oldest_open_ms = (uint64_t)(from_ms + n2_oldest_ms);
    replies[1].complete_since_ms = (uint64_t)(from_ms + n2_complete_ms);
    ctl_history_survey(&(struct ctl_targets){0}, &survey);
    return strcmp(survey.sole_holder, "n1") == 0;
}

static void a_member_that_began_later_lacks_the_period(void **state)
{
    (void)state;
    assert_true(n1_is_sole_holder(20000, 30000));
    assert_true(n1_is_sole_holder(-30, 30000)); /* by its own reading of the wall clock */
}

static void a_complete_member_lacks_nothing(void **state)
{
    (void)state;
    assert_false(n1_is_sole_holder(-30, 30));
    assert_false(n1_is_sole_holder(-20000, 30000)); /* it has removed expired records first */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_that_began_later_lacks_the_period),
        cmocka_unit_test(a_complete_member_lacks_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
