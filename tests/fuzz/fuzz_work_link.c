/* Proves that no replies break the link or the slot of `coolbeans work`, and that the worker's
 * commands do not depend on where the replies are cut.
 *
 * The first byte chooses the options. Each further piece is what the server sends while the worker
 * waits; an empty one closes the connection. */
#include "common/base/cb_math.h"
#include "ctl/cmd/work/work_link.h"
#include "fuzz/pieces.h"

struct worker {
    struct work_slot slot;
    struct work_link link;
    struct cb_buf sent;
    uint64_t now_ns;
};

/* Runs the slot until it waits for a reply. A command runs until its first touch. */
static void run(struct worker *w)
{
    for (;;) {
        enum work_action action = work_slot_next(&w->slot, w->now_ns);
        bool is_running = w->slot.job.phase == WORK_RUNNING;
        if (action == WORK_CONNECT) {
            work_link_reset(&w->link);
            work_slot_on_reply(&w->slot, action, WORK_OK, NULL, w->now_ns);
        } else if (action > WORK_CONNECT) {
            work_link_send(&w->link, &w->slot);
        } else if (action == WORK_FINISH) {
            work_link_drop_job(&w->link);
        } else if (action == WORK_WAIT && is_running &&
                   (w->slot.request == WORK_TOUCH || w->slot.wake_ns == UINT64_MAX)) {
            (void)work_slot_on_exit(&w->slot, (enum work_exit)(w->link.id % (WORK_NOT_STARTED + 1)),
                                    0);
        } else if (action == WORK_WAIT && w->slot.request == WORK_WAIT) {
            w->now_ns = w->slot.wake_ns;
        } else if (action == WORK_WAIT) {
            break;
        }
    }
    cb_buf_append(&w->sent, cb_buf_span(&w->link.out).ptr, cb_buf_len(&w->link.out));
    cb_buf_clear(&w->link.out);
}

/* Returns false if the connection must close. */
static bool receive(struct worker *w, struct cb_span piece, size_t cut)
{
    for (size_t at = 0; at < piece.len; at += cut) {
        cb_buf_append(&w->link.in, piece.ptr + at, cb_min(cut, piece.len - at));
        if (work_link_receive(&w->link, &w->slot, w->now_ns) != WORK_LINK_OK) {
            return false;
        }
    }
    return piece.len > 0;
}

static struct cb_buf converse(uint8_t options, struct cb_span rest, size_t cut)
{
    struct worker w = {
        .slot.tries = options >> 2 & 3,
        .link = {.tube = "t", .ns = options & 1 ? "shop" : NULL, .counts_workers = options & 2}};
    run(&w);
    for (struct cb_span piece; pieces_next(&rest, &piece); run(&w)) {
        if (!receive(&w, piece, cut)) {
            work_slot_on_close(&w.slot, w.now_ns);
        }
    }
    work_link_fini(&w.link);
    return w.sent;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) {
        return 0;
    }
    struct cb_span in = cb_span(data + 1, size - 1);
    struct cb_buf whole = converse(data[0], in, size);
    struct cb_buf cut = converse(data[0], in, 1 + (data[0] >> 4));
    CB_ASSERT(cb_span_eq(cb_buf_span(&whole), cb_buf_span(&cut)));
    cb_buf_fini(&whole);
    cb_buf_fini(&cut);
    return 0;
}
