/* platform/signal_set.h - sets of signals as the kernel has them, and the kernel's mask of the calling thread.
 *
 * No replacement of pthread_sigmask() sees these calls. All are async-signal-safe and preserve errno. */
#ifndef PLATFORM_SIGNAL_SET_H
#define PLATFORM_SIGNAL_SET_H

#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef uint64_t esi_signal_set;

#define ESI_SIGNAL_BIT(number) ((esi_signal_set)1 << ((number)-1))

/* libc passes a sigset_t to the kernel, which uses its first word. */
static inline esi_signal_set esi_signal_set_read(const sigset_t *set)
{
    esi_signal_set bits;
    memcpy(&bits, set, sizeof bits);
    return bits;
}

static inline void esi_signal_set_write(esi_signal_set bits, sigset_t *out)
{
    memcpy(out, &bits, sizeof bits);
}

/* Returns the mask before the change. `how` is valid. */
static inline esi_signal_set esi_kernel_mask_change(int how, esi_signal_set set)
{
    esi_signal_set before = 0;
    (void)syscall(SYS_rt_sigprocmask, how, &set, &before, sizeof set); /* the arguments are valid */
    return before;
}

static inline esi_signal_set esi_kernel_mask_get(void)
{
    return esi_kernel_mask_change(SIG_BLOCK, 0);
}

/* Returns the signals that are pending for the calling thread; all if /proc does not tell. */
esi_signal_set esi_signals_pending(void);

/* Discards those of `signals` that are pending for the calling thread, and returns their number. -1: no descriptor is free. */
int esi_signals_discard(esi_signal_set signals);

#endif
