#include "node/history/history_batch.h"

#include "common/base/cb_math.h"

static size_t size_of(const struct history_item *item)
{
    size_t size = sizeof(*item) + alignof(struct history_item) - 1;
    for (size_t i = 0; i < HISTORY_TEXT_END; i++) {
        size += item->lens[i];
    }
    return size - size % alignof(struct history_item);
}

void history_batch_add_event(struct cb_buf *batch,
                             const struct jsm_event *e,
                             uint64_t at_us,
                             bool with_body)
{
    /* Without `keep`, only the error texts are recorded. */
    bool is_kept = e->kept_in.len > 0;
    const struct cb_span texts[HISTORY_TEXT_END] = {
        [HISTORY_TUBE] = e->tube,
        [HISTORY_KEPT_IN] = e->kept_in,
        [HISTORY_GROUP] = is_kept ? e->group : CB_SPAN_NULL,
        [HISTORY_BODY] = is_kept && with_body && e->body.ptr != NULL ? e->body : CB_SPAN_NULL,
        [HISTORY_TEXT] = e->text,
        [HISTORY_WORKER] = e->worker,
        [HISTORY_HOST] = e->host,
    };
    struct history_item item = {.step = (uint16_t)e->step,
                                .id = e->id,
                                .at_us = at_us,
                                .created_ns = e->created_ns,
                                .share = history_share(e->ns),
                                .attempt = e->attempt,
                                .pri = e->pri,
                                .size = (uint32_t)e->body.len,
                                .is_only_edited = e->is_only_edited,
                                .is_return = e->is_return,
                                .is_move = e->is_move,
                                .left_ms = e->left_ns / CB_NS_PER_MS};
    for (size_t i = 0; i < HISTORY_TEXT_END; i++) {
        item.lens[i] = (uint16_t)cb_min(texts[i].len, CB_HISTORY_TEXT_MAX);
    }
    size_t size = size_of(&item);
    uint8_t *to = cb_buf_reserve(batch, size);
    to = mempcpy(to, &item, sizeof(item));
    for (size_t i = 0; i < HISTORY_TEXT_END; i++) {
        to = item.lens[i] > 0 ? mempcpy(to, texts[i].ptr, item.lens[i]) : to;
    }
    cb_buf_commit(batch, size);
}

void history_batch_add_mark(struct cb_buf *batch, struct history_mark mark, bool follows_loss)
{
    const struct history_item item = {.mark = mark, .follows_loss = follows_loss};
    cb_buf_append(batch, &item, sizeof(item));
}

struct history_item *history_batch_next(struct cb_span *rest)
{
    if (rest->len == 0) {
        return NULL;
    }
    struct history_item *item = (void *)(uintptr_t)rest->ptr;
    size_t size = size_of(item);
    *rest = cb_span(rest->ptr + size, rest->len - size);
    return item;
}

struct cb_span history_item_text(const struct history_item *item, enum history_text which)
{
    const uint8_t *at = (const uint8_t *)(item + 1);
    for (size_t i = 0; i < which; i++) {
        at += item->lens[i];
    }
    return cb_span(at, item->lens[which]);
}
