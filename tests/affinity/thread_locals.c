/* thread_locals.c - proves that a library's thread-local value lasts across each kind of wait in its callback (RES-11).
 *
 * The argument names the library. The program needs no test framework, so it also runs in an emulator. */
#include <dlfcn.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <engset.h>
#include "library.h"

enum { CALLERS = 20, BIG_STACK_BYTES = 1 << 20 };

ES_ATOMS(go, arrived, noise);

/* A library with -DREGISTERS_ITSELF sets it, so that no dlsym() tells the runtime about that library. */
__attribute__((visibility("default"))) library_call_function *registered_call;

static es_pid conductor;
static sem_t semaphore;
static _Atomic(int) arrived_count, wrong_count;

/* ---- the waits. Each returns only when all callers have stored their values ---- */

static void receives(void)
{
    es_send(conductor, arrived);
    es_receive {
        es_case(go) {
        }
    }
}

static void yields(void)
{
    es_send(conductor, arrived);
    while (arrived_count < CALLERS)
        es_yield();
}

static void uses_up_time_slices(void)
{
    es_send(conductor, arrived);
    while (arrived_count < CALLERS)
        es_send(ES_NO_PID, noise);
}

static void awaits_semaphore(void)
{
    es_send(conductor, arrived);
    while (sem_wait(&semaphore) != 0)
        continue;
}

static void big_stack_main(void *unused __attribute__((unused)))
{
    receives();
}

static void receives_on_big_stack(void)
{
    es_must(es_on_big_stack(BIG_STACK_BYTES, big_stack_main, NULL));
}

static const struct wait {
    const char *name;
    void (*function)(void);
} waits[] = {
    {"a receive", receives},
    {"a yield", yields},
    {"the end of a time slice", uses_up_time_slices},
    {"a semaphore", awaits_semaphore},
    {"a receive on a big stack", receives_on_big_stack},
};

/* ---- the callers ---- */

static void caller_main(const struct wait *wait)
{
    static _Atomic(long) last_value;
    if (!registered_call(++last_value, wait->function))
        wrong_count++;
}

static void callers_run(const struct wait *wait)
{
    es_pid pids[CALLERS];
    es_ref monitor;
    arrived_count = 0;
    wrong_count = 0;
    sem_init(&semaphore, 0, 0);
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn_monitor(&monitor, caller_main, wait);
    while (arrived_count < CALLERS) {
        es_receive {
            es_case(arrived)
                arrived_count++;
        }
    }
    for (int i = 0; i < CALLERS; i++) {
        es_send(pids[i], go);
        sem_post(&semaphore);
    }
    for (int i = 0; i < CALLERS; i++) {
        es_term reason;
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, &reason))
                wrong_count += !es_is(reason, es_am_normal);
        }
    }
    sem_destroy(&semaphore);
}

ES_MAIN(args, .schedulers = 2)
{
    void *library = args.count == 2 ? dlopen(args.values[1], RTLD_NOW) : NULL;
    if (!library) {
        fprintf(stderr, "Usage: %s LIBRARY\n", args.values[0]);
        es_halt(2);
    }
    if (!registered_call)
        registered_call = (library_call_function *)dlsym(library, "library_call");
    conductor = es_self();
    for (const struct wait *wait = waits; wait < waits + sizeof waits / sizeof *waits; wait++) {
        callers_run(wait);
        if (wrong_count > 0) {
            fprintf(stderr, "%d of %d callers lost their value in %s\n", wrong_count, CALLERS, wait->name);
            es_halt(1);
        }
    }
}
