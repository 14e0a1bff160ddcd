/* closing_library.c - a library without Engset that closes descriptors. */
#include "closing_library.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

int library_close(int fd)
{
    return close(fd);
}

int library_fclose(int fd)
{
    FILE *file = fdopen(fd, "r");
    return file ? fclose(file) : -1;
}

int library_close_in_child(int fd, bool shares_memory)
{
    int status = -1;
    const pid_t child = shares_memory ? vfork() : fork();
    if (child == 0)
        _exit(close(fd));
    return waitpid(child, &status, 0) == child ? status : -1;
}
