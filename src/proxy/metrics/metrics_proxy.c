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
    metrics_counter(out, name, "Commands that were answered, by the first word of the answer.");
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
    metrics_histogram(out, name, "From a command to its answer; a reserve includes its wait.");
    for (size_t op = BS_OP_NONE + 1; op < BS_OP_COUNT; op++) {
        if (histogram_count(&commands[op].times) > 0) {
            const struct metrics_label label = label_of(op);
            metrics_buckets(out, name, &label, METRICS_LATENCY, &commands[op].times);
        }
    }
}

void metrics_proxy(const char *name,
                   const struct engine_report *engine,
                   const struct server_counters *server,
                   struct cb_buf *out)
{
    const struct metrics_label info[] = {{"name", cb_span_str(name)},
                                         {"version", cb_span_str(CB_VERSION)}};
    metrics_gauge(out, "coolbeans_proxy_info", "Always 1; the labels say which proxy this is.");
    metrics_sample(out, "coolbeans_proxy_info", info, 2, 1);
    metrics_gauge_of(out, "coolbeans_proxy_attached", "1: a leader serves this proxy.",
                     engine->is_attached);
    metrics_gauge_of(out, "coolbeans_proxy_draining", "1: puts are answered DRAINING.",
                     engine->is_draining);
    metrics_gauge_of(out, "coolbeans_proxy_clients", "Open connections of clients.",
                     engine->clients);
    metrics_counter_of(out, "coolbeans_proxy_clients_accepted_total", "Connections accepted.",
                       server->accepted);
    metrics_counter_of(out, "coolbeans_proxy_clients_refused_total",
                       "Connections closed at once, because there were too many.", server->refused);
    metrics_gauge_of(out, "coolbeans_proxy_pending_requests",
                     "Requests that the cluster has not applied yet.", engine->requests);
    metrics_gauge_of(out, "coolbeans_proxy_pending_bytes", "The size of those requests.",
                     engine->request_bytes);
    write_answers(engine->commands, out);
    write_times(engine->commands, out);
}
