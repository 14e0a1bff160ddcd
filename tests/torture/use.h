/* tests/torture/use.h - the resources that an OS process uses, compared after a tenth of the rounds and
 * after all of them. */
#ifndef TESTS_TORTURE_USE_H
#define TESTS_TORTURE_USE_H

#include <dirent.h>
#include <unistd.h>
#include "descriptors.h"
#include "story.h"
#include "platform/sanitize.h"
#include "proc/fault/report.h"
#include "proc/node/node.h"

static inline void no_report(const char *text, size_t length)
{
    (void)text, (void)length;
}

/* Rounds before the first measurement. A tenth of a short run alone would end before each stack and each
 * spare thread has been used. */
enum { WARM_UP = 1000 };

/* Some pages of a node of 3 MB may be touched for the first time. A leak of a byte a fault would exceed
 * this in the long run. */
enum { NOISE_KB = 64 };

/* A spare thread that was needed later adds its stack and its signal stack, each with a guard. Its memory
 * stays when it ends: libc keeps the stack for the next thread. */
enum { THREAD_KB = 40, THREAD_MAPPINGS = 4, MORE_THREADS = 8 };

struct use {
    long memory_kb, descriptors, threads, mappings;
    long workers; /* the largest number of threads so far */
};

static inline long status_field(const char *name)
{
    char line[256];
    long value = 0;
    FILE *file = fopen("/proc/self/status", "r");
    while (file && fgets(line, sizeof line, file))
        if (strncmp(line, name, strlen(name)) == 0)
            value = strtol(line + strlen(name), NULL, 10);
    if (file)
        fclose(file);
    return value;
}

static inline long count_entries(const char *folder)
{
    long count = 0;
    DIR *list = opendir(folder);
    while (list && readdir(list))
        count++;
    if (list)
        closedir(list);
    return count;
}

static inline long count_mappings(void)
{
    long count = 0;
    FILE *file = fopen("/proc/self/maps", "r");
    for (int c; file && (c = fgetc(file)) != EOF;)
        count += c == '\n';
    if (file)
        fclose(file);
    return count;
}

static inline long count_workers(void)
{
    long count = 0;
    for (int i = 0; i < ESI_WORKERS_MAX; i++)
        count += atomic_load(&esi_node.workers[i]) != NULL;
    return count;
}

static inline void look_at_use(void *out)
{
    *(struct use *)out = (struct use){status_field("VmRSS:") + status_field("VmPTE:"), descriptors_open(),
                                      count_entries("/proc/self/task"), count_mappings(), count_workers()};
}

static inline struct use use_now(void)
{
    struct use use = {0};
    EXPECT(es_on_big_stack(256 << 10, look_at_use, &use) == ES_OK);
    return use;
}

/* Does the process use no more than after fewer rounds? It may have more spare threads. */
static inline bool is_no_more(struct use before, struct use now)
{
    long more_now = now.threads - before.threads, more = now.workers - before.workers;
    long mappings = before.mappings + before.mappings / 50 + MORE_THREADS * 2 +
                    (more_now > 0 ? more_now * THREAD_MAPPINGS : 0);
    long memory_kb = before.memory_kb + before.memory_kb / 50 + NOISE_KB + more * THREAD_KB;
    /* ThreadSanitizer maps half a MiB for each new stack. The kernel may merge these mappings or not. */
    return now.descriptors == before.descriptors && more_now <= MORE_THREADS &&
           (ESI_TSAN || now.mappings <= mappings) && (ESI_ASAN || ESI_TSAN || now.memory_kb <= memory_kb);
}

/* Plays `count` rounds, and expects that the process uses no more after them than after a tenth of them.
 * Returns the number of rounds that it has played.
 *
 * A leak grows with each round. A stack, a thread or a file that is used for the first time, or at that
 * moment, counts once. So if the use has grown, the rounds are played again, and the test fails if the use
 * grows each time. */
static inline long expect_flat(const char *what, long count, void (*play_rounds)(long count),
                               struct use (*look)(void))
{
    enum { TIMES = 4 };
    long rest = count - count / 10, played = count / 10;
    play_rounds(played);
    struct use before = look();
    bool is_flat = false;
    for (int i = 0; i < TIMES && !is_flat; i++) {
        play_rounds(rest);
        played += rest;
        struct use now = look();
        printf("%s: %ld KB, %ld descriptors, %ld threads, %ld mappings, at most %ld workers at once; "
               "after %ld more %ld KB, %ld, %ld, %ld, %ld\n",
               what, before.memory_kb, before.descriptors, before.threads, before.mappings, before.workers,
               rest, now.memory_kb, now.descriptors, now.threads, now.mappings, now.workers);
        is_flat = is_no_more(before, now);
        before = now;
    }
    EXPECT(is_flat);
    return played;
}

#endif
