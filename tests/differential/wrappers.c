/* wrappers.c - makes the call of a step inside its wrappers: callbacks of libraries, pins and held locks.
 *
 * A wrapper that has thread state stores the number of its step there, and checks it after the call. The
 * check fails if the task has changed threads, or if another task has used that state on the same thread.
 *
 * A wrapper only tries its lock, and makes the call either way. All other tasks wait at that time, so the try
 * has one answer. ACQUIRE is the step that blocks on such a lock. */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>
#include "program.h"

/* meson.build gives the libraries these names, too. */
const char *const wrapper_names[WRAPPERS] = {
    [IN_STATELESS] = "stateless",
    [IN_GLOBAL_DYNAMIC] = "global_dynamic",
    [IN_LOCAL_DYNAMIC] = "local_dynamic",
    [IN_KEY] = "key",
    [IN_SELF] = "self",
    [IN_INITIAL_EXEC] = "initial_exec",
    [IN_TLSDESC] = "tlsdesc",
    [IN_PIN] = "pin",
    [IN_BLOCKING] = "blocking",
    [IN_MUTEX] = "mutex",
    [IN_FLOCK] = "flock",
};

_Thread_local volatile int program_cell;

static library_function *libraries[LIBRARIES];
static pthread_mutex_t mutex = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
static int lock_fds[TASKS]; /* one file, opened once for each task */

/* A step on its way through the wrappers. */
struct descent {
    const struct step *step;
    int value; /* that the wrappers store */
    int depth;
    struct outcome outcome;
};

void wrappers_setup(void)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "/proc/self/fd/%d", MUST(memfd_create("lock", 0)));
    for (int task = 0; task < TASKS; task++)
        lock_fds[task] = MUST(open(path, O_RDONLY));
}

/* A library with initial-exec or TLSDESC variables makes each later wait unwind its stack, which would hide
 * faults of the cheaper path. So no library is loaded before a step needs it. */
void wrappers_load(const struct step *step)
{
    for (int i = 0; i < step->wrapper_count; i++) {
        const enum wrapper wrapper = step->wrappers[i];
        if (wrapper >= LIBRARIES || libraries[wrapper])
            continue;
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s_%s.so", program->driver_path, wrapper_names[wrapper]);
        void *handle = dlopen(path, RTLD_NOW);
        if (!handle) {
            fprintf(stderr, "%s\n", dlerror());
            _exit(EXIT_FAILURE);
        }
        libraries[wrapper] = (library_function *)dlsym(handle, "library_call");
    }
}

static int wrapper_try_lock(enum wrapper lock, int task)
{
    return lock == IN_MUTEX ? pthread_mutex_trylock(&mutex) : flock(lock_fds[task], LOCK_EX | LOCK_NB);
}

static int wrapper_unlock(enum wrapper lock, int task)
{
    return lock == IN_MUTEX ? pthread_mutex_unlock(&mutex) : flock(lock_fds[task], LOCK_UN);
}

int wrappers_acquire(const struct step *step)
{
    const enum wrapper lock = step->form;
    const int result = lock == IN_MUTEX ? pthread_mutex_lock(&mutex) : flock(lock_fds[step->task], LOCK_EX);
    return result ? result : wrapper_unlock(lock, step->task);
}

static void descent_continue(void *descent);

static bool descent_keep_cell(void *descent)
{
    const struct descent *d = descent;
    program_cell = d->value;
    descent_continue(descent);
    return program_cell == d->value;
}

static bool descent_hold_lock(struct descent *d, enum wrapper lock)
{
    const bool is_held = wrapper_try_lock(lock, d->step->task) == 0;
    descent_continue(d);
    return is_held && wrapper_unlock(lock, d->step->task) == 0;
}

static void descent_continue(void *descent)
{
    struct descent *d = descent;
    if (d->depth == d->step->wrapper_count) {
        d->outcome = call_run(d->step);
        return;
    }
    const int depth = d->depth++;
    const enum wrapper wrapper = d->step->wrappers[depth];
    bool is_kept;
    if (wrapper < LIBRARIES)
        is_kept = libraries[wrapper](d->value, descent_continue, d);
    else if (wrapper == IN_PIN || wrapper == IN_BLOCKING)
        is_kept = task_keep_thread(wrapper, descent_keep_cell, d);
    else
        is_kept = descent_hold_lock(d, wrapper);
    if (!is_kept)
        d->outcome.failed_wrappers |= 1 << depth;
}

/* Overwrites the state that the step uses, in whichever thread this helper gets. */
static void *wrappers_intrude(void *argument)
{
    const struct step *step = argument;
    program_cell = NONE;
    for (int i = 0; i < step->wrapper_count; i++) {
        if (step->wrappers[i] < LIBRARIES)
            libraries[step->wrappers[i]](NONE, NULL, NULL);
    }
    helper_count--;
    return NULL;
}

struct outcome wrappers_run(const struct step *step)
{
    if (step->has_intruder) {
        helper_count++;
        task_spawn(wrappers_intrude, (void *)step);
    }
    struct descent d = {.step = step, .value = step_number(step)};
    descent_continue(&d);
    return d.outcome;
}
