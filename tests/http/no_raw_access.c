/* no_raw_access.c - for tests that link the whole runtime, which would count as a use of es_connection_fd(). */
#include <stdbool.h>

bool has_raw_access(void) __asm__("__wrap_esi_raw_access_is_possible");

bool has_raw_access(void)
{
    return false;
}
