#include "ctl/offline/dump.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cb_mem.h"
#include "ctl/offline/machine.h"
#include "node/jsm/jsm_stream.h"
#include "node/store/store_dump.h"

struct dump {
    uint64_t cluster, now_ns;
    uint64_t id_gap;    /* see archive_skip_ids */
    const char *advice; /* for an inconsistent state */
    struct archive_sink *sink;
    struct cb_buf *error;
    struct store_dump_reader reader;
    struct store_meta meta;
    struct jsm_stream state;
    uint64_t jobs;
    bool has_meta, has_begun, is_stale;
};

struct dump *
dump_create(uint64_t cluster, uint64_t now_ns, struct archive_sink *sink, struct cb_buf *error)
{
    struct dump *d = cb_malloc(sizeof(*d));
    *d = (struct dump){.cluster = cluster,
                       .now_ns = now_ns,
                       .advice = "; try another node with --member",
                       .sink = sink,
                       .error = error};
    jsm_stream_init(&d->state);
    store_dump_reader_init(&d->reader);
    return d;
}

void dump_set_stale(struct dump *d)
{
    d->is_stale = true;
}

void dump_destroy(struct dump *d)
{
    store_dump_reader_fini(&d->reader);
    jsm_stream_fini(&d->state);
    cb_free(d);
}

/* The last stamp of an idle cluster may be hours old. A node that has only replayed its log does
 * not know how old; then jobs come due late rather than early. */
static uint64_t wall_ns(const struct dump *d)
{
    return d->meta.wall_ns != 0 ? d->meta.wall_ns : d->now_ns;
}

/* Once the tubes are loaded, which come before the jobs. */
static bool begin(struct dump *d)
{
    if (d->has_begun) {
        return true;
    }
    d->has_begun = true;
    uint64_t next_id = archive_skip_ids(jsm_read_next_id(d->state.machine), d->id_gap);
    const struct archive_head head = {.cluster = d->cluster,
                                      .index = d->meta.index,
                                      .taken_ns = d->is_stale ? wall_ns(d) : d->now_ns,
                                      .next_id = next_id};
    return machine_give_head(d->state.machine, wall_ns(d), head, d->sink);
}

static bool unsound(const struct dump *d)
{
    if (jsm_level(d->state.machine) > JSM_LEVEL_MAX) {
        return CB_FAIL(d->error,
                       "the cluster is newer than this tool; use the tool of its release");
    }
    return CB_FAIL(d->error, "the node's state is inconsistent%s", d->advice);
}

static bool take(void *dump, struct cb_span key, struct cb_span value)
{
    struct dump *d = dump;
    struct jsm_job_view job;
    if (!jsm_stream_record(&d->state, key, value, &job)) {
        return unsound(d);
    }
    if (job.id == 0) {
        return true;
    }
    d->jobs++;
    return begin(d) && machine_give_job(d->state.machine, wall_ns(d), &job, d->sink);
}

static bool finish(struct dump *d)
{
    bool is_sound = jsm_stream_done(&d->state, d->meta.state_digest);
    return is_sound ? begin(d) && machine_give_tail(d->state.machine, d->sink) : unsound(d);
}

uint64_t dump_jobs(const struct dump *d)
{
    return d->jobs;
}

bool dump_feed(struct dump *d, struct cb_span bytes, bool is_last)
{
    struct store_error err = {.text = "the dump is truncated"};
    enum store_result result = STORE_OK;
    store_dump_reader_feed(&d->reader, bytes);
    if (!d->has_meta) {
        char cluster[17];
        (void)snprintf(cluster, sizeof(cluster), "%016" PRIx64, d->cluster);
        result = store_dump_read_header(&d->reader, cluster, &d->meta, &err);
        d->has_meta = result == STORE_OK;
        d->meta.wall_ns = d->reader.wall_ns;
    }
    while (result == STORE_OK) {
        struct cb_span key, value;
        result = store_dump_read_record(&d->reader, &key, &value, &err);
        if (result == STORE_OK && !take(d, key, value)) {
            return false;
        }
    }
    if (result != (is_last ? STORE_NOT_FOUND : STORE_MORE)) {
        return CB_FAIL(d->error, "the node sent invalid data: %s; try again", err.text);
    }
    return !is_last || finish(d);
}

bool dump_read_store(struct dump *d, struct store *store, uint64_t index, const char *advice)
{
    struct store_error err;
    store_durable(store, &d->meta);
    d->meta.index = index;
    d->id_gap = ARCHIVE_ID_GAP;
    d->advice = advice;
    dump_set_stale(d);
    enum store_result result = store_load(store, take, d, NULL, &err);
    if (result != STORE_OK && result != STORE_STOPPED) {
        return CB_FAIL(d->error, "%s%s", err.text, advice);
    }
    return result == STORE_OK && finish(d);
}
