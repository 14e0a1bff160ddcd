/* library.c - calls back, reads and compares pointers. One copy is linked, and one is loaded. */
#include "library.h"

#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void library_call(void (*callback)(void))
{
    callback();
    __asm__ volatile("" ::: "memory"); /* no tail call */
}

void library_call_locked(void (*callback)(void))
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    callback();
    pthread_mutex_unlock(&mutex);
}

int library_read(int fd)
{
    uint64_t word;
    const ssize_t count = read(fd, &word, sizeof word);
    return count < 0 ? errno : 0;
}

const char *library_name_of(const void *function)
{
    if (function == (const void *)fread)
        return "fread";
    if (function == (const void *)fwrite)
        return "fwrite";
    if (function == (const void *)free)
        return "free";
    return "unknown";
}
