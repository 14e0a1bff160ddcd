/* os_signal.c - turns OS signals into messages.
 *
 * Worker threads block the signals, so the handler interrupts no process. The watchdog unblocks a signal that has
 * had a subscriber, because all threads of the program may block it. */
#include "proc/node/os_signal.h"

#include <engset/match.h>
#include <engset/os_signal.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/log.h"
#include "base/map.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

ES_ATOMS(os_signal);

static const int numbers[] = {SIGHUP, SIGUSR1, SIGUSR2};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

struct os_signal {
    _Atomic(bool) is_pending;
    _Atomic(bool) is_taken;            /* it has had a subscriber. Written under the lock */
    struct sigaction before;           /* the action before it was taken */
    bool is_unblocked, is_drop_logged; /* the watchdog's */
};

static struct os_signal signals[NUMBERS];
static void (*_Atomic wake_watchdog)(void);
static sigset_t blocked_at_start;

/* Guards `subscriptions` and the changes of actions. The watchdog sends under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_map subscriptions; /* the key is {number, pid id}; each node belongs to its process */

static struct os_signal *os_signal_find(int number)
{
    for (int i = 0; i < NUMBERS; i++)
        if (numbers[i] == number)
            return &signals[i];
    return NULL;
}

void esi_os_signal_handler(int number)
{
    int *const error = __errno_location();
    const int error_before = *error;
    os_signal_find(number)->is_pending = true;
    void (*wake)(void) = wake_watchdog;
    if (wake)
        wake();
    *error = error_before;
}

/* ---- subscribing ---- */

/* Installs the handler. False: the program has one. Under the lock. */
static bool os_signal_take(struct os_signal *signal, int number)
{
    const struct sigaction ours = {.sa_handler = esi_os_signal_handler, .sa_flags = SA_RESTART | SA_ONSTACK};
    struct sigaction now;
    sigaction(number, NULL, &now);
    if (now.sa_handler != SIG_DFL && now.sa_handler != SIG_IGN && now.sa_handler != esi_os_signal_handler)
        return false;
    if (!signal->is_taken)
        signal->before = now;
    sigaction(number, &ours, NULL);
    signal->is_taken = true;
    wake_watchdog();
    return true;
}

/* A stranded process may end after its node, whose stop has emptied the map. */
static void subscription_free(void *resource)
{
    struct esi_map_node *subscription = resource;
    esi_enter();
    pthread_mutex_lock(&lock);
    if (esi_map_find(&subscriptions, subscription->key) == subscription)
        esi_map_remove(&subscriptions, subscription);
    pthread_mutex_unlock(&lock);
    esi_free(subscription);
    esi_leave();
}

/* Under the lock. */
static es_err subscription_add(struct esi_process *self, int number)
{
    const struct esi_key key = {(uint64_t)number, self->id};
    if (esi_map_find(&subscriptions, key))
        return ES_OK;
    struct esi_map_node *subscription = esi_alloc_zeroed(1, sizeof *subscription);
    if (!subscription || esi_own(self, subscription, subscription_free) != ES_OK) {
        esi_free(subscription);
        return ES_ENOMEM;
    }
    esi_map_insert(&subscriptions, subscription, key);
    return ES_OK;
}

static es_err os_signal_subscribe(struct esi_process *self, int number)
{
    struct os_signal *signal = os_signal_find(number);
    if (!signal)
        return esi_fail(self, ES_EINVAL, "os_signal_subscribe: %d is not SIGHUP, SIGUSR1 or SIGUSR2", number);
    pthread_mutex_lock(&lock);
    const bool is_ours = esi_node.is_sim || os_signal_take(signal, number);
    const es_err error = is_ours ? subscription_add(self, number) : ES_EEXIST;
    pthread_mutex_unlock(&lock);
    if (error == ES_OK)
        return ES_OK;
    return esi_fail(self, error, "os_signal_subscribe: SIG%s: %s", sigabbrev_np(number),
                    is_ours ? es_strerror(error) : "the program has a handler for it; set SIG_DFL first");
}

