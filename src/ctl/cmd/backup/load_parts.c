#include "ctl/cmd/backup/load_parts.h"

#include "common/base/cb_bytes.h"
#include "common/base/cb_math.h"
#include "common/base/cb_namespace.h"
#include "ctl/cli/ctl_text.h"

static bool is_selected(const struct load_parts *l, const struct survey_subset *s)
{
    return survey_is_selected(s, l->r->ns, &l->r->tubes);
}

/* Returns the tag of a part that the selection still needs, or 0. Entire tubes come first, so that
 * a selected dead-letter tube is not divided. */
static uint64_t next_tag(const struct load_parts *l, const struct load_part *last)
{
    const struct cb_option_list *tubes = &l->r->tubes;
    if (tubes->len == 0) {
        uint64_t rest = survey_namespace_key(l->r->ns);
        return last->tag != SURVEY_ALL_TUBES && last->tag != rest ? rest : 0;
    }
    uint64_t dead_letters = 0;
    CB_LIST_FOREACH(it, &l->survey.subsets)
    {
        const struct survey_subset *s = CB_CONTAINER(it, const struct survey_subset, link);
        if (s->part != 0 || !is_selected(l, s)) {
            continue;
        }
        if (survey_is_listed(s->tube, tubes)) {
            return s->tube_key;
        }
        dead_letters = dead_letters != 0 ? dead_letters : s->key;
    }
    return dead_letters;
}

uint64_t load_parts_first_tag(const struct load_parts *l)
{
    uint64_t tag = next_tag(l, &(struct load_part){0});
    CB_ASSERT(tag != 0);
    return tag;
}

/* Returns the part after `last`, and assigns its subsets to it. */
static struct load_part
add_part(const struct load_parts *l, const struct load_part *last, uint64_t tag)
{
    struct load_part p = {.number = last->number + 1,
                          .tag = tag,
                          .before = last->before + last->pauses + last->jobs,
                          .next_record =
                              last->next_record + (survey_is_dead_letter_key(tag) ? 2 : 1)};
    CB_LIST_FOREACH(it, &l->survey.subsets)
    {
        struct survey_subset *s = CB_CONTAINER(it, struct survey_subset, link);
        if (s->part == 0 && (tag == SURVEY_ALL_TUBES || tag == s->namespace_key ||
                             tag == s->tube_key || tag == s->key)) {
            s->part = p.number;
            p.pauses += s->pauses;
            p.jobs += s->jobs;
            p.selected_jobs += is_selected(l, s) ? s->jobs : 0;
            p.selected_bytes += is_selected(l, s) ? s->bytes : 0;
        }
    }
    return p;
}

static void forget_parts(const struct load_parts *l)
{
    CB_LIST_FOREACH(it, &l->survey.subsets)
    {
        CB_CONTAINER(it, struct survey_subset, link)->part = 0;
    }
}

static bool is_loaded(const struct load_parts *l, const struct load_part *p)
{
    return l->record.position >= p->before + p->pauses + p->jobs;
}

/* Returns a subset of the part that this run does not select, or NULL. */
static const struct survey_subset *find_unselected(const struct load_parts *l,
                                                   const struct load_part *p)
{
    CB_LIST_FOREACH(it, &l->survey.subsets)
    {
        const struct survey_subset *s = CB_CONTAINER(it, const struct survey_subset, link);
        if (s->part == p->number && !is_selected(l, s)) {
            return s;
        }
    }
    return NULL;
}

