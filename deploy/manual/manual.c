/* Writes the manual pages of the three programs and the completions of `coolbeans`, from the tables
 * that they parse their command lines with.
 *
 * usage: coolbeans-manual SECTIONS_DIR OUTPUT_DIR */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/cb_manual.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/cmd/commands.h"
#include "node/options/node_options.h"
#include "proxy/options/proxy_options.h"

static const char *sections_dir;
static const char *output_dir;
static struct cb_buf page;

static _Noreturn void fail(const char *what)
{
    perror(what);
    exit(1);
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

static void put_command(const struct cli_command *c, struct cb_buf *out)
{
    struct cli_spec full;
    cli_spec_init(&full, CLI_TOOL, c);
    const struct cb_options *spec = &full.options;
    cb_buf_append_str(out, ".SS ");
    cb_manual_text(spec->program, strlen(spec->program), out);
    cb_buf_append_str(out, "\n");
    cb_manual_synopsis(spec, out);
    cb_buf_append_str(out, ".PP\n");
    cb_manual_paragraphs(spec->summary, out);
    cb_manual_options(spec, out);
    if (c->alias != NULL) {
        cb_buf_printf(out, ".PP\nAlias: \\fBcoolbeans %s\\fR\n", c->alias);
    }
    cb_buf_append_str(out, ".PP\nExamples:\n.RS\n.nf\n");
    cb_manual_text(c->examples, strlen(c->examples), out);
    cb_buf_append_str(out, "\n.fi\n.RE\n");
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
    CB_ASSERT(node_options_parse(&node, 2, argv, &text) == CB_OPTIONS_HELP);
    put_daemon(node.config.spec, &page);
    put_sections("coolbeans-node.man");
    save("coolbeans-node.8");
    CB_ASSERT(proxy_options_parse(&proxy, 2, argv, &text) == CB_OPTIONS_HELP);
    put_daemon(proxy.config.spec, &page);
    put_sections("coolbeans-proxy.man");
    save("coolbeans-proxy.8");
    cb_buf_fini(&text);
}

static void write_tool(void)
{
    put_title("coolbeans", 1, "manage the clusters and jobs of a replicated work queue");
    cb_buf_append_str(&page, ".SH SYNOPSIS\n\\fBcoolbeans\\fR \\fICOMMAND\\fR [\\fIOPTION\\fR...]\n"
                             ".SH COMMANDS\n");
    for (const struct cli_entry *e = ctl_commands; e->command != NULL; e++) {
        put_command(e->command, &page);
    }
    put_sections("coolbeans.man");
    save("coolbeans.1");
}

/* --- completions --- */

/* Both shells choose a case by the words between the program and the cursor. A group is the start
 * of a name, with its space ("member "); the empty group holds all commands. */
struct shell {
    void (*put_group)(struct cb_span group);
    void (*put_command)(const struct cb_options *spec, int n_words);
};

/* Returns the word that follows `group` in the entry's name. It is empty if the entry is not in the
 * group, or the previous entry has the same word. */
static struct cb_span next_word(const struct cli_entry *e, struct cb_span group)
{
    const char *name = e->command->name;
    if (group.len > 0 && strncmp(name, (const char *)group.ptr, group.len) != 0) {
        return CB_SPAN_NULL;
    }
    size_t len = strcspn(name + group.len, " ");
    bool is_repeated =
        e > ctl_commands && strncmp(name, e[-1].command->name, group.len + len + 1) == 0;
    return is_repeated ? CB_SPAN_NULL : cb_span(name + group.len, len);
}

static void put_cases(const struct shell *shell)
{
    cb_buf_append_str(&page, "    ' ')\n");
    shell->put_group(CB_SPAN_NULL);
    for (const struct cli_entry *e = ctl_commands; e->command != NULL; e++) {
        const char *names[] = {e->command->name, e->command->alias};
        size_t len = next_word(e, CB_SPAN_NULL).len;
        if (names[0][len] == ' ') {
            cb_buf_printf(&page, "    '%.*s ')\n", (int)len, names[0]);
            shell->put_group(cb_span(names[0], len + 1));
        }
        struct cli_spec spec;
        cli_spec_init(&spec, CLI_TOOL, e->command);
        for (size_t i = 0; i < 2 && names[i] != NULL; i++) {
            cb_buf_printf(&page, "    '%s '*)\n", names[i]);
            shell->put_command(&spec.options, strchr(names[i], ' ') != NULL ? 2 : 1);
        }
    }
}

static void put_bash_group(struct cb_span group)
{
    cb_buf_printf(&page, "        words='--help%s", group.len == 0 ? " --version" : "");
    for (const struct cli_entry *e = ctl_commands; e->command != NULL; e++) {
        struct cb_span word = next_word(e, group);
        if (word.len > 0) {
            cb_buf_printf(&page, " %.*s", CTL_TEXT(word));
        }
        if (group.len == 0 && e->command->alias != NULL) {
            cb_buf_printf(&page, " %s", e->command->alias);
        }
    }
    cb_buf_append_str(&page, "'\n        ;;\n");
}

static void put_bash_command(const struct cb_options *spec, int n_words)
{
    (void)n_words;
    cb_buf_append_str(&page, "        case $previous in\n");
    cb_manual_bash(spec, &page);
    cb_buf_append_str(&page, "        esac\n        ;;\n");
}

static void write_bash(void)
{
    cb_buf_append_str(&page, "# bash completion for coolbeans\n_coolbeans()\n{\n"
                             "    local word=$2 previous=$3 words='' kind='' IFS=' '\n"
                             "    case \"${COMP_WORDS[*]:1:COMP_CWORD-1} \" in\n");
    put_cases(&(struct shell){put_bash_group, put_bash_command});
    cb_buf_append_str(&page,
                      "    esac\n    mapfile -t COMPREPLY < <(compgen $kind -W \"$words\" -- "
                      "\"$word\")\n}\ncomplete -o filenames -F _coolbeans coolbeans\n");
    save("coolbeans.bash");
}

static void put_zsh_group(struct cb_span group)
{
    cb_buf_append_str(&page, "        local -a choices=(\n");
    for (const struct cli_entry *e = ctl_commands; e->command != NULL; e++) {
        struct cb_span word = next_word(e, group);
        if (word.len > 0) {
            const char *help = word.ptr[word.len] == ' ' ? e->section : e->command->summary;
            CB_ASSERT(strpbrk(help, "\"`$\\") == NULL);
            cb_buf_printf(&page, "            \"%.*s:%s\"\n", CTL_TEXT(word), help);
        }
    }
    cb_buf_append_str(&page, "        )\n        _describe command choices\n        ;;\n");
}

static void put_zsh_command(const struct cb_options *spec, int n_words)
{
    cb_buf_printf(&page, "        shift %d words\n        ((CURRENT -= %d))\n", n_words, n_words);
    cb_buf_append_str(&page, "        _arguments \\\n");
    cb_manual_zsh(spec, &page);
    cb_buf_append_str(&page, "        ;;\n");
}

static void write_zsh(void)
{
    cb_buf_append_str(&page, "#compdef coolbeans\n_coolbeans()\n{\n"
                             "    case \"${words[2,CURRENT-1]} \" in\n");
    put_cases(&(struct shell){put_zsh_group, put_zsh_command});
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
    write_daemons();
    write_tool();
    write_bash();
    write_zsh();
    return 0;
}
