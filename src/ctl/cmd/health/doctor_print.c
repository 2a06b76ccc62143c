#include "ctl/cmd/health/doctor_print.h"

#include <inttypes.h>
#include <jansson.h>
#include <time.h>

#include "ctl/cli/cli_table.h"
#include "ctl/cli/cli_wrap.h"
#include "ctl/cli/ctl_text.h"
#include "ctl/jobs/ctl_diagnosis.h"

#define TUBES_LISTED 20

static const char *const severities[] = {
    [DOCTOR_NOTE] = "note", [DOCTOR_WARNING] = "warning", [DOCTOR_ERROR] = "error"};

/* ---- text ---- */

static void print_shared(FILE *out, uint64_t memory_bytes, uint64_t limit_bytes, uint64_t expires_s)
{
    const time_t expires = (time_t)expires_s;
    struct tm day;
    if (limit_bytes > 0) {
        fprintf(out, ", memory %" PRIu64 " of %" PRIu64 " MiB", memory_bytes / CB_MIB,
                limit_bytes / CB_MIB);
    }
    if (expires > 0 && gmtime_r(&expires, &day) != NULL) {
        fprintf(out, ", certificate until %d-%02d-%02d", day.tm_year + 1900, day.tm_mon + 1,
                day.tm_mday);
    }
    fputc('\n', out);
}

static void print_member(FILE *out, const struct ctl_member *m, const struct doctor_member *d)
{
    fprintf(out, "node %s: ", doctor_name_of(m));
    if (!m->alive) {
        fprintf(out, "%s\n",
                m->tls_error[0] != '\0' ? m->tls_error
                : m->is_loading         ? "loading"
                                        : "unreachable");
        return;
    }
    fprintf(out, "%s, version %s", m->role, m->version);
    if (m->free_known) {
        fprintf(out, ", disk %" PRIu64 " MiB free", m->free / CB_MIB);
    }
    if (d->log_writes > 0) {
        fprintf(out, ", fsync %.2f ms", (double)d->log_write_recent_us / 1000);
    }
    print_shared(out, d->memory_bytes, d->memory_limit_bytes, d->certificate_expires_s);
}

static void print_proxy(FILE *out, const struct wire_proxy *p)
{
    char label[DOCTOR_LABEL_MAX];
    fprintf(out, "proxy %s: %s", doctor_label_of(p, label),
            p->is_attached ? "attached" : "not attached");
    if (p->version[0] != '\0') {
        fprintf(out, ", version %s, clients %u of %u", p->version, p->clients, p->clients_limit);
    } else if (p->is_attached) {
        fputs(", no details reported", out);
    }
    print_shared(out, p->memory_bytes, p->memory_limit_bytes, p->certificate_expires_s);
}

/* Lists the tubes in trouble, and returns their number. Only lasting harm is also a finding. */
static size_t print_tubes(FILE *out, const struct ctl_tubes *tubes)
{
    size_t n = 0;
    for (size_t i = 0; i < tubes->n; i++) {
        if (diagnose(&tubes->rows[i]).concern == CONCERN_TROUBLE && n++ < TUBES_LISTED) {
            struct cb_buf label = CB_BUF_NULL;
            ctl_diagnosis_label(&label, &tubes->rows[i]);
            fprintf(out, "tube %.*s: %.*s\n", CTL_TEXT(tubes->rows[i].name),
                    CTL_TEXT(cb_buf_span(&label)));
            cb_buf_fini(&label);
        }
    }
    return n;
}

