/* plain.c - uses errno and h_errno on both sides of a wait, without engset.h. */
#include "plain.h"

#include <errno.h>
#include <netdb.h>
#include <unistd.h>

bool plain_errno_is_right(void (*wait)(void))
{
    errno = 0;
    wait();
    errno = 0;
    close(-1);
    return errno == EBADF;
}

bool plain_errno_pointer_is_right(void (*wait)(void))
{
    int *volatile error = &errno;
    wait();
    *error = 0;
    close(-1);
    return *error == EBADF;
}

static __attribute__((noinline)) void lookup_fail(void)
{
    h_errno = NO_DATA;
}

bool plain_h_errno_pointer_is_right(void (*wait)(void))
{
    int *volatile error = &h_errno;
    wait();
    *error = 0;
    lookup_fail();
    return *error == NO_DATA;
}
