/* reader.c - a guarded library that es_cooperate() names. */
#include <engset.h>
#include <unistd.h>

ssize_t library_read(int fd, void *buffer, size_t bytes)
{
    const volatile ssize_t count = read(fd, buffer, bytes); /* no tail call */
    return count;
}
