/* Proves configuration files: the ways in which people write them, who wins, the sentence for each
 * mistake, and what a reload changes. */
#include "common/sys/cb_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/sys/cb_file.h"

struct values {
    struct cb_config config;
    const char *name;
    struct cb_option_list nodes;
    uint64_t bytes;
    bool insecure;
};

#define AT(member) offsetof(struct values, member)

static const struct cb_option table[] = {
    CB_CONFIG_OPTIONS("x.conf"),
    {.long_name = "name",
     .kind = CB_OPTION_STRING,
     .arg = "N",
     .required = true,
     .offset = AT(name)},
    {.long_name = "nodes",
     .kind = CB_OPTION_LIST,
     .arg = "A",
     .reloads = true,
     .offset = AT(nodes)},
    {.long_name = "max-bytes",
     .kind = CB_OPTION_SIZE,
     .arg = "S",
     .def = "7",
     .reloads = true,
     .offset = AT(bytes)},
    {.long_name = "insecure", .kind = CB_OPTION_FLAG, .offset = AT(insecure)},
};
static const struct cb_options spec = {
    .program = "x", .options = table, .count = sizeof table / sizeof table[0]};

static char dir[] = "/tmp/cb-config-XXXXXX";
static struct values v;
static struct cb_buf error;

/* `file` and `flag` may be NULL. */
static bool parse(struct values *out, const char *file, const char *flag)
{
    static char word[64];
    char *argv[] = {(char[]){"x"}, word, NULL};
    (void)snprintf(word, sizeof word, "%s", flag != NULL ? flag : "");
    assert_true(file == NULL || cb_file_replace("x.conf", cb_span_str(file)) == 0);
    memset(out, 0, sizeof *out);
    cb_buf_clear(&error);
    enum cb_options_result r =
        cb_config_parse(&out->config, &spec, "x.conf", flag != NULL ? 2 : 1, argv, &error);
    cb_buf_append(&error, "", 1);
    (void)unlink("x.conf");
    return r == CB_OPTIONS_OK;
}

static void refuses(const char *file, const char *flag, const char *part)
{
    assert_false(parse(&v, file, flag));
    const char *said = (const char *)cb_buf_span(&error).ptr;
    if (strstr(said, part) == NULL) {
        fail_msg("'%s' is not in '%s'", part, said);
    }
}

static void spellings_mean_the_same(CB_UNUSED void **state)
{
    static const char *const files[] = {
        "name = a#b c\nnodes = x=1,y=2\nnodes = z\ninsecure = yes\n",
        "\xef\xbb\xbfname=a#b c\r\n\r\nnodes=x=1 , y=2\r\nnodes=z\r\ninsecure=TRUE",
        "# it's so\r\tname\t=\t\"a#b c\" # why\rnodes = 'x=1, y=2'\rnodes = z #\rinsecure # on\r",
        "name\xc2\xa0= a#b c\xc2\xa0\nnodes = x=1,y=2  \n  \nnodes = z\ninsecure = 1\n",
    };
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        assert_true(parse(&v, files[i], NULL));
        assert_string_equal(v.name, "a#b c");
        assert_int_equal(v.nodes.len, 2);
        assert_string_equal(v.nodes.items[0], "x=1,y=2");
        assert_string_equal(v.nodes.items[1], "z");
        assert_true(v.insecure);
        assert_int_equal(v.bytes, 7);
    }
}

static void a_flag_wins(CB_UNUSED void **state)
{
    assert_true(parse(&v, "name = a\nnodes = x\nnodes = y\ninsecure = no", "--nodes=z"));
    assert_int_equal(v.nodes.len, 1);
    assert_string_equal(v.nodes.items[0], "z");
    assert_false(v.insecure);
    assert_true(parse(&v, "name = a", "--name=b"));
    assert_string_equal(v.name, "b");
}

static void mistakes_name_their_line(CB_UNUSED void **state)
{
    refuses("\r\n#\r\nMAX_BYTES = 1", NULL,
            "x.conf:3: unknown key 'MAX_BYTES'; the nearest known key is 'max-bytes'");
    refuses("--insecure", NULL, "known key is 'insecure'");
    refuses("config = other", NULL, ":1: unknown key");
    refuses("name = a\nname = b", NULL, ":2: name is set in line 1");
    refuses("name: a", NULL, ":1: write a setting as");
    refuses("= a", NULL, ":1: write a setting as");
    refuses("[node]", NULL, ":1: this file has no sections");
    refuses("name = # none", NULL, ":1: name has no value");
    refuses("name = \"a", NULL, ":1: a value that begins with a quote");
    refuses("insecure =", NULL, "needs yes or no");
    refuses("max-bytes = 1,000", NULL, ":1: --max-bytes got '1,000'");
    refuses("name = a\nlog-level = loud", NULL, "got 'loud'");
    refuses("", NULL, "--name is missing");
}

static void files_that_are_none(CB_UNUSED void **state)
{
    static char large[CB_CONFIG_SIZE_MAX + 2];
    memset(large, '#', CB_CONFIG_SIZE_MAX);
    assert_true(parse(&v, large, "--name=a"));
    large[CB_CONFIG_SIZE_MAX] = '#';
    refuses(large, "--name=a", "is larger than");
    refuses("name = \033[2J", NULL, "control characters");
    refuses(NULL, "--config=x.conf", "cannot read the configuration x.conf");
    refuses(NULL, "--config=.", "Is a directory");
    assert_true(parse(&v, NULL, "--name=a")); /* the usual file need not exist */
}

static void a_reload_changes_only_what_may_change(CB_UNUSED void **state)
{
    static struct values fresh;
    assert_true(parse(&v, "name = a\nmax-bytes = 1k", NULL));
    assert_int_equal(v.bytes, 1024);
    assert_true(parse(&fresh, "name = b\ninsecure\nlog-level = warn", NULL));
    cb_config_take_up(&spec, &v.config, &fresh.config);
    assert_true(parse(&fresh, "log-level = warn\nname = b\nnodes = x\nnodes = y", NULL));
    cb_config_take_up(&spec, &v.config, &fresh.config);
    memset(&fresh, 0, sizeof fresh);
    assert_int_equal(v.bytes, 7);
    assert_string_equal(v.config.log_level, "warn");
    assert_int_equal(v.nodes.len, 2);
    assert_string_equal(v.nodes.items[1], "y");
    assert_string_equal(v.name, "a");
    assert_false(v.insecure);
}

static int enter(CB_UNUSED void **state)
{
    return mkdtemp(dir) == NULL || chdir(dir) != 0 ||
           setenv("CONFIGURATION_DIRECTORY", dir, 1) != 0;
}

static int leave(CB_UNUSED void **state)
{
    cb_buf_fini(&error);
    return rmdir(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings_mean_the_same),
        cmocka_unit_test(a_flag_wins),
        cmocka_unit_test(mistakes_name_their_line),
        cmocka_unit_test(files_that_are_none),
        cmocka_unit_test(a_reload_changes_only_what_may_change),
    };
    return cmocka_run_group_tests(tests, enter, leave);
}
