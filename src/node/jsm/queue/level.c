/* The feature level, and the rules that follow from it (jsm_rule.def). */
#include "node/jsm/queue/machine.h"

static_assert(JSM_RULE_END <= 64, "a machine keeps its rules in one word");

uint32_t jsm_rule_level(enum jsm_rule rule)
{
    static const uint8_t levels[JSM_RULE_END] = {
#define JSM_RULE(name, level, below) level,
#include "node/jsm/jsm_rule.def"
    };
    return levels[rule];
}

void jsm_set_level(struct jsm *m, uint64_t level, struct cb_span version)
{
    CB_ASSERT(level <= UINT32_MAX && version.len <= JSM_VERSION_MAX);
    m->level = (uint32_t)level;
    m->rules = m->inverted_rules;
    for (unsigned rule = 0; rule < JSM_RULE_END; rule++) {
        m->rules ^= (uint64_t)(level >= jsm_rule_level((enum jsm_rule)rule)) << rule;
    }
    memset(m->level_version, 0, sizeof(m->level_version));
    if (version.len > 0) {
        memcpy(m->level_version, version.ptr, version.len);
    }
}

void jsm_invert_rule(struct jsm *m, enum jsm_rule rule)
{
    m->inverted_rules ^= UINT64_C(1) << rule;
    m->rules ^= UINT64_C(1) << rule;
}

uint32_t jsm_level(const struct jsm *m)
{
    return m->level;
}

const char *jsm_level_version(const struct jsm *m)
{
    return m->level_version;
}
