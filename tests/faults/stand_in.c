/* stand_in.c - a shared library without locks of its own. The tests give it the soname of an audited library,
 * or another one. */
#include <string.h>

static volatile size_t sink;

int stand_in_read(const int *address)
{
    return *address;
}

void stand_in_measure(const char *text)
{
    sink = strlen(text);
}

void stand_in_call(void (*callback)(void))
{
    callback();
    sink = 0;
}
