#include "ctl/admin/ctl_members.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/sys/cb_options.h"
#include "ctl/admin/ctl_operate.h"

#define EXITS                                                                                      \
    "Exit status: 0 done; 1 refused or failed, the reason says whether anything has changed; 2 "   \
    "the command\nline is wrong; 4 the outcome is not known yet."

struct members_options {
    const char *dir;
    const char *nodes;
    struct ctl_operate_options how;
    uint64_t patience_ns;
};

#define AT(member) offsetof(struct members_options, member)

static const struct cb_option options[] = {
    {.long_name = "nodes",
     .kind = CB_OPTION_STRING,
     .arg = "HOST:PORT,...",
     .offset = AT(nodes),
     .help = "gRPC addresses of members; one that is up tells of the others"},
    {.long_name = "dir",
     .kind = CB_OPTION_STRING,
     .arg = "DIR",
     .offset = AT(dir),
     .help = "the cluster that 'coolbeans dev' keeps in DIR (default: its default)"},
    {.long_name = "no-wait",
     .kind = CB_OPTION_FLAG,
     .offset = AT(how.no_wait),
     .help = "do not wait until a new member has the state, and a vote"},
    {.long_name = "force",
     .kind = CB_OPTION_FLAG,
     .offset = AT(how.force),
     .help =
         "do it although the cluster survives less then; what would stop it is refused even so"},
    {.long_name = "patience",
     .kind = CB_OPTION_DURATION,
     .arg = "TIME",
     .def = "30s",
     .min = CB_NS_PER_S,
     .max = 24 * 3600 * CB_NS_PER_S,
     .offset = AT(patience_ns),
     .help = "look so long for a leader that serves, and then for what became of a request"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

struct command {
    const char *program;
    const char *operands; /* NULL: none */
    int least, most;      /* how many */
    const char *summary;
    ctl_operate_fn run;
};

/* ---- members ---- */

static void print_member(const struct ctl_member *m, uint64_t leader_applied)
{
    char behind[24] = "-";
    if (m->alive) {
        uint64_t n = leader_applied > m->applied ? leader_applied - m->applied : 0;
        (void)snprintf(behind, sizeof(behind), "%" PRIu64, n);
    }
    printf("%-12s %-8s %-9s %10s %16" PRIu64 "  %s\n", m->name[0] != '\0' ? m->name : "?", m->votes,
           ctl_status_role(m), behind, m->id, m->grpc);
}

static bool has_members(const struct ctl_status *s)
{
    bool has = false;
    for (unsigned i = 0; i < s->n; i++) {
        has |= s->members[i].is_member;
    }
    return has;
}

static enum ctl_outcome run_members(const struct ctl_targets *t,
                                    const struct ctl_operate_options *o,
                                    char **words,
                                    struct cb_buf *error)
{
    (void)o;
    (void)words;
    struct ctl_status s;
    ctl_status_ask(&s, t->v, t->n, CTL_STATUS_TIMEOUT_MS);
    if (!has_members(&s)) {
        cb_buf_append_str(error,
                          "none of the nodes that were asked answers and knows of members; with "
                          "TLS that takes a certificate of their cluster ('coolbeans install')");
        return CTL_FAILED;
    }
    const struct ctl_member *leader = ctl_status_leader(&s);
    uint64_t applied = leader != NULL ? leader->applied : 0;
    printf("%-12s %-8s %-9s %10s %16s  %s\n", "MEMBER", "VOTES", "ROLE", "BEHIND", "ID", "ADDRESS");
    for (unsigned i = 0; i < s.n; i++) {
        if (s.members[i].is_member) {
            print_member(&s.members[i], applied);
        }
    }
    return CTL_DONE;
}

/* ---- the command line ---- */

static int run(const struct command *c, int argc, char **argv, struct cb_buf *text)
{
    const struct cb_options spec = {
        .program = c->program,
        .summary = c->summary,
        .operands = c->operands,
        .options = options,
        .count = sizeof(options) / sizeof(options[0]),
    };
    struct members_options o = {0};
    struct ctl_targets t;
    int first = argc;
    enum cb_options_result r = cb_options_parse(&spec, argc, argv, &o, &first, text);
    if (r == CB_OPTIONS_ERROR) {
        return 2;
    }
    if (r != CB_OPTIONS_OK) {
        cb_options_help(&spec, text);
        fwrite(cb_buf_span(text).ptr, 1, cb_buf_len(text), stdout);
        cb_buf_clear(text);
        return 0;
    }
    if (argc - first < c->least || argc - first > c->most) {
        cb_buf_printf(text, "usage: %s [OPTIONS] %s", c->program,
                      c->operands != NULL ? c->operands : "");
        return 2;
    }
    int status = ctl_targets_find(&t, o.dir, o.nodes, text);
    if (status != 0) {
        return status;
    }
    t.patience_ns = o.patience_ns;
    return (int)c->run(&t, &o.how, argv + first, text); /* argv ends in NULL */
}

static int run_main(const struct command *c, int argc, char **argv)
{
    struct cb_buf text = CB_BUF_NULL;
    int status = run(c, argc, argv, &text);
    if (cb_buf_len(&text) > 0) {
        struct cb_span s = cb_buf_span(&text);
        fprintf(stderr, "%s: %.*s\n", c->program, (int)s.len, (const char *)s.ptr);
    }
    cb_buf_fini(&text);
    return status;
}

int ctl_members_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans members",
        .summary = "Shows who belongs to a cluster, and how many log entries each is behind.\n"
                   "Exit status: 0, or 1 when nobody answers.",
        .run = run_members,
    };
    return run_main(&c, argc, argv);
}

