/* waits.c - what does a wait cost if the process may migrate, and what if it keeps its thread?
 *
 * A row gives the processor time and the switches of threads for a round trip between two processes, and the memory
 * and the threads of processes that wait. */
#include <dlfcn.h>
#include <engset.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

ES_ATOMS(ball, ready);

enum { FAST_TRIPS = 2000000, SLOW_TRIPS = 100000, WAITERS = 2000 };

typedef void caller_function(void (*callback)(void));

static caller_function *caller; /* the players and waiters run below it */
static long trips;
static es_pid players[2];
static sem_t turns[2];

/* ---- measurements ---- */

struct usage {
    double cpu_us, switches;
};

static struct usage usage_now(void)
{
    struct timespec cpu;
    struct rusage usage;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    getrusage(RUSAGE_SELF, &usage);
    return (struct usage){(double)cpu.tv_sec * 1e6 + (double)cpu.tv_nsec / 1e3,
                          (double)(usage.ru_nvcsw + usage.ru_nivcsw)};
}

static void usage_print(const char *name, struct usage before)
{
    const struct usage after = usage_now();
    printf("| %s | %.2f | %.1f |", name, (after.cpu_us - before.cpu_us) / (double)trips,
           (after.switches - before.switches) / (double)trips);
}

/* Returns the number after `key` in a file of /proc. */
static long proc_number(const char *path, const char *key)
{
    char line[256];
    long number = 0;
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file)) {
        if (strncmp(line, key, strlen(key)) == 0)
            number = strtol(line + strlen(key), NULL, 10);
    }
    if (file)
        fclose(file);
    return number;
}

/* The kernel's part is that of the whole machine, which must be quiet. */
static long memory_kib(void)
{
    const long own = proc_number("/proc/self/status", "VmRSS:") + proc_number("/proc/self/status", "VmPTE:");
    return own + proc_number("/proc/meminfo", "KernelStack:") + proc_number("/proc/meminfo", "SUnreclaim:");
}

/* ---- processes ---- */

static void plays(void)
{
    const bool is_first = es_self().id == players[0].id;
    for (long i = 0; i < trips; i++) {
        es_receive
            es_case(ball)
                es_send(players[is_first], ball);
    }
}

static void player_main(void)
{
    es_receive
        es_case(ready)
            caller(plays);
}

static void waits(void)
{
    es_send(players[0], ready);
    es_receive
        es_case(ball) {
        }
}

static void waiter_main(void)
{
    caller(waits);
}

static void await_exit(es_ref monitor)
{
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

static void trips_measure(const char *name)
{
    es_ref ends[2];
    for (int i = 0; i < 2; i++)
        players[i] = es_spawn_monitor(&ends[i], player_main);
    const struct usage before = usage_now();
    es_send(players[0], ready);
    es_send(players[1], ready);
    es_send(players[0], ball);
    await_exit(ends[0]);
    await_exit(ends[1]);
    usage_print(name, before);
}

static void waiters_measure(void)
{
    static es_pid waiters[WAITERS];
    static es_ref ends[WAITERS];
    const long before_kib = memory_kib();
    players[0] = es_self();
    for (int i = 0; i < WAITERS; i++) {
        waiters[i] = es_spawn_monitor(&ends[i], waiter_main);
        es_receive
            es_case(ready) {
            }
    }
    printf(" %.0f | %ld |\n", (double)(memory_kib() - before_kib) / WAITERS,
           proc_number("/proc/self/status", "Threads:"));
    for (int i = 0; i < WAITERS; i++) {
        es_send(waiters[i], ball);
        await_exit(ends[i]);
    }
}

static void case_main(void *name)
{
    trips_measure(name);
    waiters_measure();
}

/* ---- threads ---- */

static void *thread_plays(void *own_turn)
{
    for (long i = 0; i < trips; i++) {
        sem_wait(own_turn);
        sem_post(&turns[own_turn == &turns[0]]);
    }
    return NULL;
}

static void threads_run(void)
{
    pthread_t other;
    trips = SLOW_TRIPS;
    sem_init(&turns[0], 0, 1);
    sem_init(&turns[1], 0, 0);
    const struct usage before = usage_now();
    if (pthread_create(&other, NULL, thread_plays, &turns[1]) != 0)
        abort();
    thread_plays(&turns[0]);
    pthread_join(other, NULL);
    usage_print("for comparison: two threads with semaphores", before);
    puts(" | |");
}

/* ---- the cases ---- */

static void calls_directly(void (*callback)(void))
{
    callback();
}

static void calls_pinned(void (*callback)(void))
{
    es_pin();
    callback();
}

static caller_function *library_load(const char *path)
{
    void *library = dlopen(path, RTLD_NOW);
    if (!library) {
        fprintf(stderr, "%s\n", dlerror());
        exit(1);
    }
    return (caller_function *)dlsym(library, "library_call");
}

static void case_run(const char *name, caller_function *function, long count)
{
    caller = function;
    trips = count;
    if (es_run(case_main, (void *)(uintptr_t)name, NULL) != 0)
        exit(1);
}

int main(void)
{
    puts("## Dedicated threads\n\n"
         "| where the processes wait | CPU µs per round trip | thread switches | KiB per waiter | threads |\n"
         "|---|---:|---:|---:|---:|");
    case_run("in their own code", calls_directly, FAST_TRIPS);
    case_run("inside a library without thread-local state", library_load(STATELESS_LIBRARY), FAST_TRIPS);
    caller_function *with_state = library_load(STATIC_TLS_LIBRARY);
    case_run("in their own code, while a library with initial-exec variables is loaded", calls_directly,
             FAST_TRIPS);
    case_run("inside a library with thread-local state", with_state, SLOW_TRIPS);
    case_run("after `es_pin()`", calls_pinned, SLOW_TRIPS);
    threads_run();
    return 0;
}