/* Appends the options that select the part with that tag, to which `s` belongs. */
static void
describe_part(struct cb_span ns, uint64_t tag, const struct survey_subset *s, struct cb_buf *out)
{
    struct cb_span tube = cb_span_str(s->tube);
    const char *name = survey_is_dead_letter_key(tag) ? s->origin : s->tube;
    struct cb_span inside = cb_namespace_strip(ns, cb_span_str(name));
    if (tag == SURVEY_ALL_TUBES) {
        cb_buf_printf(out, "without --tube%s", ns.len > 0 ? " and --namespace" : "");
    } else if (tag == s->namespace_key) {
        cb_buf_printf(out, "with --namespace %.*s and without --tube",
                      CTL_TEXT(cb_namespace_of(tube)));
    } else if (inside.len > 0 && cb_namespace_contains(ns, tube)) {
        cb_buf_printf(out, "with --tube %.*s", CTL_TEXT(inside));
    } else {
        cb_buf_printf(out, "with --tube %s and without --namespace", name);
    }
}

/* An unfinished part blocks all later ones, but only a run that selects it may finish it. */
static bool check_part(const struct load_parts *l, const struct load_part *p)
{
    const struct survey_subset *s = is_loaded(l, p) ? NULL : find_unselected(l, p);
    if (s == NULL) {
        return true;
    }
    cb_buf_printf(l->r->error,
                  "another load from %s is running or was interrupted. Finish it first by running "
                  "this command ",
                  l->r->operand);
    describe_part(l->r->ns, p->tag, s, l->r->error);
    return CB_FAIL(l->r->error, ", or start a separate load with --again LABEL, which can "
                                "duplicate the jobs that are loaded already");
}

/* Replaces `*p` with the following part, which has that record. Returns whether this run may pass
 * or finish it. */
static bool advance(struct load_parts *l, struct load_part *p, const struct ctl_source *record)
{
    uint64_t tag = cb_load_le(record->note, SURVEY_TAG_LEN);
    if (survey_is_dead_letter_key(tag)) {
        struct ctl_source unused;
        bool is_passed_over;
        if (!l->find(l, p->next_record + 1, &is_passed_over, &unused)) {
            return false;
        }
        if (is_passed_over) {
            *p = add_part(l, p, 0); /* no subset has this tag */
            return true;
        }
        /* The digest does not cover origins, which `backup --no-policies` leaves out. */
        if (survey_subset(&l->survey, tag) == NULL) {
            return CB_FAIL(l->r->error,
                           "the cluster has loaded dead letters from another backup of the same "
                           "jobs, and %s lacks their origin; use that backup, or load the "
                           "selected tubes regardless with --again LABEL",
                           l->r->operand);
        }
    }
    *p = add_part(l, p, tag);
    return check_part(l, p);
}

bool load_parts_read(struct load_parts *l, uint64_t *bytes)
{
    struct load_part p = {0};
    struct ctl_source record;
    bool found;
    while (next_tag(l, &p) != 0) {
        if (!l->find(l, p.next_record, &found, &record)) {
            return false;
        }
        if (!found && l->record.position > p.before + p.pauses + p.jobs) {
            return CB_FAIL(l->r->error,
                           "the cluster no longer knows which tubes of %s it has loaded; use "
                           "--again LABEL to load the selected tubes regardless",
                           l->r->operand);
        }
        if (!found) {
            break;
        }
        if (p.number == 0) {
            l->is_known = true;
            l->record = record;
        }
        if (!advance(l, &p, &record)) {
            return false;
        }
        uint64_t jobs = cb_min(cb_excess(l->record.position, p.before + p.pauses), p.selected_jobs);
        l->r->already_loaded += jobs;
        *bytes -= jobs > 0 ? p.selected_bytes : 0;
    }
    l->is_resumed = next_tag(l, &p) == 0;
    forget_parts(l);
    return true;
}

bool load_parts_send(struct load_parts *l)
{
    struct load_part p = {0};
    struct ctl_source record;
    bool found;
    for (uint64_t tag; (tag = next_tag(l, &p)) != 0;) {
        if (!l->claim(l, p.next_record, tag, &record) || !l->find(l, 0, &found, &l->record) ||
            !advance(l, &p, &record) || (!is_loaded(l, &p) && !l->send(l, &p))) {
            return false;
        }
    }
    return true;
}
