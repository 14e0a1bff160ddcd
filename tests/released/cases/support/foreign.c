/* foreign.c - a library that waits stubbornly, and one that calls back. */
#include "foreign.h"

#include <unistd.h>

void foreign_wait(atomic_bool *has_begun, const atomic_bool *is_released)
{
    *has_begun = 1;
    while (!*is_released)
        usleep(10000);
}

int foreign_call(int (*callback)(void))
{
    const volatile int result = callback(); /* no tail call */
    return result;
}
