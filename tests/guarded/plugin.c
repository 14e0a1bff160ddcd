/* plugin.c - a module without checks, which shares blocks with libc and with the program. */
#include <stdlib.h>
#include <string.h>

__attribute__((constructor)) static void plugin_start(void)
{
    char *volatile copy = strdup("text");
    free(copy);
}

void *plugin_allocate(void);
void *plugin_allocate(void)
{
    return malloc(1);
}
