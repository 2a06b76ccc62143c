/* From the facts of a cluster to what is wrong with it.
 *
 * Owns:     a report owns its findings.
 * Does not: ask anybody, read a clock or print. What is not known is no finding.
 * Threads:  any.
 * Errors:   none. */
#ifndef CB_CTL_CMD_HEALTH_DOCTOR_JUDGE_H
#define CB_CTL_CMD_HEALTH_DOCTOR_JUDGE_H

#include "ctl/cmd/health/doctor_facts.h"

enum doctor_severity {
    DOCTOR_NOTE,    /* it may be meant so */
    DOCTOR_WARNING, /* it will do harm if it stays */
    DOCTOR_ERROR,   /* it does harm now, or with the next failure */
};

struct doctor_check {
    const char *name; /* scripts rely on it */
    enum doctor_severity severity;
    const char *see; /* a page and section of the manual */
    const char *why;
    const char *fix; /* with the actions of cb_advice.def; NULL: it is computed */
};

struct doctor_finding {
    const struct doctor_check *check;
    enum doctor_severity severity;
    char subject[DOCTOR_LABEL_MAX]; /* "cluster", a member, a proxy, a tube or an identity */
    char seen[CB_WAITS_TEXT_MAX + 3 * CB_ADDRESS_MAX];
    struct cb_buf fix;
};

struct doctor_report {
    struct doctor_finding *findings; /* the gravest first */
    size_t n;
};

void doctor_judge(const struct doctor_facts *f, struct doctor_report *out);
void doctor_report_fini(struct doctor_report *r);

#endif
