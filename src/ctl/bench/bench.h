/* coolbeans bench: load for a server, and what it took.
 *
 * This folder owns the generator of load: what a run does (bench_plan), its connections without
 * sockets (bench_load), how a server is spoken to (bench_speech), the figures (bench_figures,
 * bench_hist, bench_series), the report, and the sockets (bench_loop). It speaks the protocol of
 * beanstalkd alone, so that it drives any server of it, and knows nothing of nodes.
 *
 * Owns:     nothing after it returns: no connection, and no job unless it was asked to keep them.
 * Threads:  one.
 * Errors:   exit status 1 when a reply was not the wanted one, 2 for wrong usage. */
#ifndef CB_CTL_BENCH_BENCH_H
#define CB_CTL_BENCH_BENCH_H

#include "ctl/bench/bench_speech.h"
#include "ctl/cli/cli.h"

struct bench_dialect {
    const char *program; /* as in the usage line */
    const char *summary;
    void (*init)(struct bench_speech *s, const struct bench_plan *plan);
};

/* The main function of a program that loads another kind of server. */
int bench_main(int argc, char **argv, const struct bench_dialect *dialect);

/* Runs a command whose options are a struct bench_options. Once they are checked, `find_server`
 * returns the address to load, or NULL on failure. */
enum cli_exit bench_command(struct cli *cli,
                            const struct bench_dialect *d,
                            const char *(*find_server)(struct cli *cli));

#endif
