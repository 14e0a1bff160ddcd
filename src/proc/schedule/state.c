/* state.c - the variables that all of proc/ reads: the node, and the worker of the calling thread. */
#include <errno.h>
#include "platform/bare.h"
#include "proc/schedule/rules.h"
#include "proc/schedule/worker.h"

#undef errno /* the real errno: these functions never keep its address over a switch */
#define errno (*__errno_location())

struct esi_node esi_node = {.lock = PTHREAD_MUTEX_INITIALIZER};

struct esi_life esi_life;

const struct esi_rules *esi_rules;

__thread struct esi_worker *esi_this_worker __attribute__((tls_model("initial-exec")));

/* A sanitizer's own code reaches it through affinity/notes.c. */
ESI_BARE __attribute__((noinline)) struct esi_worker *esi_worker_self(void)
{
    struct esi_worker *worker = esi_this_worker;
    __asm__ volatile("" : "+r"(worker)); /* the compiler may not assume that two calls return the same */
    return worker;
}

/* With libengset.a, a call of __errno_location() would count as the program's. */
#define ERRNO_ADDRESS(worker) ((worker) ? (worker)->errno_address : &errno)

__attribute__((noinline)) int esi_errno_get(void)
{
    return *ERRNO_ADDRESS(esi_this_worker);
}

__attribute__((noinline)) void esi_errno_set(int value)
{
    *ERRNO_ADDRESS(esi_this_worker) = value;
}

/* Returns the address of errno through a call that no compiler can see through. */
__attribute__((noinline)) int *es_errno(void)
{
    struct esi_worker *worker = esi_this_worker;
    if (worker && !atomic_load_explicit(&worker->in_runtime, memory_order_relaxed))
        worker->use.has_used_errno = true;
    int *address = ERRNO_ADDRESS(worker);
    __asm__ volatile("" : "+r"(address));
    return address;
}

/* As es_errno(): glibc declares pthread_self() const. */
__attribute__((noinline)) pthread_t es_pthread_self(void)
{
    pthread_t thread = pthread_self();
    __asm__ volatile("" : "+r"(thread));
    return thread;
}

void esi_worker_become(struct esi_worker *worker)
{
    esi_this_worker = worker;
}
