#include "common/sys/cb_advice.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cb_assert.h"

#define COMMAND_MARK "$ "
#define COMMAND_INDENT "       "
#define INSTRUCTION_INDENT "     "
#define AND " && "

/* ---- kinds ---- */

static const char *const names[CB_INSTALLATION_END] = {
    [CB_INSTALLATION_UNKNOWN] = "",        [CB_INSTALLATION_PACKAGES] = "packages",
    [CB_INSTALLATION_TARBALL] = "tarball", [CB_INSTALLATION_SOURCE] = "source",
    [CB_INSTALLATION_SERVE] = "serve",     [CB_INSTALLATION_KUBERNETES] = "kubernetes",
    [CB_INSTALLATION_MANUAL] = "manual",
};

const char *cb_installation_name(enum cb_installation kind)
{
    return names[kind];
}

enum cb_installation cb_installation_parse(const char *name)
{
    for (enum cb_installation kind = 0; kind < CB_INSTALLATION_END; kind++) {
        if (strcmp(name, names[kind]) == 0) {
            return kind;
        }
    }
    return CB_INSTALLATION_MANUAL;
}

enum cb_installation cb_installation_own(void)
{
    const char *name = getenv(CB_INSTALLATION_VARIABLE);
    return name != NULL && name[0] != '\0' ? cb_installation_parse(name) : CB_INSTALLATION_MANUAL;
}

/* ---- actions ---- */

enum {
    UNKNOWN = 1 << CB_INSTALLATION_UNKNOWN,
    PACKAGES = 1 << CB_INSTALLATION_PACKAGES,
    TARBALL = 1 << CB_INSTALLATION_TARBALL,
    SOURCE = 1 << CB_INSTALLATION_SOURCE,
    SERVE = 1 << CB_INSTALLATION_SERVE,
    KUBERNETES = 1 << CB_INSTALLATION_KUBERNETES,
    SYSTEMD = UNKNOWN | PACKAGES | TARBALL | SOURCE,
    ANY = (1 << CB_INSTALLATION_END) - 1,
};

static const struct action {
    const char *name;
    unsigned kinds;
    const char *text;
} actions[] = {
#define X(name, kinds, text) {name, kinds, text},
#include "common/sys/cb_advice.def"
#undef X
};

static bool is(struct cb_span name, const char *text)
{
    return cb_span_eq(name, cb_span_str(text));
}

static const char *find_action(struct cb_span name, enum cb_installation kind)
{
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        if (is(name, actions[i].name) && (actions[i].kinds & (1U << kind)) != 0) {
            return actions[i].text;
        }
    }
    CB_UNREACHABLE("an action of cb_advice.def");
}

/* Escapes with backslashes, because quotes would be confused with those around a command. */
static void append_argument(struct cb_buf *out, const char *value, const char *placeholder)
{
    for (const char *c = value != NULL && value[0] != '\0' ? value : placeholder; *c != '\0'; c++) {
        if (strchr(" \t!\"#$&'()*;<>?\\^`{|}~", *c) != NULL) {
            cb_buf_append_str(out, "\\");
        }
        cb_buf_append(out, c, 1);
    }
}

/* A member of the Helm chart has the address POD.SERVICE.NAMESPACE.svc.DOMAIN. */
static void append_namespace(struct cb_buf *out, const char *address)
{
    const char *service = address != NULL ? strchr(address, '.') : NULL;
    const char *dot = service != NULL ? strchr(service + 1, '.') : NULL;
    int len = dot != NULL ? (int)strcspn(dot + 1, ".") : 0;
    if (len > 0 && strncmp(dot + 1 + len, ".svc.", strlen(".svc.")) == 0) {
        cb_buf_printf(out, " -n %.*s", len, dot + 1);
    }
}

/* Returns false if `name` is not that of a value. */
static bool append_value(struct cb_buf *out, const struct cb_advice *a, struct cb_span name)
{
    if (is(name, "name")) {
        append_argument(out, a->name, "NAME");
    } else if (is(name, "address")) {
        append_argument(out, a->address, "HOST:PORT");
    } else if (is(name, "dir")) {
        append_argument(out, a->data_dir, "DIR");
    } else if (is(name, "namespace")) {
        append_namespace(out, a->address);
    } else if (is(name, "force")) {
        cb_buf_append_str(out, a->needs_force ? " --force" : "");
    } else if (is(name, "nodes") && a->nodes != NULL) {
        cb_buf_append_str(out, " --nodes ");
        append_argument(out, a->nodes, "HOST:PORT");
    } else {
        return is(name, "nodes");
    }
    return true;
}

static bool is_command(const char *text)
{
    return strncmp(text, COMMAND_MARK, strlen(COMMAND_MARK)) == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): the rows of cb_advice.def have no cycle. */
void cb_advice_append(struct cb_buf *out, const struct cb_advice *a, const char *text)
{
    for (const char *open; (open = strchr(text, '{')) != NULL;) {
        const struct cb_span name = cb_span(open + 1, strcspn(open + 1, "}"));
        CB_ASSERT(open[1 + name.len] == '}');
        cb_buf_append(out, text, (size_t)(open - text));
        text = open + name.len + 2;
        if (append_value(out, a, name)) {
            continue;
        }
        const char *action = find_action(name, a->kind);
        cb_buf_append_str(out, is_command(action) ? "run '" : "");
        cb_advice_append(out, a, action + (is_command(action) ? strlen(COMMAND_MARK) : 0));
        cb_buf_append_str(out, is_command(action) ? "'" : "");
    }
    cb_buf_append_str(out, text);
}

void cb_advice_append_lines(struct cb_buf *out, const struct cb_advice *a, const char *action)
{
    struct cb_buf filled = CB_BUF_NULL;
    const char *text = find_action(cb_span(action + 1, strlen(action) - 2), a->kind);
    cb_advice_append(&filled, a, text + (is_command(text) ? strlen(COMMAND_MARK) : 0));
    cb_buf_append(&filled, "", 1);
    const char *line = (const char *)cb_buf_span(&filled).ptr;
    CB_ASSERT(line != NULL);
    if (is_command(text)) {
        for (const char *end; (end = strstr(line, AND)) != NULL; line = end + strlen(AND)) {
            cb_buf_printf(out, COMMAND_INDENT "%.*s\n", (int)(end - line), line);
        }
        cb_buf_printf(out, COMMAND_INDENT "%s\n", line);
    } else {
        cb_buf_printf(out, INSTRUCTION_INDENT "%c%s.\n", toupper((unsigned char)line[0]), line + 1);
    }
    cb_buf_fini(&filled);
}
