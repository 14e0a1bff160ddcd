/* proc/libc/signalfd.c - replaces signalfd(), to warn a process whose descriptor will not get its signals.
 *
 * The descriptor gets only the signals that all threads block, and a process cannot block one in the thread that
 * started the node. */
#include "proc/libc/signalfd.h"

#include <signal.h>
#include "base/log.h"
#include "proc/node/os_signal.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

typedef int signalfd_function(int, const sigset_t *, int);

static esi_function *original;

/* Returns a signal of `mask` that goes to another thread, or 0. */
static int signalfd_first_missed(const sigset_t *mask)
{
    for (int number = 1; number < NSIG; number++) {
        const bool can_be_blocked = number != SIGKILL && number != SIGSTOP;
        if (can_be_blocked && sigismember(mask, number) == 1 && !esi_os_signal_was_blocked(number))
            return number;
    }
    return 0;
}

static int signalfd_checked(int fd, const sigset_t *mask, int flags)
{
    const int result = ((signalfd_function *)original)(fd, mask, flags);
    if (result < 0 || !esi_worker_here())
        return result;
    const int missed = signalfd_first_missed(mask);
    if (!missed || !esi_enter())
        return result;
    esi_log_limited(
        1, ESI_LOG_WARNING,
        "signalfd() will not get signal %d, which the thread that started the node does not block: "
        "use es_os_signal_subscribe(), or block the signal in main() before the node starts",
        missed);
    esi_leave();
    return result;
}

static const struct esi_import signalfd_rows[] = {
    {.name = "signalfd", .replacement = (esi_function *)signalfd_checked, .original = &original},
    {.name = NULL},
};

const struct esi_layer esi_signalfd_layer = {
    .purpose = "warns if the descriptor will not receive a requested signal",
    .scope = ESI_SCOPE_MARKED,
    .rows = signalfd_rows,
    .only_checks = true,
};
