/* For CB_PROFILE=write: a node and a simulated run end by _exit, which would drop their profile. */
#include <gcov.h>

_Noreturn void __real__exit(int status);

_Noreturn void __wrap__exit(int status)
{
    __gcov_dump();
    __real__exit(status);
}
