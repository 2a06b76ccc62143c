/* Random numbers of the kernel, for identities and secrets. What must repeat uses cb_rng.h.
 *
 * Threads:  any.
 * Errors:   a system that has none ends the process. */
#ifndef CB_COMMON_SYS_CB_RANDOM_H
#define CB_COMMON_SYS_CB_RANDOM_H

#include <stdint.h>

/* Never 0, which stands for "none" where these are kept. */
uint64_t cb_random(void);

#endif
