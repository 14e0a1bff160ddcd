/* proc/libc/process_mask.c - keeps the mask of the running process in its thread, and derives the kernel's mask. */
#include "proc/libc/process_mask.h"

#include "base/assert.h"
#include "proc/fault/fault.h"
#include "proc/fault/module_kind.h"
#include "proc/schedule/worker.h"

/* A failed write() leaves these pending in the worker thread, long after its process has handled the error. */
#define WRITE_SIGNALS (ESI_SIGNAL_BIT(SIGPIPE) | ESI_SIGNAL_BIT(SIGXFSZ))

/* The kernel never reports this mask, which has SIGKILL. */
#define NOT_EXPOSED UINT64_MAX

/* Written while no process runs. */
static struct {
    pid_t pid;
    pthread_t starter;
    esi_signal_set of_program;
    esi_signal_set of_worker;
    esi_signal_set blockable; /* all but SIGKILL, SIGSTOP and those of libc */
} node;

/* What the thread that started the node has blocked since, perhaps for sigwait(). relaxed: the program orders that call
 * before the arrival of a signal. */
static _Atomic(esi_signal_set) reserved;

static __thread struct {
    struct esi_process_mask mask;
    uint64_t owner; /* the process that has `mask`, or 0. A stranded one ends without taking it off. */
    pid_t child;    /* the last child that has given `mask` to the kernel */
    bool is_adopted;
    bool has_ended;
} thread __attribute__((tls_model("initial-exec")));

void esi_process_mask_start(void)
{
    sigset_t set;
    atomic_store_explicit(&reserved, 0, memory_order_relaxed);
    node.pid = getpid();
    node.starter = pthread_self();
    node.of_program = esi_kernel_mask_get();
    sigfillset(&set);
    sigdelset(&set, SIGKILL);
    sigdelset(&set, SIGSTOP);
    node.blockable = esi_signal_set_read(&set);
    sigdelset(&set, esi_fault_kill_signal());
    esi_thread_spare_faults(&set);
    node.of_worker = esi_signal_set_read(&set);
}

void esi_process_mask_adopt_thread(void)
{
    thread.is_adopted = true;
    esi_kernel_mask_change(SIG_SETMASK, node.of_worker);
}

bool esi_process_mask_is_adopted(void)
{
    return thread.is_adopted && !thread.has_ended;
}

/* ---- the running process ---- */

/* relaxed: this thread writes `current`. */
static uint64_t mask_running_id(void)
{
    const struct esi_worker *w = esi_worker_self();
    const struct esi_process *p = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    return p ? p->id : 0;
}

static struct esi_process_mask mask_of(uint64_t process_id)
{
    return thread.owner == process_id ? thread.mask : (struct esi_process_mask){0};
}

static esi_signal_set mask_blocked(struct esi_process_mask mask)
{
    return node.of_program ^ mask.changed;
}

/* The signals that the kernel blocks, whatever the mask says. */
static esi_signal_set mask_withheld(struct esi_process_mask mask)
{
    return node.of_worker & ~mask.accepted;
}

esi_signal_set esi_process_mask_get(void)
{
    return mask_blocked(mask_of(mask_running_id()));
}

void esi_process_mask_put(uint64_t process_id, struct esi_process_mask mask)
{
    esi_assert((mask.accepted & ~node.of_worker) == 0);
    if (mask.accepted || thread.mask.accepted)
        esi_kernel_mask_change(SIG_SETMASK, (mask_blocked(mask) & node.of_worker) | mask_withheld(mask));
    thread.mask = mask;
    thread.owner = process_id;
}

struct esi_process_mask esi_process_mask_take(uint64_t process_id)
{
    const struct esi_process_mask mask = mask_of(process_id);
    esi_process_mask_put(0, (struct esi_process_mask){0});
    return mask;
}

/* relaxed: this thread writes `in_runtime`. */
static bool mask_is_kept_here(void)
{
    const struct esi_worker *w = esi_worker_self();
    if (!w && !thread.is_adopted)
        return false;
    if (w && (esi_node.is_driven || atomic_load_explicit(&w->in_runtime, memory_order_relaxed)))
        return false;
    return !thread.has_ended && !esi_libc_is_static();
}

bool esi_process_mask_applies(void)
{
    if (!mask_is_kept_here())
        return false;
    const pid_t pid = getpid();
    if (pid != node.pid && pid != thread.child) {
        thread.child = pid;
        esi_kernel_mask_change(SIG_SETMASK, esi_process_mask_get());
    }
    return pid == node.pid;
}

void esi_process_mask_end(esi_signal_set mask)
{
    thread.has_ended = true;
    if (thread.child != getpid()) /* or an earlier handler of fork() has set the mask */
        esi_kernel_mask_change(SIG_SETMASK, mask);
}

/* Returns the reserved signals that have no handler. Only sigwait() or signalfd() can be meant to take them. */
static esi_signal_set reserved_unhandled(void)
{
    esi_signal_set signals = atomic_load_explicit(&reserved, memory_order_relaxed) & node.blockable;
    for (int number = 1; number < NSIG; number++) {
        struct sigaction action;
        if (!(signals & ESI_SIGNAL_BIT(number)) || sigaction(number, NULL, &action) != 0)
            continue;
        if (action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN)
            signals &= ~ESI_SIGNAL_BIT(number);
    }
    return signals;
}

/* ---- a change ---- */

