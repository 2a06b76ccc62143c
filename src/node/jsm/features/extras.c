#include "node/jsm/features/extras.h"

const struct jsm_extras jsm_no_extras = {0};

static struct jsm_extras *allocate(struct jsm_job *j, size_t key_len)
{
    CB_ASSERT(j->extras == NULL && key_len <= UINT8_MAX);
    struct jsm_extras *x = cb_account_malloc(&j->tube->machine->memory.jobs, sizeof(*x) + key_len);
    *x = (struct jsm_extras){.job = j, .key_len = (uint8_t)key_len};
    j->extras = x;
    return x;
}

void jsm_extras_create(struct jsm_job *j, const struct cb_extras *values)
{
    struct jsm_extras *x = allocate(j, values->unique_key.len);
#define CB_EXTRA(name, ...) x->name = values->name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    if (x->key_len > 0) {
        memcpy(x->key, values->unique_key.ptr, x->key_len);
    }
}

void jsm_extras_destroy(struct jsm_job *j)
{
    struct jsm_extras *x = j->extras;
    cb_account_free(&j->tube->machine->memory.jobs, x, sizeof(*x) + x->key_len);
    j->extras = NULL;
}

struct jsm_extras *jsm_extras_edit(struct jsm_job *j)
{
    return j->extras != NULL ? j->extras : allocate(j, 0);
}

struct cb_extras jsm_extras_values(const struct jsm_job *j)
{
    const struct jsm_extras *x = jsm_extras_of(j);
    struct cb_extras values = {.unique_key = jsm_extras_key(x)};
#define CB_EXTRA(name, ...) values.name = x->name;
#define CB_EXTRA_APART(...)
#include "common/base/cb_extra.def"
    return values;
}
