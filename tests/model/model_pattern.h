/* The reference model's pauses of patterns.
 *
 * Owns:     nothing.
 * Threads:  one. */
#ifndef CB_MODEL_MODEL_PATTERN_H
#define CB_MODEL_MODEL_PATTERN_H

#include "model/model.h"

/* Returns the matching pause that ends last, or NULL. Of equal ones, it is the most specific. */
const struct model_pattern_pause *model_pattern_pause_of(const struct model *m,
                                                         const struct model_tube *t);
bool model_pattern_refuses_pause(const struct model *m, const struct cb_command *q);
/* Applies PATTERN_PAUSE, or a LOAD_PATTERN_PAUSE that was accepted. */
struct cb_reply model_pattern_pause(struct model *m, const struct cb_command *q);
void model_pattern_resume(struct model *m, struct model_pattern_pause *p);

#endif
