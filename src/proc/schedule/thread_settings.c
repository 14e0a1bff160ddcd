/* thread_settings.c - keeps a process's signal mask and locale when it changes threads.
 *
 * Outside a process the three public functions do the same as those of the C library. */
#include <errno.h>
#include <locale.h>
#include <signal.h>
#include "proc/fault/fault.h"
#include "proc/process/process.h"
#include "proc/schedule/thread_settings.h"
#include "proc/schedule/worker.h"

void esi_thread_settings_on(struct esi_process *p)
{
    struct esi_thread_settings *h = p->extra->thread_settings;
    if (h->has_mask)
        pthread_sigmask(SIG_SETMASK, &h->mask, &h->mask_of_thread);
    esi_process_mask_put(p->id, h->process_mask);
    h->locale_of_thread = uselocale(h->locale);
    h->are_on = true;
}

static void thread_settings_free(struct esi_process *p)
{
    p->has_thread_settings = false;
    esi_block_free(p->extra->thread_settings, sizeof(struct esi_thread_settings));
    p->extra->thread_settings = NULL;
}

void esi_thread_settings_off(struct esi_process *p)
{
    struct esi_thread_settings *h = p->extra ? p->extra->thread_settings : NULL;
    if (!h || !h->are_on)
        return;
    if (h->has_mask)
        pthread_sigmask(SIG_SETMASK, &h->mask_of_thread, &h->mask);
    h->process_mask = esi_process_mask_take(p->id);
    h->locale = uselocale(h->locale_of_thread);
    h->are_on = false;
    const bool has_own_mask = h->has_mask || h->process_mask.changed || h->process_mask.accepted;
    if (!has_own_mask && h->locale == h->locale_of_thread) /* it has restored both, as libraries do */
        thread_settings_free(p);
}

void esi_thread_settings_end(struct esi_process *p)
{
    struct esi_worker *w = esi_worker_self();
    if (w && atomic_load_explicit(&w->current, memory_order_relaxed) == p)
        esi_thread_settings_off(p);
    if (p->has_thread_settings)
        thread_settings_free(p);
}
