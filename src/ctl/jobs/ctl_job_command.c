#include "ctl/jobs/ctl_job_command.h"

#include <errno.h>
#include <unistd.h>

#include "ctl/jobs/ctl_text.h"

static const struct cb_option shared[] = {
    {CTL_JOB_OPTION("json", FLAG, json, NULL), .help = "print JSON"},
    {CTL_JOB_OPTION("proxy", ADDRESS, where.proxy, "HOST:PORT"), .short_name = 'a',
     .help = "a proxy of the cluster, or unix:/PATH (default: " CTL_DEFAULT_PROXY ")"},
    {CTL_JOB_OPTION("dir", STRING, where.dir, "DIR"),
     .help = "the cluster that 'coolbeans dev' keeps in DIR"},
    {CTL_JOB_OPTION("nodes", STRING, where.nodes, "HOST:PORT,..."),
     .help = "gRPC addresses of members, instead of those that the proxy names"},
    {CTL_JOB_OPTION("patience", DURATION, where.patience_ns, "TIME"), .def = "5s",
     .min = CB_NS_PER_S, .max = 24 * 3600 * CB_NS_PER_S, .help = "wait so long for a leader"},
    {.short_name = 'h', .long_name = "help", .kind = CB_OPTION_HELP, .help = "show this help"},
};

#define N_SHARED (sizeof(shared) / sizeof(shared[0]))

void ctl_job_flush(struct ctl_job_run *r)
{
    struct cb_span text = cb_buf_span(&r->out);
    if (text.len > 0 &&
        (fwrite(text.ptr, 1, text.len, stdout) != text.len || fflush(stdout) != 0)) {
        if (errno != EPIPE) {
            fprintf(stderr, "%s: cannot write the output: %s\n", r->program, strerror(errno));
        }
        _exit(CTL_EXIT_FAILED); /* gRPC's threads may still run */
    }
    cb_buf_clear(&r->out);
}

void ctl_job_complain(struct ctl_job_run *r)
{
    ctl_job_flush(r);
    if (cb_buf_len(&r->queue.error) > 0) {
        fprintf(stderr, "%s: %.*s\n", r->program, CTL_TEXT(cb_buf_span(&r->queue.error)));
        cb_buf_clear(&r->queue.error);
    }
}

void ctl_job_print_json(struct ctl_job_run *r, json_t *value)
{
    ctl_json_write(&r->out, value);
    cb_buf_append_str(&r->out, "\n");
}

static size_t gather_options(const struct ctl_job_command *c, struct cb_option *out)
{
    size_t n = 0;
    for (; n < CTL_JOB_OPTIONS_MAX && c->options[n].long_name != NULL; n++) {
        out[n] = c->options[n];
    }
    for (size_t i = 0; i < N_SHARED; i++) {
        if (c->lists || strcmp(shared[i].long_name, "nodes") != 0) {
            out[n++] = shared[i];
        }
    }
    return n;
}

static enum ctl_exit check_and_run(const struct ctl_job_command *c, struct ctl_job_run *r, int n)
{
    const struct ctl_where *w = &r->where;
    struct cb_buf *error = &r->queue.error;
    if (n < c->least || n > c->most) {
        cb_buf_printf(error, "it takes %s; --help says more", c->operands);
    } else if (w->dir != NULL && (w->proxy != NULL || w->nodes != NULL)) {
        cb_buf_append_str(error, "--dir names the proxy and the nodes; give it alone");
    } else if (w->backup != NULL && (w->dir != NULL || w->proxy != NULL || w->nodes != NULL)) {
        cb_buf_append_str(error, "give a cluster or --from, not both");
    } else if (c->changes && w->nodes != NULL && w->proxy == NULL) {
        cb_buf_append_str(error, "jobs are changed through a proxy; name it with --proxy");
    } else if (!c->names_tube || ctl_text_check_tube(r->words[0], error)) {
        return ctl_queue_open(&r->queue, w) ? c->run(r) : CTL_EXIT_FAILED;
    }
    return CTL_EXIT_USAGE;
}

int ctl_job_command_run(const struct ctl_job_command *c, int argc, char **argv)
{
    struct cb_option options[CTL_JOB_OPTIONS_MAX + N_SHARED];
    const struct cb_options spec = {
        .program = c->program,
        .summary = c->summary,
        .operands = c->operands,
        .options = options,
        .count = gather_options(c, options),
    };
    struct ctl_job_run r = {.program = c->program};
    int first = argc;
    enum cb_options_result parsed = cb_options_parse(&spec, argc, argv, &r, &first, &r.queue.error);
    enum ctl_exit status = parsed == CB_OPTIONS_ERROR ? CTL_EXIT_USAGE : CTL_EXIT_DONE;
    if (parsed == CB_OPTIONS_HELP) {
        cb_options_help(&spec, &r.out);
    } else if (parsed == CB_OPTIONS_OK) {
        r.words = argv + first;
        status = check_and_run(c, &r, argc - first);
    }
    ctl_job_complain(&r);
    ctl_queue_close(&r.queue);
    cb_buf_fini(&r.out);
    return (int)status;
}
