/* Writes the manual pages of the three programs and the completions of `coolbeans`. It asks each
 * program for its --help, and the linker puts __wrap_cb_options_help in the place of
 * cb_options_help: what --help shows is what is written.
 *
 * usage: coolbeans-manual SECTIONS_DIR OUTPUT_DIR */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_mem.h"
#include "common/sys/cb_manual.h"
#include "node/options/node_options.h"
#include "proxy/proxy_options.h"

#define COMMANDS_MAX 128
#define WORDS_MAX 8

typedef void (*write_fn)(const struct cb_options *spec, struct cb_buf *out);

/* main of src/ctl/main.c, under another name. */
int coolbeans_main(int argc, char **argv);
void __wrap_cb_options_help(const struct cb_options *spec, struct cb_buf *out);

/* A command has options; a group, such as the tool itself, has commands. */
struct command {
    const struct command *group; /* NULL: the tool */
    char path[64];               /* the words behind "coolbeans" */
    int depth;                   /* their number */
    char *name;
    char *help;
    bool is_group;
};

static const char *sections_dir;
static const char *output_dir;
static write_fn write_spec;
static struct cb_buf page;
static struct command commands[COMMANDS_MAX];
static size_t n_commands = 1; /* the first is the tool */

void __wrap_cb_options_help(const struct cb_options *spec, struct cb_buf *out)
{
    cb_buf_append_str(out, "\n");
    write_spec(spec, &page);
}

static _Noreturn void fail(const char *what)
{
    perror(what);
    exit(1);
}

/* What `coolbeans PATH --help` prints; the caller frees it. */
static char *ask_tool(const struct command *c)
{
    char line[2 * sizeof c->path];
    char *argv[WORDS_MAX + 1] = {NULL};
    int argc = 0;
    char *save = NULL;
    (void)snprintf(line, sizeof line, "coolbeans %s --help", c->path);
    for (char *w = strtok_r(line, " ", &save); w != NULL; w = strtok_r(NULL, " ", &save)) {
        CB_ASSERT(argc < WORDS_MAX);
        argv[argc++] = w;
    }
    char *text = NULL;
    size_t len = 0;
    FILE *terminal = stdout;
    stdout = open_memstream(&text, &len);
    if (stdout == NULL || coolbeans_main(argc, argv) != 0 || fclose(stdout) != 0) {
        fail(c->path);
    }
    stdout = terminal;
    return text;
}

/* From a row "NAME  what it does" of the group's --help. */
static struct command *add_command(const struct command *group, char *row)
{
    struct command c = {.group = group, .depth = group->depth + 1};
    c.name = cb_strdup(strsep(&row, " "));
    CB_ASSERT(row != NULL && n_commands < COMMANDS_MAX);
    c.help = cb_strdup(row + strspn(row, " "));
    int len =
        snprintf(c.path, sizeof c.path, "%s%s%s", group->path, c.depth > 1 ? " " : "", c.name);
    CB_ASSERT(len < (int)sizeof c.path);
    commands[n_commands] = c;
    return &commands[n_commands++];
}

static void find_commands(struct command *c)
{
    write_spec = cb_manual_synopsis;
    char *text = ask_tool(c);
    c->is_group = cb_buf_len(&page) == 0;
    cb_buf_clear(&page);
    for (char *rest = text; c->is_group && rest != NULL;) {
        char *line = strsep(&rest, "\n");
        if (strspn(line, " ") == 2 && line[2] != '-') {
            find_commands(add_command(c, line + 2));
        }
    }
    free(text);
}

/* --- pages --- */

/* The hand-written part, for what no table knows. */
static void put_sections(const char *file)
{
    char path[PATH_MAX];
    char block[4096];
    size_t n;
    (void)snprintf(path, sizeof(path), "%s/%s", sections_dir, file);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        fail(path);
    }
    while ((n = fread(block, 1, sizeof(block), f)) > 0) {
        cb_buf_append(&page, block, n);
    }
    (void)fclose(f); /* was only read */
}

static void put_title(const char *name, int section, const char *summary)
{
    cb_buf_printf(&page, ".TH %s %d \"\" \"coolbeans %s\" \"coolbeans\"\n.SH NAME\n", name, section,
                  CB_VERSION);
    cb_manual_text(name, strlen(name), &page);
    cb_buf_append_str(&page, " \\- ");
    cb_manual_text(summary, strcspn(summary, ":.\n"), &page);
    cb_buf_append_str(&page, "\n");
}

static void put_daemon(const struct cb_options *spec, struct cb_buf *out)
{
    put_title(spec->program, 8, spec->summary);
    cb_buf_append_str(out, ".SH SYNOPSIS\n");
    cb_manual_synopsis(spec, out);
    cb_buf_append_str(out, ".SH DESCRIPTION\n");
    cb_manual_paragraphs(spec->summary, out);
    cb_buf_append_str(out, ".SH OPTIONS\n");
    cb_manual_options(spec, out);
    put_sections("configuration.man");
}

