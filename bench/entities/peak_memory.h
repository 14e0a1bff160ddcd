/* peak_memory.h - the highest resident memory that this OS process has had. */
#ifndef BENCH_PEAK_MEMORY_H
#define BENCH_PEAK_MEMORY_H

#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static inline long peak_kib(void)
{
    char line[128];
    long kib = 0;
    FILE *file = fopen("/proc/self/status", "r");
    if (!file)
        es_exit("cannot read /proc/self/status");
    while (fgets(line, sizeof line, file))
        if (strncmp(line, "VmHWM:", strlen("VmHWM:")) == 0)
            kib = strtol(line + strlen("VmHWM:"), NULL, 10);
    fclose(file);
    return kib;
}

#endif
