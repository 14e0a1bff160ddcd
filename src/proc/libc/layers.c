/* proc/libc/layers.c - lists the layers of this folder, and notices new modules.
 *
 * dlopen() searches the paths of its caller, so no replacement can run after it. But a program reaches the code
 * of a new module by dlsym(). */
#include "proc/libc/layers.h"

#include <errno.h>
#include "base/uninterrupted.h"
#include "proc/affinity/notes.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/aborts.h"
#include "proc/libc/check.h"
#include "proc/libc/closes.h"
#include "proc/libc/ctype_cells.h"
#include "proc/libc/free_checks.h"
#include "proc/libc/jumps.h"
#include "proc/libc/locks.h"
#include "proc/libc/lookups.h"
#include "proc/libc/mask_users.h"
#include "proc/libc/redirect.h"
#include "proc/libc/signalfd.h"
#include "proc/libc/sort.h"
#include "proc/libc/stdio_checks.h"
#include "proc/libc/texts.h"
#include "proc/libc/times.h"
#include "proc/libc/tokens.h"
#include "proc/libc/trampoline.h"
#include "proc/node/fork.h"
#include "proc/schedule/condition_wait.h"
#include "proc/schedule/thread_settings.h"
#include "proc/schedule/worker.h"

/* The loads and unloads of modules up to the last complete update. */
static _Atomic(uint64_t) updated_change_count;

/* The runtime's own calls of dlsym() come here too. */
static __thread bool is_applying __attribute__((tls_model("initial-exec")));

static unsigned layers_scopes_of(const struct esi_dso *dso)
{
    if (esi_library_is_sanitizer(dso->name))
        return 0;
    if (esi_library_cooperates(dso->name))
        return ESI_SCOPE_BIT(ESI_SCOPE_ALL) | ESI_SCOPE_BIT(ESI_SCOPE_COOPERATING);
    return ESI_SCOPE_BIT(ESI_SCOPE_ALL);
}

bool esi_layers_apply(void)
{
    const unsigned scopes = ESI_SCOPE_BIT(ESI_SCOPE_ALL) | ESI_SCOPE_BIT(ESI_SCOPE_COOPERATING);
    const uint32_t before = esi_uninterrupted_begin();
    is_applying = true;
    const bool is_complete = esi_libc_redirect_all(scopes, layers_scopes_of);
    is_applying = false;
    esi_closes_note_modules();
    esi_uninterrupted_end(before);
    return is_complete;
}

ESI_CHECK_CODE void esi_layers_update(void)
{
    if (is_applying ||
        esi_fork_is_child()) /* a thread that is gone may hold the lock of the list of modules */
        return;
    const uint32_t before = esi_uninterrupted_begin();
    const int saved_errno = errno;
    const struct esi_dso executable = esi_dso_executable();
    const uint64_t change_count = executable.load_count + executable.unload_count;
    /* A module that keeps its slots also stays unknown, and so counts as the holder of a lock. */
    if (change_count != updated_change_count && esi_layers_apply()) {
        esi_module_kinds_update();
        updated_change_count = change_count;
    }
    esi_node_set_hazard(ESI_HAZARD_UNKNOWN_MODULE, change_count != updated_change_count);
    errno = saved_errno;
    esi_uninterrupted_end(before);
}

ESI_TRAMPOLINE(esi_layers_dlsym, esi_layers_update);
ESI_TRAMPOLINE(esi_layers_dlvsym, esi_layers_update);

/* Another module may get the same addresses. */
static esi_function *original_dlclose;
static ESI_CHECK_CODE int layers_dlclose(void *handle)
{
    const int result = ((int (*)(void *))original_dlclose)(handle);
    if (result == 0)
        esi_layers_update();
    return result;
}

static const struct esi_import loader_rows[] = {
    {.name = "dlsym", .replacement = esi_layers_dlsym, .original = &esi_layers_dlsym_original},
    {.name = "dlvsym", .replacement = esi_layers_dlvsym, .original = &esi_layers_dlvsym_original},
    {.name = "dlclose", .replacement = (esi_function *)layers_dlclose, .original = &original_dlclose},
    {.name = NULL},
};

static const struct esi_layer loader_layer = {
    .purpose = "detects loaded and unloaded modules",
    .scope = ESI_SCOPE_ALL,
    .rows = loader_rows,
};

static const struct esi_import header_rows[] = {
    {.name = "abort"},
    {.name = "__assert_fail"},
    {.name = "__errno_location"},
    {.name = "pthread_self"},
    {.name = "uselocale"},
    {.name = "pthread_sigmask"},
    {.name = "sigprocmask"},
    {.name = "pthread_exit"},
    {.name = "thrd_exit"},
    {.name = "__pthread_register_cancel"},
    {.name = "__pthread_unregister_cancel"},
    {.name = "__pthread_unwind_next"},
    {.name = NULL},
};

static const struct esi_layer header_layer = {
    .purpose = "acts on the process instead of its thread",
    .scope = ESI_SCOPE_HEADER,
    .rows = header_rows,
};

__attribute__((constructor(101))) void esi_layers_register(void)
{
    if (esi_libc_find(loader_rows->name))
        return;
    esi_libc_register(&header_layer);
    esi_libc_register(&loader_layer);
    esi_libc_register(&esi_abort_layer);
    esi_libc_register(&esi_assert_layer);
    esi_libc_register(&esi_close_layer);
    esi_libc_register(&esi_condition_layer);
    esi_libc_register(&esi_ctype_layer);
    esi_libc_register(&esi_fork_layer);
    esi_libc_register(&esi_free_layer);
    esi_libc_register(&esi_jump_layer);
    esi_libc_register(&esi_locale_layer);
    esi_libc_register(&esi_lock_layer);
    esi_libc_register(&esi_lookup_layer);
    esi_libc_register(&esi_marked_note_layer);
    esi_libc_register(&esi_note_layer);
    esi_libc_register(&esi_mask_layer);
    esi_libc_register(&esi_mask_user_layer);
    esi_libc_register(&esi_signalfd_layer);
    esi_libc_register(&esi_sort_layer);
    esi_libc_register(&esi_stdio_layer);
    esi_libc_register(&esi_text_layer);
    esi_libc_register(&esi_time_layer);
    esi_libc_register(&esi_token_layer);
}