static void put_command(const struct cb_options *spec, struct cb_buf *out)
{
    cb_buf_append_str(out, ".SS ");
    cb_manual_text(spec->program, strlen(spec->program), out);
    cb_buf_append_str(out, "\n");
    cb_manual_synopsis(spec, out);
    cb_buf_append_str(out, ".PP\n");
    cb_manual_paragraphs(spec->summary, out);
    cb_manual_options(spec, out);
}

static void save(const char *name)
{
    char path[PATH_MAX];
    struct cb_span text = cb_buf_span(&page);
    (void)snprintf(path, sizeof(path), "%s/%s", output_dir, name);
    FILE *f = fopen(path, "w");
    if (f == NULL || fwrite(text.ptr, 1, text.len, f) != text.len || fclose(f) != 0) {
        fail(path);
    }
    cb_buf_fini(&page);
}

static void write_daemons(void)
{
    static struct node_options node;
    static struct proxy_options proxy;
    char *argv[] = {(char[]){"program"}, (char[]){"--help"}, NULL};
    struct cb_buf text = CB_BUF_NULL;
    write_spec = put_daemon;
    CB_ASSERT(node_options_parse(&node, 2, argv, &text) == CB_OPTIONS_HELP);
    put_sections("coolbeans-node.man");
    save("coolbeans-node.8");
    CB_ASSERT(proxy_options_parse(&proxy, 2, argv, &text) == CB_OPTIONS_HELP);
    put_sections("coolbeans-proxy.man");
    save("coolbeans-proxy.8");
    cb_buf_fini(&text);
}

static void write_tool(void)
{
    write_spec = put_command;
    put_title("coolbeans", 1, "runs, shows and changes clusters of a replicated work queue");
    cb_buf_append_str(&page, ".SH SYNOPSIS\n\\fBcoolbeans\\fR \\fICOMMAND\\fR [\\fIOPTION\\fR...]\n"
                             ".SH COMMANDS\n");
    for (size_t i = 0; i < n_commands; i++) {
        free(ask_tool(&commands[i]));
    }
    put_sections("coolbeans.man");
    save("coolbeans.1");
}

/* --- completions --- */

/* Both shells choose by the words that stand between the program and the cursor. */
static void put_case(const struct command *c)
{
    cb_buf_printf(&page, "    '%s '%s)\n", c->path, c->is_group ? "" : "*");
}

static void put_bash_group(const struct command *group)
{
    cb_buf_printf(&page, "        words='--help%s", group->depth == 0 ? " --version" : "");
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        if (c->group == group) {
            cb_buf_printf(&page, " %s", c->name);
        }
    }
    cb_buf_append_str(&page, "'\n");
}

static void write_bash(void)
{
    write_spec = cb_manual_bash;
    cb_buf_append_str(&page, "# bash completion for coolbeans\n_coolbeans()\n{\n"
                             "    local word=$2 previous=$3 words='' kind='' IFS=' '\n"
                             "    case \"${COMP_WORDS[*]:1:COMP_CWORD-1} \" in\n");
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        put_case(c);
        if (c->is_group) {
            put_bash_group(c);
        } else {
            cb_buf_append_str(&page, "        case $previous in\n");
            free(ask_tool(c));
            cb_buf_append_str(&page, "        esac\n");
        }
        cb_buf_append_str(&page, "        ;;\n");
    }
    cb_buf_append_str(&page,
                      "    esac\n    mapfile -t COMPREPLY < <(compgen $kind -W \"$words\" -- "
                      "\"$word\")\n}\ncomplete -o filenames -F _coolbeans coolbeans\n");
    save("coolbeans.bash");
}

static void put_zsh_group(const struct command *group)
{
    cb_buf_append_str(&page, "        local -a choices=(\n");
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        if (c->group == group) {
            CB_ASSERT(strpbrk(c->help, "\"`$\\") == NULL);
            cb_buf_printf(&page, "            \"%s:%s\"\n", c->name, c->help);
        }
    }
    cb_buf_append_str(&page, "        )\n        _describe command choices\n");
}

static void write_zsh(void)
{
    write_spec = cb_manual_zsh;
    cb_buf_append_str(&page, "#compdef coolbeans\n_coolbeans()\n{\n"
                             "    case \"${words[2,CURRENT-1]} \" in\n");
    for (const struct command *c = commands; c < commands + n_commands; c++) {
        put_case(c);
        if (c->is_group) {
            put_zsh_group(c);
        } else {
            cb_buf_printf(&page, "        shift %d words\n        ((CURRENT -= %d))\n", c->depth,
                          c->depth);
            cb_buf_append_str(&page, "        _arguments \\\n");
            free(ask_tool(c));
        }
        cb_buf_append_str(&page, "        ;;\n");
    }
    cb_buf_append_str(&page, "    esac\n}\n_coolbeans \"$@\"\n");
    save("_coolbeans");
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fputs("usage: coolbeans-manual SECTIONS_DIR OUTPUT_DIR\n", stderr);
        return 2;
    }
    sections_dir = argv[1];
    output_dir = argv[2];
    find_commands(&commands[0]);
    write_daemons();
    write_tool();
    write_bash();
    write_zsh();
    return 0;
}
