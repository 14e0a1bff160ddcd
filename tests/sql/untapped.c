/* untapped.c - makes driver.c behave as with a static libpq, whose calls cannot be wrapped. */
#include <engset.h>

bool esi_wrap_import(const void *address, const char *name, void (*wrapper)(void), void (**original)(void))
{
    (void)address, (void)name, (void)wrapper, (void)original;
    return false;
}