es_err es_os_signal_subscribe(int number)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_ENOPROC;
    const es_err error = os_signal_subscribe(self, number);
    esi_leave();
    return error;
}

/* ---- delivering ---- */

static void os_signal_unblock(struct os_signal *signal, int number)
{
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, number);
    pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    signal->is_unblocked = true;
}

/* Only the first of a series of dropped signals is logged. */
static void os_signal_send(struct os_signal *signal, int number)
{
    int count = 0, failures = 0;
    struct esi_key key = {(uint64_t)number, 0};
    pthread_mutex_lock(&lock);
    for (const struct esi_map_node *it;
         (it = esi_map_next_after(&subscriptions, key)) && it->key.a == key.a;) {
        const es_pid subscriber = {.id = it->key.b};
        key = it->key;
        count++;
        if (es_send(subscriber, ES_TUPLE(os_signal, number)) != ES_OK)
            failures++;
    }
    pthread_mutex_unlock(&lock);
    if (failures)
        esi_log_limited(1, ESI_LOG_ERROR, "SIG%s could not be sent to %d of its %d subscribers",
                        sigabbrev_np(number), failures, count);
    if (!count && !signal->is_drop_logged)
        esi_log(ESI_LOG_NOTICE, "SIG%s is dropped: no process has called es_os_signal_subscribe() for it",
                sigabbrev_np(number));
    signal->is_drop_logged = !count;
}

void esi_os_signals_deliver(void)
{
    for (int i = 0; i < NUMBERS; i++) {
        struct os_signal *signal = &signals[i];
        if (signal->is_taken && !signal->is_unblocked)
            os_signal_unblock(signal, numbers[i]);
        if (signal->is_pending && atomic_exchange(&signal->is_pending, false))
            os_signal_send(signal, numbers[i]);
    }
}

/* ---- start and stop ---- */

void esi_os_signals_start(void (*wake)(void))
{
    pthread_sigmask(SIG_SETMASK, NULL, &blocked_at_start);
    for (int i = 0; i < NUMBERS; i++)
        signals[i].is_pending = signals[i].is_unblocked = signals[i].is_drop_logged = false;
    wake_watchdog = wake;
}

void esi_os_signals_stop(void)
{
    pthread_mutex_lock(&lock);
    for (int i = 0; i < NUMBERS; i++) {
        struct sigaction now;
        if (signals[i].is_taken && sigaction(numbers[i], NULL, &now) == 0 &&
            now.sa_handler == esi_os_signal_handler)
            sigaction(numbers[i], &signals[i].before, NULL);
        signals[i].is_taken = false;
    }
    esi_map_init(&subscriptions);
    pthread_mutex_unlock(&lock);
}

bool esi_os_signal_was_blocked(int number)
{
    return sigismember(&blocked_at_start, number) == 1;
}

/* ---- a restart ---- */

static bool os_signal_has_default_action(int number)
{
    struct sigaction now;
    return sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_DFL;
}

void esi_os_signals_survived(sigset_t *out)
{
    sigemptyset(out);
    for (int i = 0; i < NUMBERS; i++) {
        if (!os_signal_has_default_action(numbers[i]) || esi_os_signal_was_blocked(numbers[i]))
            sigaddset(out, numbers[i]);
    }
}

void esi_os_signals_adopt_blocked(void)
{
    const struct sigaction ours = {.sa_handler = esi_os_signal_handler, .sa_flags = SA_RESTART};
    sigset_t mask;
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    for (int i = 0; i < NUMBERS; i++) {
        if (sigismember(&mask, numbers[i]) == 1 && os_signal_has_default_action(numbers[i]))
            sigaction(numbers[i], &ours, NULL);
        sigdelset(&mask, numbers[i]);
    }
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
}
