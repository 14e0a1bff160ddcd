/* sleepers.c - finds out from /proc whether all other threads of this OS process sleep. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "program.h"

enum { THREADS_MAX = 64 };

/* It stays open, since open(2) costs more than the read. */
struct file {
    long tid;
    int fd;
};

/* The text is valid until the next call. It is empty if the thread has ended. */
static const char *file_read(struct file *file, long tid, const char *name)
{
    static char text[16384];
    if (file->tid != tid) {
        if (file->tid)
            close(file->fd);
        snprintf(text, sizeof text, "/proc/self/task/%ld/%s", tid, name);
        *file = (struct file){tid, open(text, O_RDONLY)};
    }
    const long size = pread(file->fd, text, sizeof text - 1, 0);
    text[size > 0 ? size : 0] = '\0';
    return text;
}

/* A thread has the state S a moment before it sleeps; `syscall` says "running" until it does. */
long sleepers_count_switches(void)
{
    static const char label[] = "\nvoluntary_ctxt_switches:";
    static struct file syscalls[THREADS_MAX], statuses[THREADS_MAX];
    static DIR *folder;
    if (!folder)
        folder = fdopendir(MUST(open("/proc/self/task", O_RDONLY)));
    rewinddir(folder);
    const long self = gettid();
    long sum = 0;
    int slot = 0;
    for (const struct dirent *entry = readdir(folder); entry; entry = readdir(folder)) {
        const long tid = strtol(entry->d_name, NULL, 10);
        if (tid == 0 || tid == self)
            continue;
        const char *call = file_read(&syscalls[slot], tid, "syscall");
        if (strstr(call, "running"))
            return NONE;
        const char *status = file_read(&statuses[slot], tid, "status");
        if (!strstr(status, "State:\tS"))
            return NONE;
        sum += strtol(strstr(status, label) + strlen(label), NULL, 10);
        slot = (slot + 1) % THREADS_MAX;
    }
    return sum;
}
