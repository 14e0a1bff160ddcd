/* proc/fault/chain.c - keeps the earlier actions of the fault signals, and calls their handlers as the kernel would. */
#include "proc/fault/chain.h"

#include <ucontext.h>
#include "base/uninterrupted.h"
#include "platform/dso.h"
#include "platform/imports.h"
#include "platform/signal_set.h"
#include "platform/spin.h"
#include "proc/fault/libc_code.h"

struct earlier {
    int signo;
    struct sigaction action; /* guarded by `lock` while the node runs */
    /* A sanitizer's handler always ends the program, so it runs after the dump. */
    bool is_sanitizer;
};

static struct earlier earliers[] = {{.signo = SIGSEGV}, {.signo = SIGBUS},  {.signo = SIGFPE},
                                    {.signo = SIGILL},  {.signo = SIGTRAP}, {.signo = SIGABRT}};
enum { FAULT_SIGNALS = sizeof earliers / sizeof *earliers };

/* Only handlers of faults take it, for the copy of one action. */
static struct esi_spin lock;

static struct sigaction ours;
static struct esi_libc_set abort_code;

/* The earlier handler that has interrupted a process in this thread. */
static __thread struct {
    bool is_running;
    esi_signal_set blocked; /* for it alone */
} handler __attribute__((tls_model("initial-exec")));

/* ---- the earlier actions ---- */

static struct earlier *earlier_of(int signo)
{
    struct earlier *earlier = earliers;
    while (earlier->signo != signo)
        earlier++;
    return earlier;
}

static struct sigaction earlier_get(const struct earlier *earlier)
{
    esi_spin_lock(&lock);
    const struct sigaction action = earlier->action;
    esi_spin_unlock(&lock);
    return action;
}

static void earlier_set(struct earlier *earlier, struct sigaction action)
{
    esi_spin_lock(&lock);
    earlier->action = action;
    esi_spin_unlock(&lock);
}

static void earlier_set_default(struct earlier *earlier)
{
    earlier_set(earlier, (struct sigaction){.sa_handler = SIG_DFL});
}

static bool action_has_handler(const struct sigaction *action)
{
    return action->sa_handler != SIG_DFL && action->sa_handler != SIG_IGN;
}

static bool action_is_of_sanitizer(const struct sigaction *action)
{
    struct esi_dso dso;
    if (!action_has_handler(action) || !esi_dso_at((const void *)action->sa_handler, &dso))
        return false;
    return esi_dso_holds(&dso, (const void *)esi_import_definition("__sanitizer_set_death_callback"));
}

void esi_chain_start(const struct sigaction *action)
{
    if (!abort_code.count)
        esi_libc_set_add(&abort_code, (const char *const[]){"abort", NULL}, false);
    esi_spin_init(&lock);
    ours = *action;
    for (struct earlier *earlier = earliers; earlier < earliers + FAULT_SIGNALS; earlier++) {
        sigaction(earlier->signo, NULL, &earlier->action);
        earlier->is_sanitizer = action_is_of_sanitizer(&earlier->action);
        sigaction(earlier->signo, &ours, NULL);
    }
}

bool esi_chain_restore(int signo)
{
    const struct sigaction *action =
        &earlier_of(signo)->action; /* in a child of fork() the lock may stay held */
    sigaction(signo, action, NULL);
    return action_has_handler(action);
}

void esi_chain_stop(void)
{
    for (int i = 0; i < FAULT_SIGNALS; i++)
        esi_chain_restore(earliers[i].signo);
}

/* ---- calling a handler ---- */

/* Leaves the handler's mask in place, until the node's handler returns. */
static void handler_call(const struct sigaction *action, siginfo_t *info, ucontext_t *context)
{
    const esi_signal_set interrupted = esi_signal_set_read(&context->uc_sigmask);
    esi_signal_set blocked = esi_signal_set_read(&action->sa_mask);
    if (!(action->sa_flags & SA_NODEFER))
        blocked |= ESI_SIGNAL_BIT(info->si_signo);

    const uint32_t was_in_runtime = esi_uninterrupted_begin();
    if (!was_in_runtime) {
        handler.is_running = true;
        handler.blocked = blocked & ~interrupted;
    }
    esi_kernel_mask_change(SIG_SETMASK, interrupted | blocked);
    if (action->sa_flags & SA_SIGINFO)
        action->sa_sigaction(info->si_signo, info, context);
    else
        action->sa_handler(info->si_signo);
    esi_kernel_mask_change(SIG_BLOCK, esi_signal_set_read(&ours.sa_mask));
    if (!was_in_runtime)
        esi_chain_forget();
    esi_uninterrupted_end(was_in_runtime);
}

void esi_chain_forget(void)
{
    handler.is_running = false;
}

/* longjmp() restores no mask, and a fault whose signal is blocked ends the OS process. */
void esi_chain_before_jump(void)
{
    if (!handler.is_running)
        return;
    esi_chain_forget();
    esi_kernel_mask_change(SIG_UNBLOCK, handler.blocked);
    esi_uninterrupted_end(0);
}

static bool chain_is_installed(int signo)
{
    struct sigaction now;
    sigaction(signo, NULL, &now);
    return now.sa_sigaction == ours.sa_sigaction;
}

/* A handler may install itself again, or the default action. That becomes the earlier action. */
static void chain_reinstall(struct earlier *earlier)
{
    struct sigaction replaced;
    sigaction(earlier->signo, &ours, &replaced);
    if (replaced.sa_sigaction != ours.sa_sigaction)
        earlier_set(earlier, replaced);
}

/* ---- what follows the handler ---- */

/* abort() ends the program also if the signal is handled or ignored. */
static bool signal_is_from_abort(const siginfo_t *info, const void *context)
{
    enum { LIBC_FRAMES_BYTES = 16 << 10 };
    if (info->si_signo != SIGABRT)
        return false;
    const struct esi_frame at = esi_frame_of_context(context);
    struct esi_libc_call call;
    esi_libc_call_find(at, (struct esi_stack_span){at.sp, at.sp + LIBC_FRAMES_BYTES}, &call);
    for (int i = 0; i < call.count; i++) { /* the inner frames are enough */
        if (esi_libc_set_holds(&abort_code, call.places[i]))
            return true;
    }
    return false;
}

/* A handler gives up by raising its signal with the default action. That signal is dropped, so that the dump
 * describes the original fault. */
static bool signal_is_raised_to_end(const struct earlier *earlier)
{
    if (earlier_get(earlier).sa_handler != SIG_DFL)
        return false;
    return esi_signals_discard(ESI_SIGNAL_BIT(earlier->signo)) > 0;
}

bool esi_chain_pass(siginfo_t *info, void *context)
{
    struct earlier *earlier = earlier_of(info->si_signo);
    const struct sigaction action = earlier_get(earlier);
    if (earlier->is_sanitizer || action.sa_handler == SIG_DFL)
        return false;

    bool is_fatal = signal_is_from_abort(info, context);
    if (action.sa_handler == SIG_IGN) {
        is_fatal |= info->si_code > 0; /* the kernel does not ignore the fault of an instruction */
    } else {
        /* A handler from after the node's start may have called ours, and keeps its place. */
        const bool was_installed = chain_is_installed(earlier->signo);
        if (action.sa_flags & (int)SA_RESETHAND)
            earlier_set_default(earlier);
        handler_call(&action, info, context);
        if (was_installed)
            chain_reinstall(earlier);
        is_fatal |= signal_is_raised_to_end(earlier);
    }
    if (is_fatal)
        earlier_set_default(earlier);
    return !is_fatal;
}
