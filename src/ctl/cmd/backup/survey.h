/* A sink in front of another that identifies a source by its content, and measures each tube.
 *
 * Owns:     one entry for each tube, until survey_fini. Ending it ends the next sink.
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
/* The note of a load's record is a tag of this length: the key of a tube or a namespace, or
 * SURVEY_ALL_TUBES. */
#define SURVEY_TAG_LEN 8

struct survey_tube {
    struct cb_list link;
    uint64_t key, namespace_key;
    uint64_t jobs, pauses, bytes;
    /* Its oldest job: the id, and a digest that is the same in other copies of the same queue. */
    uint64_t first_id, first_digest;
    uint64_t part; /* for the survey's user */
    char name[CB_TUBE_NAME_MAX + 1];
};

struct survey {
    struct archive_sink sink;
    struct archive_sink *next;
    /* Clusters store it, so its definition must not change: see docs/internals/formats.md. */
    uint64_t digest;
    uint64_t cluster, jobs, pauses, first_id, last_id;
    struct cb_buf policies, schedules; /* their encodings */
    struct cb_list tubes;
    struct cb_map by_key;
};

struct archive_sink *survey_sink(struct survey *s, struct archive_sink *next);
void survey_fini(struct survey *s);

uint64_t survey_key(struct cb_span tube);
/* Returns SURVEY_ALL_TUBES for an empty name. */
uint64_t survey_namespace_key(struct cb_span ns);
/* Returns NULL if the source has no such tube. */
struct survey_tube *survey_tube(const struct survey *s, uint64_t key);
/* An empty list selects every tube of `ns`, which may be empty too. */
bool survey_is_selected(const struct survey_tube *t,
                        struct cb_span ns,
                        const struct cb_option_list *tubes);
/* Returns the selected tube that has the oldest job, or NULL. */
const struct survey_tube *
survey_oldest_tube(const struct survey *s, struct cb_span ns, const struct cb_option_list *tubes);
/* Returns the id of the source's n-th record in a cluster. `label` is that of --again, or NULL. */
uint64_t survey_record_id(const struct survey *s, const char *label, uint64_t n);

#endif
