/* signal_mask.c - pthread_sigmask(), sigprocmask() and uselocale() as a process's code calls them. Outside a
 * process they do the same as those of the C library. */
#include <errno.h>
#include "proc/fault/fault.h"
#include "proc/libc/check.h"
#include "proc/libc/ctype_cells.h"
#include "proc/libc/registry.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/thread_settings.h"

/* Returns the process's own signal mask and locale, which it has from now on; NULL: no memory. Call from: the
 * process itself. */
static struct esi_thread_settings *thread_settings_of(struct esi_process *self)
{
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra || extra->thread_settings)
        return extra ? extra->thread_settings : NULL;
    struct esi_thread_settings *h = esi_block_alloc(sizeof *h);
    if (!h)
        return NULL;
    h->has_mask = false;
    h->locale_of_thread = uselocale((locale_t)0);
    h->are_on = true;
    extra->thread_settings = h;
    self->has_thread_settings = true;
    return h;
}

/* False: no memory. */
static bool thread_settings_add_mask(struct esi_process *self)
{
    struct esi_thread_settings *h = thread_settings_of(self);
    if (h && !h->has_mask) {
        pthread_sigmask(SIG_SETMASK, NULL, &h->mask_of_thread);
        h->has_mask = true;
    }
    return h != NULL;
}

int es_pthread_sigmask(int how, const sigset_t *set, sigset_t *old)
{
    sigset_t wanted, before;
    if (set) /* outside the runtime, as `old` is written: a bad pointer is the caller's fault alone */
        wanted = *set;
    struct esi_process *self = esi_enter_in_place();
    if (self && set && how != SIG_UNBLOCK) {
        sigdelset(&wanted, esi_fault_kill_signal());
        esi_thread_spare_faults(&wanted);
    }
    bool has_memory = !self || !set || thread_settings_add_mask(self);
    int error = has_memory ? pthread_sigmask(how, set ? &wanted : NULL, &before) : ENOMEM;
    if (self)
        esi_leave();
    if (old && !error)
        *old = before;
    return error;
}

int es_sigprocmask(int how, const sigset_t *set, sigset_t *old)
{
    int error = es_pthread_sigmask(how, set, old);
    if (!error)
        return 0;
    *es_errno() = error;
    return -1;
}

locale_t es_uselocale(locale_t locale)
{
    struct esi_process *self = esi_enter_in_place();
    bool has_memory = !self || locale == (locale_t)0 || thread_settings_of(self);
    locale_t before = has_memory ? uselocale(locale) : (locale_t)0;
    if (self)
        esi_leave();
    if (!has_memory)
        *es_errno() = ENOMEM;
    if (self && locale)
        esi_ctype_cells_update();
    return before;
}

static esi_function *original_uselocale;

/* A library expects no failure, so without memory its locale stays the thread's. */
static ESI_CHECK_CODE locale_t library_uselocale(locale_t locale)
{
    struct esi_process *self = locale ? esi_enter_in_place() : NULL;
    if (self) {
        thread_settings_of(self);
        esi_leave();
    }
    locale_t before = ((__typeof__(uselocale) *)original_uselocale)(locale);
    if (self)
        esi_ctype_cells_update();
    return before;
}

static const struct esi_import locale_rows[] = {
    {.name = "uselocale", .replacement = (esi_function *)library_uselocale, .original = &original_uselocale},
    {.name = NULL},
};

const struct esi_layer esi_locale_layer = {
    .purpose = "keeps the locale with its process",
    .scope = ESI_SCOPE_ALL,
    .rows = locale_rows,
};
