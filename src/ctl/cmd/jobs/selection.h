/* The options by which commands select jobs, and what they print while they work on a selection.
 *
 * Owns:     nothing; a filter borrows from the arguments.
 * Threads:  one.
 * Errors:   false with one line in `error`. */
#ifndef CB_CTL_CMD_JOBS_SELECTION_H
#define CB_CTL_CMD_JOBS_SELECTION_H

#include "ctl/jobs/ctl_queue.h"

struct selection_options {
    const char *group, *grep;
    struct cb_option_list where;
};

/* The rows for a `struct type` that has these options as its member `selection`. */
/* clang-format off */
#define SELECTION_FLAGS(type) \
    {CLI_OPTION(type, selection.group, "group", STRING, "VALUE"), \
     .help = "only jobs of this group"}, \
    {CLI_OPTION(type, selection.where, "where", LIST, "PATH=VALUE"), \
     .help = "only jobs whose JSON body has exactly this value; can be repeated"}, \
    {CLI_OPTION(type, selection.grep, "grep", STRING, "TEXT"), \
     .help = "only jobs with TEXT anywhere in their body"}
/* clang-format on */

static inline bool selection_is_given(const struct selection_options *o)
{
    return o->group != NULL || o->grep != NULL || o->where.len > 0;
}

CB_MUST_USE bool
selection_parse(const struct selection_options *o, struct ctl_filter *out, struct cb_buf *error);
/* Prints a note if the filter has a group, and jobs of the tube have none. A flood of jobs usually
 * comes before the policy. */
CB_MUST_USE bool
selection_note_ungrouped(struct ctl_queue *q, const char *tube, const struct ctl_filter *filter);

/* Prints a note if a search may have missed jobs, because their error texts are lost. */
void selection_note_unsearched(const struct ctl_queue *q);

/* Prints the progress once a second. `*shown_ns` is 0 at the first call. */
void selection_show_progress(uint64_t *shown_ns, uint64_t done, uint64_t total);
/* Erases the progress from a terminal. */
void selection_end_progress(void);

#endif
