/* platform/proc_self.c - reads the small files of /proc, without stdio and without the heap. */
#include "platform/proc_self.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

bool esi_proc_read_start(const char *path, char *text, size_t size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t length = read(fd, text, size - 1);
    close(fd);
    text[length > 0 ? length : 0] = '\0';
    return length > 0;
}

/* The file begins with three numbers of pages: the address space, its resident part, and the shared part of
 * that. */
struct esi_resident_memory esi_proc_self_memory(void)
{
    struct esi_resident_memory memory = {0};
    char line[128];
    if (!esi_proc_read_start(ESI_PROC_SELF("statm"), line, sizeof line))
        return memory;
    const int64_t page_bytes = sysconf(_SC_PAGESIZE);
    char *at = line;
    (void)strtoll(at, &at, 10); /* skips the address space */
    memory.all_bytes = strtoll(at, &at, 10) * page_bytes;
    memory.file_bytes = strtoll(at, &at, 10) * page_bytes;
    return memory;
}

bool esi_proc_is_traced(void)
{
    char status[512];
    if (!esi_proc_read_start(ESI_PROC_SELF("status"), status, sizeof status))
        return false;
    return !strstr(status, "\nTracerPid:\t0\n");
}
