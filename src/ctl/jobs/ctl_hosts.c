#include "ctl/jobs/ctl_hosts.h"

#include "common/base/cb_peer.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_json.h"

/* Returns NULL if the host is new and the list is full. */
static struct ctl_host *find_or_add(struct ctl_hosts *h, struct cb_span name)
{
    struct ctl_host wanted = {0};
    if (name.len > 0) {
        (void)snprintf(wanted.name, sizeof(wanted.name), "%.*s", CTL_TEXT(name));
    }
    for (uint32_t i = 0; i < h->n; i++) {
        if (strcmp(h->rows[i].name, wanted.name) == 0) {
            return &h->rows[i];
        }
    }
    if (h->n == WIRE_HOST_ROWS_MAX) {
        h->is_incomplete = true;
        return NULL;
    }
    h->rows[h->n] = wanted;
    return &h->rows[h->n++];
}

void ctl_hosts_add_page(struct ctl_hosts *h, const struct wire_worker_page *page)
{
    if (h->window_s == 0) {
        h->window_s = page->host_window_s;
        h->is_incomplete = page->hosts_incomplete;
    }
    for (uint32_t i = 0; i < page->n_hosts; i++) {
        const struct wire_host_row *from = &page->hosts[i];
        struct ctl_host *to = find_or_add(h, from->name);
        if (to != NULL) {
            to->runs = from->runs;
            to->failures = from->failures;
            to->minute_runs = from->minute_runs;
            to->minute_failures = from->minute_failures;
        }
    }
    for (uint32_t i = 0; h->window_s != 0 && i < page->n_workers; i++) {
        const struct wire_worker_row *w = &page->workers[i];
        struct ctl_host *host = find_or_add(h, cb_peer_host_or_ip(w->address, w->host));
        if (host != NULL) {
            host->workers++;
        }
    }
}

static json_t *host_json(const struct ctl_host *host)
{
    json_t *row = json_object();
    ctl_json_set(row, "host",
                 host->name[0] != '\0' ? ctl_json_any_text(cb_span_str(host->name)) : json_null());
    ctl_json_set_number(row, "workers", host->workers);
    ctl_json_set_number(row, "runs", host->runs);
    ctl_json_set_number(row, "failures", host->failures);
    ctl_json_set_number(row, "minute_runs", host->minute_runs);
    ctl_json_set_number(row, "minute_failures", host->minute_failures);
    return row;
}

void ctl_hosts_set_json(json_t *object, const struct ctl_hosts *h)
{
    bool is_known = h->window_s != 0;
    json_t *rows = is_known ? json_array() : json_null();
    for (uint32_t i = 0; is_known && i < h->n; i++) {
        json_array_append_new(rows, host_json(&h->rows[i]));
    }
    ctl_json_set(object, "hosts", rows);
    ctl_json_set_number(object, "hosts_window_ms", h->window_s * UINT64_C(1000));
    ctl_json_set(object, "hosts_incomplete", json_boolean(h->is_incomplete));
}
