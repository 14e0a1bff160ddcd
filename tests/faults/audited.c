/* audited.c - `audited NAME` makes one fault in the library of stand_in.c. If the node survives, it prints
 * whether the process's thread has exited. */
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <ucontext.h>
#include <unistd.h>
#include "bugs.h"

static void *volatile null;
static volatile int sink;
static volatile pid_t thread;

static void plain(void)
{
    sink = stand_in_read(null); /* at: plain */
}

static void last_address(void)
{
    sink = stand_in_read((const int *)0xfffc);
}

static void string_function(void)
{
    stand_in_measure(null); /* at: string_function */
    sink = 0;
}

static void own_callback(void)
{
    stand_in_call(plain);
    sink = 0;
}

static int compare(const void *a, const void *b)
{
    plain();
    return a < b;
}

static void in_qsort(void)
{
    qsort((int[]){1, 2}, 2, sizeof(int), compare);
}

static void after_unlock(void)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    pthread_mutex_unlock(&mutex);
    plain();
}

/* ---- these terminate the node ---- */

static void other_address(void)
{
    sink = stand_in_read((const int *)0x10000);
}

static void under_lock(void)
{
    static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER;
    pthread_rwlock_rdlock(&rwlock);
    plain();
}

static void faults(void *unused)
{
    (void)unused;
    plain();
}

static void destructor_under_lock(void)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    es_must(es_own(&mutex, faults));
    es_exit(es_am_normal);
}

static void in_initializer(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, plain);
}

static void in_other_library(void)
{
    library_call_unlocked(plain);
}

static void on_big_stack(void)
{
    es_must(es_on_big_stack(1 << 20, faults, NULL));
}

static void on_big_stack_in_other_library(void)
{
    library_call_unlocked(on_big_stack);
}

static void in_coroutine(void)
{
    static ucontext_t home, away;
    char stack[16 << 10];
    getcontext(&away);
    away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack};
    makecontext(&away, plain, 0);
    swapcontext(&home, &away);
}

/* clang-format off */
#define CASES(X) \
    X(plain) X(last_address) X(string_function) X(own_callback) X(in_qsort) X(after_unlock) X(on_big_stack) \
    X(other_address) X(under_lock) X(destructor_under_lock) X(in_initializer) X(in_other_library) \
    X(on_big_stack_in_other_library) X(in_coroutine)
/* clang-format on */

static void crasher(char *name)
{
    es_pin();
    thread = gettid();
#define RUN(function)                 \
    if (strcmp(name, #function) == 0) \
        function();
    CASES(RUN)
}

static void first(void *name)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, crasher, (char *)name);
    es_receive {
        es_case(
            ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY))) {
        }
    }
    while (tgkill(getpid(), thread, 0) == 0)
        es_sleep(1);
    puts("its thread has exited");
}

int main(int count, char **values)
{
    alarm(60);
    if (count > 2)
        return es_run_simulated(1, first, values[1], NULL, NULL);
    return es_run(first, values[1], NULL);
}