void doctor_print_text(const struct doctor_facts *f, const struct doctor_report *r, FILE *out)
{
    for (unsigned i = 0; i < f->status.n; i++) {
        print_member(out, &f->status.members[i], &f->members[i]);
    }
    for (uint32_t i = 0; i < f->n_proxies; i++) {
        print_proxy(out, &f->proxies[i]);
    }
    if (f->n_proxies == 0 && ctl_status_leader(&f->status) == NULL) {
        fputs("the proxies cannot be listed, because no leader was reached\n", out);
    } else if (f->n_proxies == 0) {
        fputs("no proxy was found; clients cannot connect until a coolbeans-proxy runs\n", out);
    }
    size_t n_tubes = print_tubes(out, &f->tubes);
    for (size_t i = 0; i < r->n; i++) {
        const struct doctor_finding *x = &r->findings[i];
        struct cb_buf fix = CB_BUF_NULL;
        /* Only a tube's advice is sure to end with its command. */
        cli_wrap_advice(&fix, "  fix: ", cb_buf_span(&x->fix),
                        x->check->fix == NULL ? cli_table_terminal_width(out) : 0);
        fprintf(out, "\n%s: %s: %s\n  why: %s\n%.*s", severities[x->severity], x->subject, x->seen,
                x->check->why, CTL_TEXT(cb_buf_span(&fix)));
        cb_buf_fini(&fix);
        fprintf(out, "  see: %s\n", x->check->see);
    }
    if (n_tubes > 0) {
        fprintf(out, "\nTubes in trouble: %zu; see:\n  coolbeans tubes --sort trouble%s\n", n_tubes,
                ctl_text_target_flags());
    } else if (r->n == 0) {
        fputs("\nNo problems were found.\n", out);
    }
}

/* ---- JSON ---- */

static void set(json_t *object, const char *key, json_t *value)
{
    CB_ASSERT(json_object_set_new(object, key, value) == 0);
}

static void set_text(json_t *object, const char *key, const char *text)
{
    set(object, key, text[0] != '\0' ? json_string(text) : json_null());
}

static void set_known(json_t *object, const char *key, uint64_t value)
{
    set(object, key, value > 0 ? json_integer((json_int_t)value) : json_null());
}

/* A new object at the end of a list. */
static json_t *add(json_t *root, const char *list)
{
    json_t *o = json_object();
    CB_ASSERT(json_array_append_new(json_object_get(root, list), o) == 0);
    return o;
}

static void set_member(json_t *o, const struct ctl_member *m, const struct doctor_member *d)
{
    set_text(o, "name", m->name);
    set_text(o, "address", m->grpc);
    set(o, "alive", json_boolean(m->alive));
    set_text(o, "version", m->version);
    set(o, "free_bytes", m->free_known ? json_integer((json_int_t)m->free) : json_null());
    set_known(o, "fsync_mean_us", d->log_write_mean_us);
    set_known(o, "fsync_recent_us", d->log_write_recent_us);
    set_known(o, "descriptors", d->descriptors);
    set_known(o, "descriptors_limit", d->descriptors_limit);
    set_known(o, "memory_bytes", d->memory_bytes);
    set_known(o, "memory_limit_bytes", d->memory_limit_bytes);
    set_known(o, "certificate_expires_s", d->certificate_expires_s);
}

static void set_proxy(json_t *o, const struct wire_proxy *p)
{
    set_text(o, "name", p->name);
    set_text(o, "host", p->host);
    set_text(o, "address", p->address);
    set(o, "attached", json_boolean(p->is_attached));
    set_text(o, "version", p->version);
    set(o, "clients", p->clients_limit > 0 ? json_integer(p->clients) : json_null());
    set_known(o, "clients_limit", p->clients_limit);
    set_known(o, "memory_bytes", p->memory_bytes);
    set_known(o, "memory_limit_bytes", p->memory_limit_bytes);
    set_known(o, "certificate_expires_s", p->certificate_expires_s);
}

static void set_finding(json_t *o, const struct doctor_finding *x)
{
    struct cb_span fix = cb_buf_span(&x->fix);
    set_text(o, "check", x->check->name);
    set_text(o, "severity", severities[x->severity]);
    set_text(o, "subject", x->subject);
    set_text(o, "seen", x->seen);
    set_text(o, "why", x->check->why);
    set(o, "fix", json_stringn((const char *)fix.ptr, fix.len));
    set_text(o, "see", x->check->see);
}

void doctor_print_json(const struct doctor_facts *f, const struct doctor_report *r, FILE *out)
{
    json_t *root = json_pack("{s[] s[] s[]}", "findings", "members", "proxies");
    for (size_t i = 0; i < r->n; i++) {
        set_finding(add(root, "findings"), &r->findings[i]);
    }
    for (unsigned i = 0; i < f->status.n; i++) {
        set_member(add(root, "members"), &f->status.members[i], &f->members[i]);
    }
    for (uint32_t i = 0; i < f->n_proxies; i++) {
        set_proxy(add(root, "proxies"), &f->proxies[i]);
    }
    (void)json_dumpf(root, out, JSON_INDENT(2)); /* a reader that has gone wants no more */
    fputc('\n', out);
    json_decref(root);
}
