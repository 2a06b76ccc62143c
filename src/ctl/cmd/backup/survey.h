/* A sink in front of another that identifies a source by its content, and measures its subsets.
 *
 * Owns:     one entry for each subset, until survey_fini. Ending it ends the next sink.
 * Threads:  one.
 * Errors:   those of the next sink. */
#ifndef CB_CTL_CMD_BACKUP_SURVEY_H
#define CB_CTL_CMD_BACKUP_SURVEY_H

#include "common/base/cb_list.h"
#include "common/base/cb_map.h"
#include "common/sys/cb_options.h"
#include "ctl/archive/archive.h"

/* No tube has this key. */
#define SURVEY_ALL_TUBES 1
/* The note of a load's record is a tag of this length: the key of a subset, a tube or a
 * namespace, or SURVEY_ALL_TUBES. */
#define SURVEY_TAG_LEN 8

/* The jobs of one tube that have the same origin. The subset without an origin has the tube's key,
 * and its pauses. */
struct survey_subset {
    struct cb_list link;
    uint64_t key, tube_key, namespace_key;
    uint64_t jobs, pauses, bytes;
    /* Its oldest job: the id, and a digest that is the same in other copies of the same queue. */
    uint64_t first_id, first_digest;
    bool has_last_job;
    uint64_t part; /* for the survey's user */
    char tube[CB_TUBE_NAME_MAX + 1], origin[CB_TUBE_NAME_MAX + 1];
};

struct survey {
    struct archive_sink sink;
    struct archive_sink *next;
    /* Clusters store it, so its definition must not change: see docs/internals/formats.md. */
    uint64_t digest;
    uint64_t cluster, jobs, pauses, first_id, last_id;
    struct cb_buf policies, schedules; /* their encodings */
    struct cb_list subsets;
    struct cb_map by_key;
};

struct archive_sink *survey_sink(struct survey *s, struct archive_sink *next);
void survey_fini(struct survey *s);

/* Returns the key of a subset. With an empty `origin`, that is also the key of the tube. */
uint64_t survey_key(struct cb_span tube, struct cb_span origin);
/* Returns whether a tag is the key of a subset that has an origin. */
bool survey_is_dead_letter_key(uint64_t tag);
/* Returns SURVEY_ALL_TUBES for an empty name. */
uint64_t survey_namespace_key(struct cb_span ns);
/* Returns NULL if the source has no such subset. */
struct survey_subset *survey_subset(const struct survey *s, uint64_t key);
bool survey_is_listed(const char *tube, const struct cb_option_list *tubes);
/* Returns whether the subset's tube is in `ns`, and that tube or its origin is in `tubes`. An empty
 * namespace or list restricts nothing. */
bool survey_is_selected(const struct survey_subset *t,
                        struct cb_span ns,
                        const struct cb_option_list *tubes);
/* Returns whether it is selected only because its origin is in `tubes`. */
bool survey_is_selected_by_origin(const struct survey_subset *t,
                                  struct cb_span ns,
                                  const struct cb_option_list *tubes);
/* Returns the selected subset that has the oldest job, or NULL. */
const struct survey_subset *
survey_oldest(const struct survey *s, struct cb_span ns, const struct cb_option_list *tubes);
/* Returns the id of the source's n-th record in a cluster. `label` is that of --again, or NULL. */
uint64_t survey_record_id(const struct survey *s, const char *label, uint64_t n);

#endif
