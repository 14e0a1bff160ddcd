/* fork.c - see fork.h. The copy's only thread is a worker thread that seems to run a process. Every call
 * of the runtime already checks the flag that tells a worker thread that it has lost its scheduler. The
 * copy sets this flag, and the slow path then finds that this is a copy. */
#include "proc/node/fork.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>
#include "base/last_message.h"
#include "proc/schedule/worker.h"

enum { MISUSED = 70 };

static pthread_once_t once = PTHREAD_ONCE_INIT;
static sigset_t mask;
bool esi_is_forked_copy;

static void in_the_copy(void)
{
    struct esi_worker *w = esi_worker_self();
    if (!w)
        return;
    esi_is_forked_copy = true;
    /* relaxed: there is no other thread. */
    atomic_store_explicit(&w->lost, ESI_LOST_STRANDED, memory_order_relaxed);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
}

static void fork_install(void)
{
    /* Without memory for this, a copy that calls the runtime gets no error message. */
    (void)pthread_atfork(NULL, NULL, in_the_copy);
}

void esi_fork_start(void)
{
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    pthread_once(&once, fork_install);
}

void esi_fork_check(void)
{
    static const char message[] = "engset: a process's code called fork() and then the runtime, in the copy, "
                                  "which has no schedulers. Between fork() and "
                                  "exec only system calls may be made; es_child_start() starts a program.\n";
    if (!esi_fork_is_copy())
        return;
    esi_last_write(message, sizeof message - 1);
    _exit(MISUSED);
}
