/* A sink in front of another: picks tubes, counts what passes, and shows progress on a terminal.
 *
 * Owns:     nothing; ending it ends the next one.
 * Threads:  one.
 * Errors:   those of the next sink. */
#ifndef CB_CTL_CMD_BACKUP_TALLY_H
#define CB_CTL_CMD_BACKUP_TALLY_H

#include <stdio.h>

#include "common/sys/cb_options.h"
#include "ctl/archive/archive.h"

struct tally {
    struct archive_sink sink;
    struct archive_sink *next;
    const struct cb_option_list *tubes;
    bool is_found[CB_OPTION_LIST_MAX]; /* that one of `tubes` has a job or a schedule */
    struct archive_head head;          /* without its pauses */
    uint64_t jobs, in_state[CB_STATE_BURIED + 1], bytes, largest, largest_id, pauses, policies;
    uint64_t schedules;
    bool has_paused_pattern; /* whose pause has not ended yet */
    struct cb_buf *caps;     /* receives the list of the namespaces' caps, unless it is NULL */
    uint64_t shown_ns;       /* when progress was; 0: there is no terminal */
};

/* No `tubes`: all of them. A dead letter's origin also picks it. `next` may be NULL. */
struct archive_sink *
tally_sink(struct tally *t, const struct cb_option_list *tubes, struct archive_sink *next);
/* One line: "LEAD 7 jobs (5 ready, ...), 0.1 MiB of bodies". */
void tally_print(const struct tally *t, const char *lead, FILE *out);
/* One line, "LEAD 2 tube policies", unless n is 0. */
void tally_print_policies(uint64_t n, const char *lead, FILE *out);
void tally_print_schedules(uint64_t n, const char *lead, FILE *out);
/* Says so if a restore has brought back the pause of a pattern. */
void tally_note_paused_patterns(const struct tally *t);

#endif
