/* link_register.c - registers this module's functions with proc/, before main(). */
#include <engset/link.h>

#include "link/alias.h"
#include "link/link.h"
#include "link/monitor.h"
#include "link/name.h"
#include "link/parent_exit.h"
#include "link/registry.h"
#include "link/timer.h"
#include "proc/node/hooks.h"

/* See esi_alias_admits_hook. */
static enum esi_alias_answer alias_admits(struct esi_process *self, uint64_t ref_id)
{
    bool ends_monitor;
    enum esi_alias_answer answer = esi_alias_admits(self, ref_id, &ends_monitor);
    if (answer != ESI_ALIAS_REFUSES && ends_monitor)
        esi_monitor_remove(self, ref_id);
    return answer;
}

/* Removes the entries of a process that ends from the module's tables. */
static void link_register_forget(struct esi_process *self)
{
    esi_name_forget(self);
    esi_registry_forget(self);
    esi_timers_forget(self);
}

/* A call of this function makes the linker include this file, which it would otherwise leave out. */
void esi_link_is_wanted(void)
{
}

static struct esi_node_hooks hooks = {.without_processes = esi_timers_forget_all, .trim = esi_timers_trim};

__attribute__((constructor(150))) static void link_register(void)
{
    esi_name_hooks.find = esi_name_find;
    esi_name_hooks.give = esi_name_give;
    esi_name_hooks.find_via = esi_registry_find;
    esi_link_hooks.spawn_link = esi_link_spawn;
    esi_link_hooks.spawn_monitor = esi_monitor_spawn;
    esi_link_hooks.watcher = esi_monitor_watcher;
    esi_link_hooks.signal_children = esi_parent_exit_send;
    esi_alias_admits_hook = alias_admits;
    esi_timer_rings_hook = esi_timer_send;
    esi_send_exit_hook = esi_send_exit;
    esi_known_process_ends_hook = link_register_forget;
    esi_node_hooks_add(&hooks);
}
