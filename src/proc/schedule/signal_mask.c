/* signal_mask.c - pthread_sigmask(), sigprocmask() and uselocale() as a process's code calls them. Outside a
 * process they do the same as those of the C library. */
#include <errno.h>
#include "base/uninterrupted.h"
#include "proc/fault/fault.h"
#include "proc/fault/module_kind.h"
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
    h->process_mask = (struct esi_process_mask){0};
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

/* Gives the calling process a place for its mask during a wait. False: no memory. */
static bool thread_settings_reserve(void)
{
    struct esi_process *self = esi_enter_in_place();
    if (!self)
        return true;
    const bool has_memory = thread_settings_of(self) != NULL;
    esi_leave();
    return has_memory;
}

static bool how_is_valid(int how)
{
    return how == SIG_BLOCK || how == SIG_UNBLOCK || how == SIG_SETMASK;
}

/* For a caller whose mask is the kernel's. On a worker thread it may be a child of vfork(), which is not the process. */
static int sigmask_change_in_kernel(int how, const sigset_t *set, sigset_t *old)
{
    sigset_t wanted, before;
    if (set) /* outside the runtime, as `old` is written: a bad pointer is the caller's fault alone */
        wanted = *set;
    const bool may_be_process = esi_node.is_driven || esi_libc_is_static();
    struct esi_process *self = may_be_process ? esi_enter_in_place() : NULL;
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

int es_pthread_sigmask(int how, const sigset_t *set, sigset_t *old)
{
    if (!esi_process_mask_applies())
        return sigmask_change_in_kernel(how, set, old);
    const esi_signal_set wanted = set ? esi_signal_set_read(set) : 0;
    if (set && !how_is_valid(how))
        return EINVAL;
    if (set && !thread_settings_reserve())
        return ENOMEM;
    const esi_signal_set before = esi_process_mask_change(set ? how : SIG_BLOCK, wanted);
    if (old)
        esi_signal_set_write(before, old);
    return 0;
}

int es_sigprocmask(int how, const sigset_t *set, sigset_t *old)
{
    int error = es_pthread_sigmask(how, set, old);
    if (!error)
        return 0;
    *es_errno() = error;
    return -1;
}

static esi_function *original_pthread_sigmask, *original_sigprocmask;

/* Both functions return 0 for success. A library may hold a lock, so its bad pointer must end the node. It expects no
 * failure, so without memory its change lasts only until the process waits. */
static ESI_CHECK_CODE int library_change_mask(esi_function *original, int how, const sigset_t *set,
                                              sigset_t *old)
{
    if ((set && !how_is_valid(how)) || !esi_process_mask_applies()) {
        const int result = ((int (*)(int, const sigset_t *, sigset_t *))original)(how, set, old);
        if (set)
            esi_process_mask_note_kernel_change();
        return result;
    }
    uint32_t was_in_runtime = esi_uninterrupted_begin();
    const esi_signal_set wanted = set ? esi_signal_set_read(set) : 0;
    esi_uninterrupted_end(was_in_runtime);

    if (set)
        thread_settings_reserve();
    const esi_signal_set before = esi_process_mask_change(set ? how : SIG_BLOCK, wanted);

    was_in_runtime = esi_uninterrupted_begin();
    if (old)
        esi_signal_set_write(before, old);
    esi_uninterrupted_end(was_in_runtime);
    return 0;
}

static ESI_CHECK_CODE int library_pthread_sigmask(int how, const sigset_t *set, sigset_t *old)
{
    return library_change_mask(original_pthread_sigmask, how, set, old);
}

static ESI_CHECK_CODE int library_sigprocmask(int how, const sigset_t *set, sigset_t *old)
{
    return library_change_mask(original_sigprocmask, how, set, old);
}

static const struct esi_import mask_rows[] = {
    {.name = "pthread_sigmask",
     .replacement = (esi_function *)library_pthread_sigmask,
     .original = &original_pthread_sigmask},
    {.name = "sigprocmask",
     .replacement = (esi_function *)library_sigprocmask,
     .original = &original_sigprocmask},
    {.name = NULL},
};

const struct esi_layer esi_mask_layer = {
    .purpose = "gives each process its own signal mask",
    .scope = ESI_SCOPE_ALL,
    .rows = mask_rows,
};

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
    .purpose = "gives each process its own locale",
    .scope = ESI_SCOPE_ALL,
    .rows = locale_rows,
};
