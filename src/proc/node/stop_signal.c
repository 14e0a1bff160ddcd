/* stop_signal.c - handles the OS signals that would end a running node.
 *
 * It installs handlers instead of SIG_IGN, because child programs would inherit SIG_IGN. */
#include "proc/node/stop_signal.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <unistd.h>
#include "proc/node/fork.h"
#include "proc/node/os_signal.h"

/* The real errno: it belongs to the handler's thread, which does not change during the handler. */
#undef errno
#define errno (*__errno_location())

static const int numbers[] = {SIGTERM, SIGINT, SIGPIPE, SIGHUP, SIGUSR1};
enum { NUMBERS = sizeof numbers / sizeof *numbers, STOPS = 2 /* the first two stop the node */ };

static bool is_ours[NUMBERS];
static void (*on_stop)(void);
static _Atomic(bool) is_started; /* on_stop is that of the node that runs */
static volatile sig_atomic_t was_told[STOPS];

/* The second signal has its default action (SA_RESETHAND). The kernel does not apply the default action to
 * the first OS process of a container (PID 1). There this handler ends the OS process, with the status
 * that a shell gives. */
static void stops(int number)
{
    int before = errno;
    int i = number == numbers[0] ? 0 : 1;
    if (esi_fork_is_copy()) { /* it has no node to stop */
        signal(number, SIG_DFL);
        raise(number);
        return;
    }
    if (was_told[i])
        _exit(128 + number);
    was_told[i] = true;
    on_stop();
    errno = before;
}

static void stop_signal_does_nothing(int number)
{
    (void)number;
}

static sighandler_t stop_signal_handler_of(int index)
{
    if (index < STOPS)
        return stops;
    return numbers[index] == SIGPIPE ? stop_signal_does_nothing : esi_os_signal_handler;
}

void esi_stop_signal_start(void (*stop)(void))
{
    const int once = getpid() == 1 ? 0 : (int)SA_RESETHAND;
    on_stop = stop;
    is_started = true;
    was_told[0] = was_told[1] = false;
    for (int i = 0; i < NUMBERS; i++) {
        struct sigaction now,
            ours = {.sa_handler = stop_signal_handler_of(i), .sa_flags = SA_RESTART | (i < STOPS ? once : 0)};
        is_ours[i] = sigaction(numbers[i], NULL, &now) == 0 && now.sa_handler == SIG_DFL &&
                     sigaction(numbers[i], &ours, NULL) == 0;
    }
}

bool esi_stop_signal_request(void)
{
    struct sigaction now;
    if (sigaction(SIGTERM, NULL, &now) == 0 && now.sa_handler != stops && now.sa_handler != SIG_DFL &&
        now.sa_handler != SIG_IGN)
        return kill(getpid(), SIGTERM) == 0;
    if (!is_started)
        return false;
    on_stop();
    return true;
}

void esi_stop_signal_end(void)
{
    is_started = false;
    for (int i = 0; i < NUMBERS; i++) {
        struct sigaction now, usual = {.sa_handler = SIG_DFL};
        if (is_ours[i] && sigaction(numbers[i], NULL, &now) == 0 &&
            now.sa_handler == stop_signal_handler_of(i))
            sigaction(numbers[i], &usual, NULL);
        is_ours[i] = false;
    }
}
