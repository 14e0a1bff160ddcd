/* fork.c - see fork.h. The copy's only thread is a worker thread that seems to run a process. Every call
 * of the runtime already checks the flag that tells a worker thread that it has lost its scheduler. The
 * copy sets this flag, and the slow path then finds that this is a copy. */
#include "proc/node/fork.h"

#include <pthread.h>
#include <signal.h>
#include <unistd.h>
#include "base/last_message.h"
#include "proc/libc/process_mask.h"
#include "proc/schedule/thread_settings.h"
#include "proc/schedule/worker.h"

enum { MISUSED = 70 };

static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool is_child;
bool esi_is_forked_copy;

/* In the program's loop and with -static, the changes of a process are those of its thread's mask. */
static esi_signal_set fork_mask_of(const struct esi_process *p)
{
    const struct esi_thread_settings *settings = p && p->extra ? p->extra->thread_settings : NULL;
    if (!settings || !settings->has_mask)
        return esi_process_mask_get();
    const esi_signal_set now = esi_kernel_mask_get();
    const esi_signal_set changed = now ^ esi_signal_set_read(&settings->mask_of_thread);
    return (esi_process_mask_get() & ~changed) | (now & changed);
}

static void in_the_copy(void)
{
    struct esi_worker *w = esi_worker_self();
    is_child = true;
    if (esi_is_forked_copy) /* the copy has forked again */
        return;
    if (!w) {
        if (esi_process_mask_is_adopted())
            esi_process_mask_end(esi_process_mask_get());
        return;
    }
    esi_is_forked_copy = true;
    /* relaxed: there is no other thread. */
    atomic_store_explicit(&w->lost, ESI_LOST_STRANDED, memory_order_relaxed);
    esi_process_mask_end(fork_mask_of(atomic_load_explicit(&w->current, memory_order_relaxed)));
}

static esi_function *original_fork;

static pid_t fork_without_handlers(void)
{
    const pid_t pid = ((pid_t(*)(void))original_fork)();
    if (pid == 0)
        in_the_copy();
    return pid;
}

static const struct esi_import fork_rows[] = {
    {.name = "_Fork", .replacement = (esi_function *)fork_without_handlers, .original = &original_fork},
    {.name = NULL},
};

const struct esi_layer esi_fork_layer = {
    .purpose = "records that the child is not a node, as the fork() handler does",
    .scope = ESI_SCOPE_ALL,
    .rows = fork_rows,
};

static void fork_install(void)
{
    /* Without memory for this, a copy that calls the runtime gets no error message. */
    (void)pthread_atfork(esi_worker_note_child, NULL, in_the_copy);
}

bool esi_fork_is_child(void)
{
    return is_child;
}

void esi_fork_start(void)
{
    if (is_child)
        is_child = false;
    esi_process_mask_start();
    pthread_once(&once, fork_install);
}

void esi_fork_check(void)
{
    static const char message[] =
        "engset: a process's code called fork() and then the runtime, in the child, which has no schedulers. "
        "Between fork() and exec only system calls may be made; es_child_start() starts a program.\n";
    if (!esi_fork_is_copy())
        return;
    esi_last_write(message, sizeof message - 1);
    _exit(MISUSED);
}