static esi_signal_set mask_apply(int how, esi_signal_set set, esi_signal_set before)
{
    if (how == SIG_BLOCK)
        return before | set;
    if (how == SIG_UNBLOCK)
        return before & ~set;
    esi_assert(how == SIG_SETMASK);
    return set;
}

/* Returns the signals that the process asks to receive. A call that only restores an earlier mask asks for none. */
static esi_signal_set mask_requested(int how, esi_signal_set set, esi_signal_set before)
{
    const esi_signal_set unlike_program = node.of_program & ~mask_apply(how, set, before);
    if (how == SIG_UNBLOCK) /* libraries block SIGPIPE around a write(), and then unblock it */
        return unlike_program | (set & ~(before & WRITE_SIGNALS));
    if (how == SIG_SETMASK && !set && !before) /* there is nothing to restore */
        return ~(WRITE_SIGNALS | reserved_unhandled());
    return unlike_program;
}

esi_signal_set esi_process_mask_change(int how, esi_signal_set set)
{
    const uint64_t process_id = mask_running_id();
    if (thread.owner != process_id)
        esi_process_mask_put(process_id, (struct esi_process_mask){0});
    set &= node.blockable;
    const struct esi_process_mask old = thread.mask;
    const esi_signal_set before = mask_blocked(old);
    const esi_signal_set after = mask_apply(how, set, before);
    thread.mask.changed = after ^ node.of_program;
    thread.mask.accepted |= mask_requested(how, set, before) & node.of_worker;

    const esi_signal_set withheld = mask_withheld(thread.mask);
    const esi_signal_set for_kernel =
        how == SIG_UNBLOCK ? set & ~withheld : (set & node.of_worker) | withheld;
    const esi_signal_set kernel_before = esi_kernel_mask_change(how, for_kernel);

    /* A signal that was raised while the process blocked it is due now. */
    const esi_signal_set for_starter = atomic_load_explicit(&reserved, memory_order_relaxed);
    const esi_signal_set due = before & ~after & withheld & ~(WRITE_SIGNALS | for_starter);
    if (due) {
        esi_kernel_mask_change(SIG_UNBLOCK, due);
        esi_kernel_mask_change(SIG_BLOCK, due);
    }

    /* For an accepted signal the kernel knows better: it blocks the signal while its handler runs. */
    return (before & ~old.accepted) | (kernel_before & ~mask_withheld(old));
}

/* ---- exposing the mask ---- */

/* Returns those of `signals` that the kernel must continue to block, since a failed write() may have left them. */
static esi_signal_set mask_discard_stale(esi_signal_set signals)
{
    const esi_signal_set stale = signals & WRITE_SIGNALS;
    return stale && esi_signals_discard(stale) < 0 ? stale : 0;
}

/* Returns those signals of a failed write() that would end the OS process, or are left from an earlier one. */
static esi_signal_set mask_harmful(esi_signal_set signals)
{
    static const int numbers[] = {SIGPIPE, SIGXFSZ};
    esi_signal_set fatal = 0;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) != 0 || action.sa_handler == SIG_DFL)
            fatal |= ESI_SIGNAL_BIT(numbers[i]);
    }
    return signals & (fatal | (WRITE_SIGNALS & esi_signals_pending()));
}

esi_signal_set esi_process_mask_expose(enum esi_mask_heir heir)
{
    if (heir == ESI_HEIR_PROGRAM)
        esi_worker_note_child();
    if (!esi_process_mask_applies())
        return NOT_EXPOSED;
    const struct esi_process_mask mask = mask_of(mask_running_id());
    const esi_signal_set opened = mask_withheld(mask) & ~mask_blocked(mask);
    const esi_signal_set kept = heir == ESI_HEIR_THREAD ? mask_harmful(opened) : mask_discard_stale(opened);
    const esi_signal_set for_starter = opened & atomic_load_explicit(&reserved, memory_order_relaxed);
    return esi_kernel_mask_change(SIG_SETMASK, mask_blocked(mask) | kept | for_starter);
}

const sigset_t *esi_process_mask_for_wait(const sigset_t *given, sigset_t *buffer)
{
    if (!given || !esi_process_mask_applies())
        return given;
    const esi_signal_set withheld = mask_withheld(mask_of(mask_running_id()));
    const esi_signal_set kept = withheld & (WRITE_SIGNALS | reserved_unhandled());
    *buffer = *given;
    esi_signal_set_write(esi_signal_set_read(given) | kept, buffer);
    return buffer;
}

void esi_process_mask_note_kernel_change(void)
{
    if (esi_worker_self() || !pthread_equal(pthread_self(), node.starter))
        return;
    atomic_store_explicit(&reserved, esi_kernel_mask_get() & ~node.of_program, memory_order_relaxed);
}

esi_signal_set esi_process_mask_expose_one(int number)
{
    if (number < 1 || number >= NSIG || !esi_process_mask_applies())
        return NOT_EXPOSED;
    const struct esi_process_mask mask = mask_of(mask_running_id());
    const esi_signal_set only = ESI_SIGNAL_BIT(number) & mask_withheld(mask) & ~mask_blocked(mask);
    if (!only)
        return NOT_EXPOSED;
    mask_discard_stale(only); /* at worst the handler runs twice */
    return esi_kernel_mask_change(SIG_UNBLOCK, only);
}

void esi_process_mask_hide(esi_signal_set kernel_mask)
{
    if (kernel_mask != NOT_EXPOSED)
        esi_kernel_mask_change(SIG_SETMASK, kernel_mask);
}
