/* proc/schedule/thread_settings.h - the signal mask and the locale that a process has set and keeps when it
 * changes threads.
 *
 * Few processes have them. They call uselocale() or pthread_sigmask(), which engset/mark.h redirects to this
 * module. A library's calls are redirected too, since a kill may keep it from restoring what it has changed. */
#ifndef PROC_SCHEDULE_THREAD_SETTINGS_H
#define PROC_SCHEDULE_THREAD_SETTINGS_H

#include <locale.h>
#include <signal.h>
#include <stdbool.h>
#include "proc/libc/process_mask.h"

struct esi_process;

struct esi_thread_settings {
    struct esi_process_mask process_mask; /* while it does not run */
    /* Where no such mask applies: the process's while it does not run; the thread's while it runs. */
    sigset_t mask, mask_of_thread;
    locale_t locale, locale_of_thread;
    bool has_mask; /* otherwise a switch needs no system call */
    bool are_on;
};

extern const struct esi_layer esi_locale_layer, esi_mask_layer;

/* Sets the mask and the locale of `p` in this thread, before `p` continues. Call from: its worker. */
__attribute__((cold)) void esi_thread_settings_on(struct esi_process *p);

/* Restores the thread's own mask and locale after `p` has left. Does nothing if those of `p` are not set.
 * Call from: the same worker. */
__attribute__((cold)) void esi_thread_settings_off(struct esi_process *p);

/* Frees the mask and the locale of `p`, which ends, on its own stack or without one. On its behalf. */
__attribute__((cold)) void esi_thread_settings_end(struct esi_process *p);

#endif
