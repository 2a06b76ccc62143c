/* Proves that every action has a text for every kind of installation, that no kind gets another's
 * programs, and that a shell reads the values in a command back unchanged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <wordexp.h>

#include <cmocka.h>

#include "common/sys/cb_advice.h"
#include "common/sys/cb_recovery.h"

static struct cb_buf buffer;

static const char *filled(const struct cb_advice *a, const char *text, bool as_lines)
{
    cb_buf_clear(&buffer);
    (as_lines ? cb_advice_append_lines : cb_advice_append)(&buffer, a, text);
    cb_buf_append(&buffer, "", 1);
    return (const char *)cb_buf_span(&buffer).ptr;
}

static void no_kind_gets_the_programs_of_another(void **state)
{
    (void)state;
    static const char *const actions[] = {
#define X(name, kinds, text) "{" name "}",
#include "common/sys/cb_advice.def"
#undef X
    };
    for (enum cb_installation kind = 0; kind < CB_INSTALLATION_END; kind++) {
        const struct cb_advice a = {.kind = kind};
        assert_int_equal(cb_installation_parse(cb_installation_name(kind)), kind);
        for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
            const char *text = filled(&a, actions[i], false);
            assert_null(strpbrk(text, "{}$"));
            assert_true(kind <= CB_INSTALLATION_PACKAGES || strstr(text, "apt ") == NULL);
            assert_true(kind <= CB_INSTALLATION_SOURCE ||
                        (strstr(text, "sudo") == NULL && strstr(text, "systemctl") == NULL));
            assert_true(kind == CB_INSTALLATION_SERVE || strstr(text, "coolbeans serve") == NULL);
            assert_true(kind == CB_INSTALLATION_KUBERNETES || strstr(text, "kubectl") == NULL);
            assert_true(strstr(text, "rm -r") == NULL && strstr(text, "pvc") == NULL);
        }
    }
}

static void a_shell_reads_a_path_back(void **state)
{
    (void)state;
    const struct cb_advice a = {.kind = CB_INSTALLATION_SERVE, .data_dir = "/a b/it's/$(x);\\{y}*"};
    wordexp_t words;
    const char *line = filled(&a, "{set aside}", true);
    char *command = strndup(line, strcspn(line, "\n"));
    assert_int_equal(wordexp(command, &words, WRDE_NOCMD), 0);
    assert_string_equal(words.we_wordv[words.we_wordc - 1], a.data_dir);
    wordfree(&words);
    free(command);
}

static void a_pod_is_named_with_its_namespace(void **state)
{
    (void)state;
    struct cb_advice a = {.kind = CB_INSTALLATION_KUBERNETES,
                          .name = "q-1",
                          .address = "q-1.q-nodes.queue.svc.cluster.local:11301"};
    assert_non_null(strstr(filled(&a, "{start node}", false), "-n queue q-1"));
    a.address = "10.0.0.1:11301";
    assert_null(strstr(filled(&a, "{start node}", false), "-n "));
}

static void advice_that_does_not_fit_has_no_cut_command(void **state)
{
    (void)state;
    char dir[CB_RECOVERY_MAX / 2] = "";
    memset(dir, 'x', sizeof(dir) - 1);
    cb_recovery_set(&(struct cb_advice){.kind = CB_INSTALLATION_SERVE, .data_dir = dir}, false);
    assert_null(strstr(cb_recovery_advice(), "xx"));
    assert_non_null(strstr(cb_recovery_fill("{set aside}"), dir));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_kind_gets_the_programs_of_another),
        cmocka_unit_test(a_shell_reads_a_path_back),
        cmocka_unit_test(a_pod_is_named_with_its_namespace),
        cmocka_unit_test(advice_that_does_not_fit_has_no_cut_command),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    cb_buf_fini(&buffer);
    return failed;
}
