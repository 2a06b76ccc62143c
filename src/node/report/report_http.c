/* What an operator's tools read over HTTP: /livez for a supervisor, /readyz and /healthz for a load
 * balancer, /status for people and scripts, /metrics for Prometheus. */
#include "node/report/report.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "common/base/cb_mem.h"
#include "common/metrics/metrics.h"

#define LOADING "loading the database"

static json_t *text(struct cb_span s)
{
    return json_stringn((const char *)s.ptr, s.len);
}

static void set(json_t *object, const char *key, json_t *value)
{
    CB_ASSERT(json_object_set_new(object, key, value) == 0);
}

static json_t *number(uint64_t v)
{
    return json_integer((json_int_t)v);
}

static json_t *counters_of(const struct wire_status *s)
{
    json_t *counters = json_object();
    for (uint32_t i = 0; i < s->n_counters; i++) {
        const struct wire_status_counter *c = &s->counters[i];
        CB_ASSERT(json_object_setn_new(counters, (const char *)c->name.ptr, c->name.len,
                                       number(c->value)) == 0);
    }
    return counters;
}

/* Their troubles are known where the leader is. */
static json_t *members_of(const struct wire_status *s)
{
    json_t *members = json_array();
    for (uint32_t i = 0; i < s->n_members; i++) {
        const struct wire_member *m = &s->members[i];
        json_t *o = json_object();
        set(o, "name", text(m->name));
        set(o, "id", number(m->id));
        set(o, "votes", text(m->role));
        set(o, "trouble", m->trouble.len > 0 ? text(m->trouble) : json_null());
        CB_ASSERT(json_array_append_new(members, o) == 0);
    }
    return members;
}

static void answer_status(struct report *r, struct http_reply *reply)
{
    struct wire_status s = {.name = cb_span_str(""),
                            .version = cb_span_str(""),
                            .role = cb_span_str("starting"),
                            .trouble = cb_span_str(LOADING)};
    if (r->core != NULL) {
        report_status(r, &s);
    }
    json_t *root = json_object();
    set(root, "name", text(s.name));
    set(root, "id", number(s.id));
    set(root, "role", text(s.role));
    set(root, "serving", json_boolean(s.serving));
    set(root, "term", number(s.term));
    set(root, "leader", number(s.leader));
    set(root, "commit", number(s.commit));
    set(root, "applied", number(s.applied));
    set(root, "durable", number(s.durable));
    set(root, "free", s.free_known ? number(s.free) : json_null());
    set(root, "reserve", number(s.reserve));
    set(root, "puts_refused", json_boolean(s.puts_refused));
    set(root, "waits", s.waits.len > 0 ? text(s.waits) : json_null());
    set(root, "problem", s.problem.len > 0 ? text(s.problem) : json_null());
    set(root, "trouble", s.trouble.len > 0 ? text(s.trouble) : json_null());
    set(root, "version", text(s.version));
    char cluster[17];
    (void)snprintf(cluster, sizeof(cluster), "%016" PRIx64, s.cluster);
    set(root, "cluster", s.cluster != 0 ? json_string(cluster) : json_null());
    set(root, "survives", s.is_judged ? number(s.survives) : json_null());
    set(root, "members", members_of(&s));
    set(root, "counters", counters_of(&s));
    char *json = json_dumps(root, JSON_INDENT(2));
    CB_ASSERT(json != NULL);
    reply->status = r->core != NULL ? 200 : 503;
    reply->content_type = "application/json";
    cb_buf_append_str(&reply->body, json);
    cb_buf_append_str(&reply->body, "\n");
    free(json); /* jansson's own allocator is malloc */
    json_decref(root);
    wire_status_fini(&s);
}

void report_http(void *data, const char *path, struct http_reply *reply)
{
    struct report *r = data;
    if (strcmp(path, "/livez") == 0) {
        http_reply_probe(reply, NULL); /* a restart brings no quorum back */
    } else if (strcmp(path, "/status") == 0) {
        answer_status(r, reply);
    } else if (r->core == NULL) {
        http_reply_probe(reply, LOADING);
    } else if (strcmp(path, "/readyz") == 0 || strcmp(path, "/healthz") == 0) {
        http_reply_probe(reply, report_trouble(r));
    } else if (strcmp(path, "/metrics") == 0) {
        reply->status = 200;
        reply->content_type = METRICS_CONTENT_TYPE;
        report_metrics(r, &reply->body);
    } else {
        cb_buf_append_str(&reply->body,
                          "the paths are /livez, /readyz, /healthz, /status and /metrics\n");
    }
}
