#include "proxy/metrics/metrics_proxy.h"

#include "common/metrics/metrics.h"

static struct metrics_label label_of(size_t op)
{
    return (struct metrics_label){"command", op == BS_OP_NONE ? cb_span_str("unknown")
                                                              : bs_word_name((enum bs_op)op)};
}

/* Most pairs of command and answer cannot happen, so a series begins with its first command. But
 * Prometheus sees no increase in a series that is new, and the first refused put must show. */
static bool is_written(const struct engine_tally *commands, size_t op, size_t word)
{
    return commands[op].answers[word] > 0 || (op == BS_OP_PUT && word == BS_REPLY_OUT_OF_MEMORY);
}

static void write_answers(const struct engine_tally *commands, struct cb_buf *out)
{
    const char *name = "coolbeans_proxy_commands_total";
    metrics_counter(out, name, "Completed commands, by the keyword of their reply.");
    for (size_t op = 0; op < BS_OP_COUNT; op++) {
        for (size_t word = 0; word < BS_REPLY_COUNT; word++) {
            if (is_written(commands, op, word)) {
                const struct metrics_label labels[] = {
                    label_of(op), {"answer", bs_word_reply((enum bs_reply)word)}};
                metrics_sample(out, name, labels, 2, commands[op].answers[word]);
            }
        }
    }
}

static void write_times(const struct engine_tally *commands, struct cb_buf *out)
{
    const char *name = "coolbeans_proxy_command_duration_seconds";
    metrics_histogram(out, name,
                      "Time from a command to its reply, including the wait of a reserve.");
    for (size_t op = BS_OP_NONE + 1; op < BS_OP_COUNT; op++) {
        if (histogram_count(&commands[op].times) > 0) {
            const struct metrics_label label = label_of(op);
            metrics_buckets(out, name, &label, METRICS_LATENCY, &commands[op].times);
        }
    }
}

static void write_namespaces(const struct engine_namespace *first, struct cb_buf *out)
{
    static const struct {
        void (*begin)(struct cb_buf *out, const char *name, const char *help);
        const char *name, *help;
    } families[] = {
        {metrics_gauge, "coolbeans_proxy_namespace_clients", "Open connections of the namespace."},
        {metrics_counter, "coolbeans_proxy_namespace_clients_refused_total",
         "Connections rejected at max-clients."},
        {metrics_counter, "coolbeans_proxy_namespace_puts_refused_total",
         "Puts refused at put-rate."},
        {metrics_counter, "coolbeans_proxy_namespace_forbidden_total",
         "Commands that the client had no permission for."},
    };
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        families[i].begin(out, families[i].name, families[i].help);
        for (const struct engine_namespace *ns = first; ns != NULL; ns = ns->next) {
            const uint64_t values[] = {ns->clients, ns->refused, ns->puts_refused, ns->forbidden};
            /* Kubernetes adds a label `namespace` of its own. */
            const struct metrics_label label = {"ns", cb_span_str(ns->name)};
            metrics_sample(out, families[i].name, &label, 1, values[i]);
        }
    }
}

static uint64_t count_puts_refused_by_cluster(const struct engine_report *engine)
{
    uint64_t n = engine->commands[BS_OP_PUT].answers[BS_REPLY_OUT_OF_MEMORY];
    for (const struct engine_namespace *ns = engine->namespaces; ns != NULL; ns = ns->next) {
        n -= ns->puts_refused; /* both are counted in the same step */
    }
    return n;
}

void metrics_proxy(const char *name,
                   const struct engine_report *engine,
                   const struct server_counters *server,
                   struct cb_buf *out)
{
    const struct metrics_label info[] = {{"name", cb_span_str(name)},
                                         {"version", cb_span_str(CB_VERSION)}};
    metrics_gauge(out, "coolbeans_proxy_info", "Always 1; the labels identify this proxy.");
    metrics_sample(out, "coolbeans_proxy_info", info, 2, 1);
    metrics_gauge_of(out, "coolbeans_proxy_attached", "1 if this proxy is connected to a leader.",
                     engine->is_attached);
    metrics_gauge_of(out, "coolbeans_proxy_draining", "1 if puts fail with DRAINING.",
                     engine->is_draining);
    metrics_gauge_of(out, "coolbeans_proxy_early_delete", "1 if early-delete is on.",
                     engine->deletes_early);
    metrics_counter_of(out, "coolbeans_proxy_error_texts_dropped_total",
                       "Error texts that were not sent.", engine->errors_dropped);
    metrics_gauge_of(out, "coolbeans_proxy_clients", "Open client connections.", engine->clients);
    metrics_counter_of(out, "coolbeans_proxy_clients_accepted_total", "Connections accepted.",
                       server->accepted);
    metrics_counter_of(out, "coolbeans_proxy_clients_refused_total",
                       "Connections rejected because there were too many.", server->refused);
    metrics_gauge_of(out, "coolbeans_proxy_pending_requests",
                     "Requests that the cluster has not applied yet.", engine->requests);
    metrics_gauge_of(out, "coolbeans_proxy_pending_bytes",
                     "Size of the requests that the cluster has not applied yet.",
                     engine->request_bytes);
    metrics_counter_of(out, "coolbeans_proxy_puts_refused_total",
                       "Puts that got OUT_OF_MEMORY, except at a namespace's put-rate.",
                       count_puts_refused_by_cluster(engine));
    write_namespaces(engine->namespaces, out);
    write_answers(engine->commands, out);
    write_times(engine->commands, out);
}