int ctl_add_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans add",
        .operands = "NAME=HOST:PORT",
        .least = 1,
        .most = 1,
        .summary =
            "Adds a node, which waits at that gRPC address since it was started with --join.\n"
            "It is sent the state, and gets a vote then; a command that was broken off can be "
            "given again.\n" EXITS,
        .run = ctl_operate_add,
    };
    return run_main(&c, argc, argv);
}

int ctl_move_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans move",
        .operands = "NAME=HOST:PORT...",
        .least = 1,
        .most = CB_CLUSTER_NODES_MAX,
        .summary = "Tells the cluster that members run at other addresses now, with their data.\n"
                   "Start them there first. It needs no leader, so all may have moved.\n" EXITS,
        .run = ctl_operate_move,
    };
    return run_main(&c, argc, argv);
}

int ctl_remove_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans remove",
        .operands = "NAME",
        .least = 1,
        .most = 1,
        .summary = "Removes a member, dead or alive. Its directory can not come back.\n" EXITS,
        .run = ctl_operate_remove,
    };
    return run_main(&c, argc, argv);
}

int ctl_replace_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans replace",
        .operands = "NAME NEW=HOST:PORT",
        .least = 2,
        .most = 2,
        .summary =
            "Puts a node that was started with --join and an empty directory in a member's place.\n"
            "It may have the same name and address. Nothing changes before it is found "
            "there.\n" EXITS,
        .run = ctl_operate_replace,
    };
    return run_main(&c, argc, argv);
}

int ctl_transfer_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans transfer-leader",
        .operands = "[NAME]",
        .least = 0,
        .most = 1,
        .summary =
            "Hands leadership to that member, or to the one that has most of the log.\n" EXITS,
        .run = ctl_operate_transfer,
    };
    return run_main(&c, argc, argv);
}

int ctl_compact_main(int argc, char **argv)
{
    static const struct command c = {
        .program = "coolbeans compact",
        .operands = "[MEMBER]",
        .most = 1,
        .summary =
            "Compacts the database of each member in turn, or of MEMBER, to free disk space.",
        .run = ctl_compact,
    };
    return run_main(&c, argc, argv);
}
