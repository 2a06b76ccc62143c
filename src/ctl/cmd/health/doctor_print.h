/* What was looked at and what was found, for people and for scripts.
 *
 * Owns:     nothing.
 * Threads:  one.
 * Errors:   none. Texts of other processes are printable: common/wire has checked them. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_PRINT_H
#define CB_CTL_CMD_HEALTH_DOCTOR_PRINT_H

#include <stdio.h>

#include "ctl/cmd/health/doctor_judge.h"

void doctor_print_text(const struct doctor_facts *f, const struct doctor_report *r, FILE *out);
void doctor_print_json(const struct doctor_facts *f, const struct doctor_report *r, FILE *out);

#endif
