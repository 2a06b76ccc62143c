/* The clients of the grid. All use one proxy, and reconnect if it closes their connections.
 *
 * Owns:     the clients, until the process ends.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_GRID_CLIENTS_H
#define CB_TESTS_SIM_SIM_GRID_CLIENTS_H

#include "sim/sim.h"

enum grid_habit {
    GRID_PROBE,    /* puts one byte, ten times a second */
    GRID_PRODUCER, /* puts 30 kB, four times a second */
    GRID_ONE_PUT,  /* puts `parameter` bytes once */
    GRID_DRAINER,  /* reserves 250 jobs in one write, and deletes them in the next */
    GRID_WORKER,   /* reserves a job, and deletes it `parameter` ms later */
    GRID_CYCLER,   /* puts a job whose TTR is `parameter`, and works for a second */
    GRID_TOUCHER,  /* holds a job whose TTR is `parameter`, and touches it as `work` does */
    GRID_HABITS
};

struct grid_load {
    struct sim *sim;
    bool is_active[GRID_HABITS]; /* otherwise its clients only finish what they have begun */
    uint64_t probe_began_ns;     /* 0: the probe is not waiting */
    uint64_t longest_ns;         /* of the probe's finished waits */
    uint64_t deleted, last_delete_ns, produced, closed;
    uint64_t ran_twice;
    struct cb_map runs; /* the reserved jobs, by id */
};

/* Starts `count` clients in the tube, within `spread_ns`. */
void grid_start(struct grid_load *load,
                enum grid_habit habit,
                const char *tube,
                uint32_t count,
                uint32_t parameter,
                uint64_t spread_ns);
/* Sends commands on a connection of its own, and empties `commands`. Returns the number of replies
 * that are still due, which falls as the simulation continues. */
const uint64_t *grid_send(struct grid_load *load, struct cb_buf *commands, uint64_t replies);

#endif
