#include "ctl/bench/bench_options.h"

#include "common/base/cb_limits.h"
#include "ctl/bench/bench_pace.h"

#define CONNECTIONS_MAX 100000 /* more than one address has ports for */
#define PIPELINE_MAX 10000
#define BODY_MAX (64 << 20)

#define ROW(name, type, member)                                                                    \
    .long_name = (name), .kind = (type), .offset = offsetof(struct bench_options, member)

const struct cb_option bench_option_table[] = {
    {.short_name = 'a',
     ROW("address", CB_OPTION_STRING, address),
     .arg = "ADDR:PORT",
     .help = "the server to load (or unix:/PATH); several proxies, separated by commas, share the "
             "connections"},
    {.short_name = 'P',
     ROW("producers", CB_OPTION_NUMBER, producers),
     .arg = "N",
     .def = "64",
     .min = 1,
     .max = CONNECTIONS_MAX,
     .help = "connections that put"},
    {.short_name = 'C',
     ROW("consumers", CB_OPTION_NUMBER, consumers),
     .arg = "N",
     .def = "64",
     .min = 1,
     .max = CONNECTIONS_MAX,
     .help = "connections that reserve and delete"},
    {ROW("alone", CB_OPTION_FLAG, is_alone),
     .help = "with cycle: use one connection, to measure an idle server"},
    {ROW("pipeline", CB_OPTION_NUMBER, pipeline), .arg = "N", .def = "1", .min = 1,
     .max = PIPELINE_MAX,
     .help = "puts in flight per producer; above 1, consumers also pipeline delete and reserve"},
    {ROW("batch", CB_OPTION_NUMBER, batch), .arg = "N", .def = "1", .min = 1, .max = PIPELINE_MAX,
     .help = "with cycle: consumers pipeline N reserves, and then the N deletes"},
    {ROW("backlog", CB_OPTION_NUMBER, backlog), .arg = "N",
     .help = "with cycle: producers wait while N jobs are not deleted yet (default: no limit)"},
    {.short_name = 'b',
     ROW("body", CB_OPTION_SIZE, body_len),
     .arg = "SIZE",
     .def = "100",
     .max = BODY_MAX,
     .help = "size of a job body"},
    {ROW("tubes", CB_OPTION_NUMBER, tubes), .arg = "N", .def = "1", .min = 1,
     .max = BENCH_TUBES_MAX, .help = "spread the jobs over N tubes"},
    {ROW("connections", CB_OPTION_NUMBER, connections), .arg = "N", .max = CONNECTIONS_MAX,
     .help = "open N connections in total; the extra ones stay idle"},
    {.short_name = 't',
     ROW("time", CB_OPTION_DURATION, length_ns),
     .arg = "TIME",
     .help = "duration (default: 10s, unless you give --jobs)"},
    {ROW("warm-up", CB_OPTION_DURATION, warm_up_ns), .arg = "TIME", .def = "1s",
     .help = "time before measuring starts; ignored with --jobs"},
    {.short_name = 'n',
     ROW("jobs", CB_OPTION_NUMBER, jobs),
     .arg = "N",
     .help = "stop after N jobs (default for consume: 100000)"},
    {.short_name = 'r',
     ROW("rate", CB_OPTION_NUMBER, rate),
     .arg = "N",
     .max = BENCH_RATE_MAX,
     .help = "schedule N operations per second and measure latency from the scheduled time "
             "(default: send after each reply)"},
    {ROW("server", CB_OPTION_STRING, servers), .arg = "PID,...",
     .help = "show the CPU time of these processes on this host"},
    {ROW("keep", CB_OPTION_FLAG, keeps), .help = "leave the jobs that are not consumed"},
    {ROW("tube", CB_OPTION_STRING, tube), .arg = "NAME",
     .help = "reuse the tube of a run with --keep; must start with " BENCH_TUBE_PREFIX},
};
