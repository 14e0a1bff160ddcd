/* owning_story.h - runs a function in a process with .owns_allocations, and checks what its end has released. */
#ifndef TESTS_GUARDED_OWNING_STORY_H
#define TESTS_GUARDED_OWNING_STORY_H

#include <unistd.h>
#include "expect.h"
#include "owning.h"

static inline bool is_released(const volatile void *block)
{
    return unnamed_is_refused(block);
}

/* The watchdog may have opened a file of /proc with that number since. So these tests open other files. */
static inline bool is_open(int fd)
{
    char link[32], target[64] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, target, sizeof target - 1) > 0 && strncmp(target, "/proc", 5) != 0 &&
           strncmp(target, "/sys", 4) != 0;
}

static inline es_pid start(void (*function)(void))
{
    return es_spawn_opt(ES_WITH(.owns_allocations = true), function);
}

static inline void run(void (*function)(void))
{
    wait_for_end(start(function));
}

static inline int64_t own_memory_bytes(void)
{
    es_info info;
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

#endif
