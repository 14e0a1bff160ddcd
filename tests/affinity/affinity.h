/* tests/affinity/affinity.h - starts crowds of processes that wait, and loads the libraries that they wait below. */
#ifndef TESTS_AFFINITY_AFFINITY_H
#define TESTS_AFFINITY_AFFINITY_H

#include <dlfcn.h>
#include <unistd.h>
#include "../boundary/boundary.h"
#include "bounds.h"
#include "expect.h"
#include "library.h"

/* Loads a variant of library.c, which lies beside the program. */
static inline void *library_open(const char *variant)
{
    char path[sizeof LIBRARY_DIRECTORY + 64];
    snprintf(path, sizeof path, "%s/libaffinity_%s.so", LIBRARY_DIRECTORY, variant);
    void *library = dlopen(path, RTLD_NOW);
    EXPECT(library != NULL);
    return library;
}

static inline library_call_function *library_function(void *library)
{
    return (library_call_function *)dlsym(library, "library_call");
}

struct crowd {
    es_pid *pids;
    long count;
};

/* Returns when each of `count` new processes waits in Engset. The caller monitors them. */
static inline struct crowd crowd_start(long count, void (*function)(void))
{
    const struct crowd crowd = {es_alloc((size_t)count * sizeof(es_pid)), count};
    es_ref monitor;
    for (long i = 0; i < count; i++)
        crowd.pids[i] = es_spawn_monitor(&monitor, function);
    for (long i = 0; i < count; i++)
        REPEAT_UNTIL(is_waiting(crowd.pids[i]), es_sleep(1));
    return crowd;
}

static inline void crowd_expect_exits(struct crowd crowd, es_atom expected)
{
    es_term reason;
    for (long i = 0; i < crowd.count; i++) {
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, &reason))
                EXPECT_EQUAL(reason, expected);
            es_after(patience_ms()) {
                EXPECT_INT(i, crowd.count);
                return;
            }
        }
    }
}

/* Sends `go` to each, and waits for their exits. */
static inline void crowd_finish(struct crowd crowd)
{
    for (long i = 0; i < crowd.count; i++)
        es_send(crowd.pids[i], go);
    crowd_expect_exits(crowd, es_am_normal);
}

static inline void crowd_kill(struct crowd crowd)
{
    for (long i = 0; i < crowd.count; i++)
        es_send_exit(crowd.pids[i], es_am_kill);
    crowd_expect_exits(crowd, es_am_killed);
}

/* A thread becomes dedicated when it passes its scheduler on, so the last one may take a moment. */
#define EXPECT_DEDICATED(count) REPEAT_UNTIL(node_info().dedicated_threads == (count), es_sleep(1))

/* ---- a value in a variable of the thread ---- */

/* The compiler would keep the address across the wait. */
static __attribute__((noinline, unused)) volatile uint64_t *thread_cell(void)
{
    static __thread volatile uint64_t cell;
    __asm__ volatile("" ::: "memory");
    return &cell;
}

static inline void expect_own_thread_during(void (*wait)(void))
{
    *thread_cell() = es_self().id;
    wait();
    EXPECT_INT(*thread_cell(), es_self().id);
}

static inline void waits_with_own_thread(void)
{
    expect_own_thread_during(waits_for_go);
}

static inline void waits_pinned(void)
{
    es_pin();
    waits_with_own_thread();
    es_unpin();
}

#endif
