/* Applications: clients with the habits of real producers, workers and tools.
 *
 * An application is a chain of steps. A step sends a command or sets the timer, and names the next
 * step. The first command opens a connection. Everything is recorded for sim_seen.h.
 *
 *     sim_apps.c          the tubes, policies and applications of a run
 *     sim_app.c           connections, commands and their records
 *     sim_app_producer.c  sim_app_worker.c  sim_app_tool.c  sim_app_sequence.c
 *     sim_app_neighbor.c  the habits
 *
 * Owns:     the applications, which last until the run ends.
 * Threads:  one. */
#ifndef CB_TESTS_SIM_SIM_APP_H
#define CB_TESTS_SIM_SIM_APP_H

#include "common/base/cb_map.h"
#include "sim/sim_faults_internal.h"
#include "sim/sim_seen.h"
#include "sim/sim_socket.h"

#define APP_TUBES_MAX 4
#define APP_PIPELINE_MAX 16
#define APP_JOBS_MAX 6 /* that one connection runs at once */

struct app;

struct app_reply {
    char word[24];
    uint64_t id;
    struct seen_body body;    /* of RESERVED and FOUND */
    struct seen_stats *stats; /* of stats-job; NULL if there is no such job */
};

typedef void app_step(struct app *a);
typedef void app_answered(struct app *a, const struct app_reply *r);

struct app_command {
    app_answered *then; /* may be NULL */
    uint64_t id, sent_ns;
    bool is_reserve;
    struct seen_put *put;
};

struct app {
    struct sim *sim;
    struct seen_tube *tube;
    struct app *next;
    bool is_worker, is_stopped;
    bool is_operator; /* it does not connect to its tube's namespace */
    uint64_t timer;   /* rises when the timer is set or cancelled */
    /* The step after a lost connection, or after `patience_ns` without a reply. */
    app_step *recover;
    uint64_t patience_ns;

    struct sim_proxy *home;    /* NULL: each connection goes to a random proxy */
    struct sim_proxy *proxy;   /* of the connection */
    struct sim_socket *socket; /* NULL: not connected */
    struct seen_conn *conn;
    struct cb_buf in;
    struct app_command sent[APP_PIPELINE_MAX];
    uint32_t n_sent;
    uint64_t progress; /* rises with each reply and close */
    bool is_frozen, expects_close;
    uint64_t held_id;     /* reserved on this connection, and not finished */
    struct seen_job *run; /* its latest */
    uint64_t doomed_id;   /* a job that another connection of its dying process held */

    struct app_put {
        struct seen_body body;
        uint32_t delay_s, resends_left;
        uint64_t first_ns;
        app_answered *then;
        app_step *give_up;
    } put;

    /* The habits' own state. */
    uint32_t style;
    uint64_t job_id, job_ns;
    struct seen_body job_body;
    struct seen_stats *job_stats;
    struct seen_job *clearing;
    struct app *sibling; /* the next connection of its process, in a ring; or its probe */
    uint64_t running[APP_JOBS_MAX];
    uint64_t inherited_id; /* the last of those that an earlier connection reserved */
    uint32_t n_running;
    bool is_reserving;
    const struct seen_conn *probed_conn;
    uint32_t probed_number;
    uint32_t place;
    uint64_t refused_id; /* a ready job that this round of the drain could not reserve */
    unsigned refusals;   /* rounds in a row that have ended with such a job */
};

struct sim_apps {
    struct seen_tube tubes[APP_TUBES_MAX];
    uint32_t n_tubes;
    struct app *all;
    struct cb_map incidents; /* a list of struct seen_incident for each job */
    bool have_begun;
    uint32_t drains; /* that have not finished */
    struct {
        struct seen_conn *conns; /* of its current session */
        uint64_t confirmed_ns;   /* when the last put or delete that it answered was sent */
    } proxies[SIM_PROXIES_MAX];
};

/* ---- sim_app.c ---- */

struct app *app_create(struct sim *s, struct seen_tube *t);
/* Runs `step` after a random time in that range. It replaces the previous timer. */
void app_after(struct app *a, uint64_t min_ns, uint64_t max_ns, app_step *step);
void app_send(struct app *a, app_answered *then, const char *fmt, ...) CB_PRINTF(3, 4);
/* Returns the name by which the application knows that tube. */
const char *app_tube(const struct app *a, const char *name);
/* Puts a job in the application's tube, and resends it a few times if no reply arrives. */
void app_put(
    struct app *a, struct seen_body body, uint32_t delay_s, app_answered *then, app_step *give_up);
/* Sends `a->put`, for the first time or again. */
void app_send_put(struct app *a);
/* These do nothing without a connection. */
void app_half_close(struct app *a);
void app_close(struct app *a);
void app_abort(struct app *a);
void app_quit(struct app *a);
/* Cancels the timer, and reads no more replies until app_close. */
void app_freeze(struct app *a);
struct seen_job *app_saw(struct app *a, enum seen_how how, uint64_t id, struct seen_body body);

static inline bool app_is(const struct app_reply *r, const char *word)
{
    return strcmp(r->word, word) == 0;
}

/* ---- the habits ---- */

void app_start_producer(struct sim *s, struct seen_tube *t);
/* A process with several connections, each of which runs one job at a time. */
void app_start_workers(struct sim *s, struct seen_tube *t, uint32_t connections);
void app_start_multi_worker(struct sim *s, struct seen_tube *t);
void app_start_sequences(struct sim *s, struct seen_tube *t);
void app_start_console(struct sim *s, struct seen_tube *t);
void app_start_clearer(struct sim *s, struct seen_tube *t);
/* A client of another namespace, which tries the ids of the tube's jobs. */
void app_start_neighbor(struct sim *s, struct seen_tube *t);
void app_start_drain(struct sim *s, struct seen_tube *t);

#endif
