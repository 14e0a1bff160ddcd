/* platform/proc_self.h - finds and reads the files of this OS process in /proc, also after its main thread
 * has ended.
 *
 * /proc/self is the main thread. After pthread_exit() that has no executable, memory or descriptors.
 * /proc/thread-self is used only then, since Valgrind and QEMU emulate only the files of /proc/self. */
#ifndef PLATFORM_PROC_SELF_H
#define PLATFORM_PROC_SELF_H

#include <stdbool.h>
#include <stdint.h>
#include <unistd.h>

/* Also true if /proc is not mounted. Async-signal-safe; may change errno. */
static inline bool esi_proc_self_has_ended(void)
{
    char byte;
    return readlink("/proc/self/exe", &byte, sizeof byte) < 0;
}

/* `name` is a string literal. Do not keep the result for later. */
#define ESI_PROC_SELF(name) (esi_proc_self_has_ended() ? "/proc/thread-self/" name : "/proc/self/" name)

/* Reads the start of a file of /proc with one read(), and ends it with a 0. False: it is empty or cannot be
 * read. In the second case errno says why. Async-signal-safe. */
bool esi_proc_read_start(const char *path, char *text, size_t size);

/* Is a debugger or another tracer attached? False if /proc does not tell. */
bool esi_proc_is_traced(void);

struct esi_resident_memory {
    int64_t all_bytes;
    int64_t file_bytes; /* the part that files or shared memory back */
};

/* Returns zeros if /proc cannot be read, and then errno says why. Any thread. */
struct esi_resident_memory esi_proc_self_memory(void);

#endif
