/* module.c - a guarded module with a red zone among its variables, and a function that sends a descriptor. */
#include <engset.h>

char module_array[10] = {1};

void module_send(es_pid to, int fd);

void module_send(es_pid to, int fd)
{
    es_send(to, fd);
}
