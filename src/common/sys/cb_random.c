#include "common/sys/cb_random.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/cb_assert.h"

uint64_t cb_random(void)
{
    uint64_t number = 0;
    while (number == 0) {
        if (getentropy(&number, sizeof(number)) != 0) {
            cb_die("cannot get a random number: %s; check that getrandom(2) is allowed",
                   strerror(errno));
        }
    }
    return number;
}
