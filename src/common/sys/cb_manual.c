#include "common/sys/cb_manual.h"

#include <string.h>

#define CB_OPTION_VALUE "VALUE" /* as in --help, when the table names no argument */

static const char *argument(const struct cb_option *o)
{
    bool has_none = o->kind == CB_OPTION_FLAG || o->kind == CB_OPTION_COUNT ||
                    o->kind == CB_OPTION_HELP || o->kind == CB_OPTION_VERSION;
    return has_none ? NULL : o->arg != NULL ? o->arg : CB_OPTION_VALUE;
}

/* --- man(7) --- */

void cb_manual_text(const char *text, size_t len, struct cb_buf *out)
{
    /* A full stop or a quote in the first column would be a request. */
    if (len > 0 && (text[0] == '.' || text[0] == '\'')) {
        cb_buf_append_str(out, "\\&");
    }
    for (size_t i = 0; i < len; i++) {
        switch (text[i]) {
        case '\\':
            cb_buf_append_str(out, "\\e");
            break;
        case '-': /* else a typographic hyphen, which no shell takes */
            cb_buf_append_str(out, "\\-");
            break;
        case '\'':
            cb_buf_append_str(out, "\\(aq");
            break;
        default:
            cb_buf_append(out, &text[i], 1);
        }
    }
}

static void put_str(const char *text, struct cb_buf *out)
{
    cb_manual_text(text, strlen(text), out);
}

void cb_manual_paragraphs(const char *text, struct cb_buf *out)
{
    bool is_literal = false;
    for (size_t len; *text != '\0'; text += len + (text[len] == '\n')) {
        len = strcspn(text, "\n");
        if (is_literal != (text[0] == ' ')) {
            is_literal = !is_literal;
            cb_buf_append_str(out, is_literal ? ".PP\n.nf\n" : ".fi\n.PP\n");
        }
        if (len > 0) {
            cb_manual_text(text, len, out);
            cb_buf_append_str(out, "\n");
        }
        if (len > 0 && text[len - 1] == '.' && text[len] == '\n' && text[len + 1] > ' ') {
            cb_buf_append_str(out, ".PP\n");
        }
    }
    cb_buf_append_str(out, is_literal ? ".fi\n" : "");
}

void cb_manual_synopsis(const struct cb_options *spec, struct cb_buf *out)
{
    cb_buf_append_str(out, "\\fB");
    put_str(spec->program, out);
    cb_buf_append_str(out, "\\fR [\\fIOPTION\\fR...] ");
    put_str(spec->operands != NULL ? spec->operands : "", out);
    cb_buf_append_str(out, "\n");
}

static void put_names(const struct cb_option *o, struct cb_buf *out)
{
    if (o->short_name != 0) {
        cb_buf_printf(out, "\\fB\\-%c\\fR%s", o->short_name, o->long_name != NULL ? ", " : "");
    }
    if (o->long_name != NULL) {
        cb_buf_append_str(out, "\\fB\\-\\-");
        put_str(o->long_name, out);
        cb_buf_append_str(out, "\\fR");
    }
    if (argument(o) != NULL) {
        cb_buf_append_str(out, " \\fI");
        put_str(argument(o), out);
        cb_buf_append_str(out, "\\fR");
    }
}

void cb_manual_options(const struct cb_options *spec, struct cb_buf *out)
{
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        if (o->help == NULL) {
            continue;
        }
        cb_buf_append_str(out, ".TP\n");
        put_names(o, out);
        cb_buf_append_str(out, "\n");
        put_str(o->help, out);
        if (o->def != NULL) {
            cb_buf_append_str(out, " (default: ");
            put_str(o->def, out);
            cb_buf_append_str(out, ")");
        }
        cb_buf_append_str(out, o->reloads ? " (reloadable)" : "");
        cb_buf_append_str(out, o->required ? " (required)\n" : "\n");
    }
}

/* --- completion --- */

/* The words that stand for themselves among the operands are in lower case. */
static void put_operand_words(const char *operands, struct cb_buf *out)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz-";
    for (const char *at = operands != NULL ? operands : ""; *at != '\0';) {
        size_t len = strspn(at, letters);
        if (len > 0 && at[0] != '-') {
            cb_buf_printf(out, "%.*s ", (int)len, at);
        }
        at += len;
        at += strcspn(at, letters);
    }
}

static bool takes_files(const struct cb_options *spec)
{
    const char *operands = spec->operands != NULL ? spec->operands : "";
    return strstr(operands, "FILE") != NULL || strstr(operands, "BUNDLE") != NULL;
}

static void put_words(const struct cb_options *spec, struct cb_buf *out)
{
    put_operand_words(spec->operands, out);
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        if (o->help != NULL && o->long_name != NULL) {
            cb_buf_printf(out, "--%s ", o->long_name);
        } else if (o->help != NULL) {
            cb_buf_printf(out, "-%c ", o->short_name);
        }
    }
}

static const char *bash_values(const char *arg)
{
    return strcmp(arg, "DIR") == 0 ? "-d" : strcmp(arg, "FILE") == 0 ? "-f" : "";
}

void cb_manual_bash(const struct cb_options *spec, struct cb_buf *out)
{
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        if (o->help != NULL && o->long_name != NULL && argument(o) != NULL) {
            cb_buf_printf(out, "        --%s) words='' kind=%s ;;\n", o->long_name,
                          bash_values(argument(o)));
        }
    }
    cb_buf_append_str(out, "        *) words='");
    put_words(spec, out);
    cb_buf_append_str(out, takes_files(spec) ? "' kind=-f ;;\n" : "' ;;\n");
}

/* Inside '...' and [...]. */
static void put_zsh_text(const char *text, struct cb_buf *out)
{
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            cb_buf_append_str(out, "'\\''");
        } else {
            cb_buf_printf(out, "%s%c", strchr("[]:\\", *text) != NULL ? "\\" : "", *text);
        }
    }
}

static void put_zsh_name(const struct cb_option *o, const char *name, struct cb_buf *out)
{
    const char *arg = argument(o);
    cb_buf_printf(out, "            '%s%s[", o->kind == CB_OPTION_LIST ? "*" : "", name);
    put_zsh_text(o->help, out);
    cb_buf_append_str(out, "]");
    if (arg != NULL) {
        cb_buf_append_str(out, ":");
        put_zsh_text(arg, out);
        cb_buf_append_str(out, strcmp(arg, "DIR") == 0    ? ":_files -/"
                               : strcmp(arg, "FILE") == 0 ? ":_files"
                                                          : ": ");
    }
    cb_buf_append_str(out, "' \\\n");
}

void cb_manual_zsh(const struct cb_options *spec, struct cb_buf *out)
{
    for (const struct cb_option *o = spec->options; o < spec->options + spec->count; o++) {
        struct cb_buf name = CB_BUF_NULL;
        if (o->help == NULL) {
            continue;
        }
        if (o->long_name != NULL) {
            cb_buf_printf(&name, "--%s", o->long_name);
        } else {
            cb_buf_printf(&name, "-%c", o->short_name);
        }
        cb_buf_append(&name, "", 1);
        put_zsh_name(o, (const char *)cb_buf_span(&name).ptr, out);
        cb_buf_fini(&name);
    }
    if (takes_files(spec)) {
        cb_buf_append_str(out, "            '*: :_files'\n");
        return;
    }
    cb_buf_append_str(out, "            '*: :(");
    put_operand_words(spec->operands, out);
    cb_buf_append_str(out, ")'\n");
}
