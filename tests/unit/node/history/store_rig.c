#include "unit/node/history/store_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct rig rig;
struct rig *const r = &rig;

void set_keep(uint64_t seconds)
{
    const struct cb_policy p = {.pattern = cb_span_str("t*"),
                                .values[CB_POLICY_KEEP] = {.is_set = true, .n = seconds}};
    struct cb_buf bytes = CB_BUF_NULL;
    struct cb_policies set = {0};
    cb_policy_encode(&bytes, &p);
    assert_int_equal(cb_policies_decode(&set, cb_buf_span(&bytes)), CB_POLICIES_OK);
    r->task.has_keeps |= history_keeps_change(&r->task.keeps, &set, r->last.stamp_ns / 1000);
    cb_policies_fini(&set);
    cb_buf_fini(&bytes);
}

void run(void)
{
    r->task.now_ms = r->last.stamp_ns / CB_NS_PER_MS;
    history_store_run(r->store, &r->task);
    r->task.from = r->last;
    r->task.has_keeps = false;
    r->task.n_ids = 0; /* all jobs still exist */
    cb_buf_clear(&r->task.batch);
}

struct history_mark mark_at(uint64_t index)
{
    return (struct history_mark){index, index + r->salt, index * CB_NS_PER_S};
}

void restart_at(uint64_t index)
{
    history_store_destroy(r->store);
    r->store = history_store_create(r->dir);
    r->task.from = r->last = mark_at(index);
    r->task.has_keeps = true;
}

void end_entry(void)
{
    r->last = mark_at(r->last.index + 1);
    history_batch_add_mark(&r->task.batch, r->last, false);
}

void add(struct jsm_event e)
{
    history_batch_add_event(&r->task.batch, &e, (r->last.index + 1) * 1000000, true);
    end_entry();
}

struct jsm_event event(uint64_t id, enum cb_step step, const char *text)
{
    return (struct jsm_event){.step = step,
                              .id = id,
                              .attempt = 1,
                              .tube = cb_span_str("t"),
                              .kept_in = cb_span_str("t"),
                              .body = cb_span_str(step == CB_STEP_ERROR ? "body" : text),
                              .text = cb_span_str(step == CB_STEP_ERROR ? text : "")};
}

void step(uint64_t id, enum cb_step kind)
{
    add(event(id, kind, "body"));
}

void finish_job(uint64_t id, const char *body)
{
    add(event(id, CB_STEP_PUT, body));
    add(event(id, CB_STEP_DELETED, body));
}

bool ask(struct history_question *q)
{
    r->task.question = q;
    run();
    r->task.question = NULL;
    wire_history_page_fini(&r->page);
    assert_true(q->failure[0] != '\0' ||
                wire_history_page_decode(&r->page, cb_buf_span(&q->page)) == WIRE_OK);
    cb_buf_fini(&q->page);
    return q->failure[0] == '\0';
}

uint32_t list(void)
{
    assert_true(ask(&(struct history_question){.query = {.tube = "t", .limit = WIRE_RECORDS_MAX}}));
    return r->page.n_records;
}

uint32_t look_up(uint64_t id, bool exists)
{
    assert_true(
        ask(&(struct history_question){.query = {.ids = {id}, .n_ids = 1}, .exists = {exists}}));
    return r->page.n_records > 0 ? r->page.records[0].n_steps : 0;
}

int setup(CB_UNUSED void **state)
{
    rig = (struct rig){.dir = "/tmp/cb-history-XXXXXX",
                       .task = {.cluster = 7, .bytes_max = 64 * CB_MIB, .does_upkeep = true}};
    assert_non_null(mkdtemp(r->dir));
    (void)snprintf(r->folder, sizeof(r->folder), "%s/history", r->dir);
    (void)snprintf(r->file, sizeof(r->file), "%s/jobs.db", r->folder);
    r->store = history_store_create(r->dir);
    set_keep(KEEP_S);
    run();
    return 0;
}

int teardown(CB_UNUSED void **state)
{
    history_store_destroy(r->store);
    cb_buf_fini(&r->task.batch);
    history_keeps_fini(&r->task.keeps);
    wire_history_page_fini(&r->page);
    (void)unlink(r->file);
    (void)rmdir(r->folder);
    return rmdir(r->dir);
}
