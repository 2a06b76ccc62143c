#include "common/base/cb_account.h"

#include "common/base/cb_assert.h"
#include "common/base/cb_math.h"
#include "common/base/cb_mem.h"

uint64_t cb_account_cost(size_t size)
{
    enum { HEADER = 8, ALIGNMENT = 16, SMALLEST = 32 };
    return size == 0 ? 0
                     : cb_max((size + HEADER + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT, SMALLEST);
}

void cb_account_charge(struct cb_account *a, size_t old_size, size_t size)
{
    if (a != NULL) {
        CB_ASSERT(a->bytes >= cb_account_cost(old_size));
        a->bytes += cb_account_cost(size) - cb_account_cost(old_size);
    }
}

void *cb_account_malloc(struct cb_account *a, size_t size)
{
    cb_account_charge(a, 0, size);
    return cb_malloc(size);
}

void *cb_account_calloc(struct cb_account *a, size_t size)
{
    cb_account_charge(a, 0, size);
    return cb_calloc(1, size);
}

void *cb_account_realloc(struct cb_account *a, void *p, size_t old_size, size_t size)
{
    cb_account_charge(a, old_size, size);
    return cb_realloc(p, size);
}

void cb_account_free(struct cb_account *a, void *p, size_t size)
{
    if (p != NULL) {
        cb_account_charge(a, size, 0);
        cb_free(p);
    }
}
