#include "proxy/protocol/bs_scope.h"

#include "common/base/cb_namespace.h"

/* Any one of the listed permissions suffices. A command without a row is forbidden. */
static const uint8_t allowed_by[BS_OP_COUNT] = {
    /* Libraries send these when they connect, whatever the application does next. */
    [BS_OP_USE] = BS_MAY_ALL,
    [BS_OP_WATCH] = BS_MAY_ALL,
    [BS_OP_IGNORE] = BS_MAY_ALL,
    [BS_OP_LIST_TUBE_USED] = BS_MAY_ALL,
    [BS_OP_LIST_TUBES_WATCHED] = BS_MAY_ALL,
    [BS_OP_QUIT] = BS_MAY_ALL,
    /* The tool sends this when it connects. */
    [BS_OP_NAMESPACE] = BS_MAY_ALL,

    [BS_OP_PUT] = BS_MAY_PUT,

    [BS_OP_RESERVE] = BS_MAY_WORK,
    [BS_OP_RESERVE_WITH_TIMEOUT] = BS_MAY_WORK,
    [BS_OP_RESERVE_JOB] = BS_MAY_WORK,
    [BS_OP_DELETE] = BS_MAY_WORK,
    [BS_OP_DELETE_HERE_IF] = BS_MAY_WORK, /* the used tube is always in the namespace */
    [BS_OP_MOVE] = BS_MAY_WORK,
    [BS_OP_RELEASE] = BS_MAY_WORK,
    [BS_OP_BURY] = BS_MAY_WORK,
    [BS_OP_TOUCH] = BS_MAY_WORK,
    [BS_OP_KICK] = BS_MAY_WORK,
    [BS_OP_KICK_JOB] = BS_MAY_WORK,
    [BS_OP_PAUSE_TUBE] = BS_MAY_WORK,

    /* Workers read a job's attempts, and some find their tubes by listing them. */
    [BS_OP_STATS] = BS_MAY_WORK | BS_MAY_READ,
    [BS_OP_STATS_JOB] = BS_MAY_WORK | BS_MAY_READ,
    [BS_OP_STATS_TUBE] = BS_MAY_WORK | BS_MAY_READ,
    [BS_OP_LIST_TUBES] = BS_MAY_WORK | BS_MAY_READ,

    [BS_OP_PEEK] = BS_MAY_READ,
    [BS_OP_PEEK_READY] = BS_MAY_READ,
    [BS_OP_PEEK_DELAYED] = BS_MAY_READ,
    [BS_OP_PEEK_BURIED] = BS_MAY_READ,
};

bool bs_scope_allows(unsigned may, enum bs_op op)
{
    /* It keeps a tube after its client has left, as otherwise only a put can. */
    if (op == BS_OP_PAUSE_KEPT) {
        return (may & BS_MAY_PUT) != 0 && (may & BS_MAY_WORK) != 0;
    }
    return (allowed_by[op] & may) != 0;
}

/* Returns the text before the separator. Without a separator, `rest->ptr` becomes NULL. */
static struct cb_span take_until(struct cb_span *rest, char separator)
{
    const uint8_t *at = rest->len > 0 ? memchr(rest->ptr, separator, rest->len) : NULL;
    struct cb_span first = at != NULL ? cb_span(rest->ptr, (size_t)(at - rest->ptr)) : *rest;
    *rest = at != NULL ? cb_span(at + 1, rest->len - first.len - 1) : CB_SPAN_NULL;
    return first;
}

bool bs_scope_set_name(struct bs_scope *s, struct cb_span name)
{
    if (!cb_namespace_is_valid(name)) {
        return false;
    }
    memcpy(s->name, name.ptr, name.len);
    s->name[name.len] = '\0';
    return true;
}

bool bs_scope_set_may(struct bs_scope *s, struct cb_span text)
{
    s->may = 0;
    do {
        struct cb_span word = take_until(&text, '+');
        if (cb_span_eq(word, cb_span_str("put"))) {
            s->may |= BS_MAY_PUT;
        } else if (cb_span_eq(word, cb_span_str("work"))) {
            s->may |= BS_MAY_WORK;
        } else if (cb_span_eq(word, cb_span_str("read"))) {
            s->may |= BS_MAY_READ;
        } else {
            return false;
        }
    } while (text.ptr != NULL);
    return true;
}

const char *bs_scope_narrow(struct bs_scope *s, struct cb_span text)
{
    struct bs_scope own = {
        .may = BS_MAY_ALL, .clients_max = s->clients_max, .put_rate = s->put_rate};
    if (!bs_scope_set_name(&own, take_until(&text, '?')) ||
        (text.ptr != NULL && !(cb_span_eq(take_until(&text, '='), cb_span_str("may")) &&
                               bs_scope_set_may(&own, text)))) {
        return "the certificate's " BS_SCOPE_SCHEME " URI is invalid";
    }
    if (s->name[0] != '\0' && strcmp(s->name, own.name) != 0) {
        return "the certificate names another namespace than this listener";
    }
    if (s->may != 0) {
        own.may &= s->may;
    }
    *s = own;
    return own.may == 0 ? "the certificate and this listener have no permission in common" : NULL;
}
