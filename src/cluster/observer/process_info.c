/* process_info.c - describes this node and its processes for the tools of other nodes. */
#include "cluster/observer/process_info.h"

#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <string.h>
#include <unistd.h>
#include "backtrace/symbol.h"
#include "base/uninterrupted.h"
#include "base/utf8.h"
#include "cluster/io/group_leader.h"
#include "inspect/process.h"
#include "platform/clock.h"
#include "platform/proc_self.h"
#include "proc/node/status.h"
#include "proc/process/process.h"
#include "proc/process/table.h"

ES_ATOMS(running, runnable, waiting, suspended, exiting, engset, normal_, high_, low_, max_, priority_);
ES_ATOMS(registered_name, status, message_queue_len, trap_exit, group_leader, reductions, memory,
         initial_call, current_function, current_stacktrace, priority, links, monitors, monitored_by,
         dictionary, messages, error_handler, total_heap_size, heap_size, stack_size, garbage_collection,
         suspending, binary, parent, label, current_location, message_queue_data, on_heap, backtrace_);
ES_ATOMS(catchlevel, trace, last_calls, sequential_trace_token);
ES_ATOMS(total, processes, processes_used, system_, atom_, atom_used, code, ets);

void esi_build_string(es_builder *b, const char *text)
{
    es_build_list(b);
    for (const char *end = text + strlen(text); text < end;) {
        uint32_t character = (unsigned char)*text; /* stays if the byte is not valid UTF-8 */
        const unsigned size = esi_utf8_decode(text, (size_t)(end - text), &character);
        es_build(b, character);
        text += size ? size : 1;
    }
    es_build_end(b);
}

/* ---- functions ---- */

static void find_function(const void *function, struct esi_symbol *symbol)
{
    uint32_t before = esi_uninterrupted_begin();
    esi_symbol_find((uintptr_t)function, false, symbol);
    esi_uninterrupted_end(before);
}

static es_atom name_of_function(const void *function)
{
    struct esi_symbol symbol = {0};
    es_atom name = es_am_undefined;
    find_function(function, &symbol);
    if (symbol.function[0] && es_atom_make(symbol.function, strlen(symbol.function), &name) != ES_OK)
        name = es_am_undefined;
    return name;
}

void esi_build_function(es_builder *b, const void *function)
{
    es_build(b, ES_TUPLE(engset, name_of_function(function), 1));
}

void esi_name_process(const es_info *info, char *out, size_t size)
{
    struct esi_symbol symbol = {0};
    if (info->name.w) {
        snprintf(out, size, "%s", es_atom_text(info->name));
        return;
    }
    find_function(info->function, &symbol);
    snprintf(out, size, "engset:%s/1", symbol.function[0] ? symbol.function : "unknown");
}

/* ---- items of a process ---- */

static es_atom state_of(const es_info *info)
{
    static const es_atom *const states[] = {
        [ES_STATE_RUNNING] = &running,     [ES_STATE_RUNNABLE] = &runnable,  [ES_STATE_WAITING] = &waiting,
        [ES_STATE_SUSPENDED] = &suspended, [ES_STATE_HIBERNATED] = &waiting, [ES_STATE_EXITING] = &exiting,
        [ES_STATE_STRANDED] = &exiting};
    return *states[info->state];
}

static es_atom priority_of(const es_info *info)
{
    static const es_atom *const priorities[] = {[ES_PRIORITY_NORMAL] = &normal_,
                                                [ES_PRIORITY_LOW] = &low_,
                                                [ES_PRIORITY_HIGH] = &high_,
                                                [ES_PRIORITY_MAX] = &max_};
    return *priorities[info->priority];
}

static es_pid leader_of(const es_info *info)
{
    es_pid remote = esi_group_leader_of(info->pid);
    return es_pid_is_none(remote) ? info->group_leader : remote;
}

/* Adds the value of a numeric item. Returns false if `key` is not one. */
static bool build_number(es_builder *b, const es_info *info, es_atom key)
{
    const struct {
        const es_atom *key;
        int64_t value;
    } numbers[] = {{&message_queue_len, info->messages},
                   {&reductions, info->reductions},
                   {&memory, info->memory_bytes},
                   {&total_heap_size, info->memory_bytes / 8},
                   {&heap_size, info->memory_bytes / 8},
                   {&stack_size, 0},
                   {&catchlevel, 0},
                   {&trace, 0}};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (es_atom_equal(*numbers[i].key, key)) {
            es_build(b, numbers[i].value);
            return true;
        }
    return false;
}

/* Lists that this node does not publish are empty. */
static bool is_empty_list(es_atom key)
{
    const es_atom keys[] = {
        links,      monitors,           monitored_by, dictionary,         messages,
        suspending, garbage_collection, binary,       current_stacktrace, sequential_trace_token};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (es_atom_equal(keys[i], key))
            return true;
    return false;
}

bool esi_build_item(es_builder *b, const es_info *info, es_atom key)
{
    if (build_number(b, info, key))
        return true;
    if (es_atom_equal(key, registered_name) && info->name.w)
        es_build(b, info->name);
    else if (es_atom_equal(key, registered_name) || is_empty_list(key))
        es_build(b, ES_NIL);
    else if (es_atom_equal(key, status))
        es_build(b, state_of(info));
    else if (es_atom_equal(key, trap_exit))
        es_build(b, info->traps_exit);
    else if (es_atom_equal(key, group_leader))
        es_build(b, leader_of(info));
    else if (es_atom_equal(key, parent))
        es_build(b, es_pid_is_none(info->parent) ? ES_T(es_am_undefined) : ES_T(info->parent));
    else if (es_atom_equal(key, label))
        es_build(b, info->label[0] ? ES_T(info->label) : ES_T(es_am_undefined));
    else if (es_atom_equal(key, priority))
        es_build(b, priority_of(info));
    else if (es_atom_equal(key, current_location))
        es_build(b, ES_TUPLE(engset, name_of_function(info->function), 1, ES_NIL));
    else if (es_atom_equal(key, message_queue_data))
        es_build(b, on_heap);
    else if (es_atom_equal(key, backtrace_))
        es_build(b, "");
    else if (es_atom_equal(key, last_calls))
        es_build(b, false);
    else if (es_atom_equal(key, error_handler))
        es_build(b, es_am_undefined);
    else if (es_atom_equal(key, initial_call) || es_atom_equal(key, current_function))
        esi_build_function(b, info->function);
    else
        return false;
    return true;
}

/* This read may race with a write by the process. Its control block is always readable. */
__attribute__((noinline, no_sanitize("thread"))) bool esi_seems_a_behaviour(es_pid pid)
{
    const volatile struct esi_process *p = esi_process_slot(pid.id);
    return p && p->has_behaviour;
}

bool esi_seems_a_supervisor(es_pid pid)
{
    struct esi_process *p = esi_process_slot(pid.id);
    /* relaxed: the flag is only shown. */
    return p && (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_DECIDES);
}

es_info *esi_all_processes(size_t *count)
{
    int64_t capacity = es_processes(NULL, 0) + 1024, found;
    es_pid *pids = es_alloc((size_t)capacity * sizeof *pids);
    es_info *all = es_alloc((size_t)capacity * sizeof *all);
    found = es_processes(pids, capacity);
    *count = 0;
    for (int64_t i = 0; i < found && i < capacity; i++)
        if (esi_inspect_info(pids[i], &all[*count]))
            ++*count;
    es_free(pids);
    return all;
}

/* ---- the node ---- */

struct esi_memory esi_memory_used(void)
{
    struct esi_memory used = {.total = esi_proc_self_memory().all_bytes};
    size_t count;
    es_info *all = esi_all_processes(&count);
    for (size_t i = 0; i < count; i++)
        used.processes += all[i].memory_bytes;
    es_free(all);
    if (used.total && used.processes > used.total) /* a shared binary counts for each process that has it */
        used.processes = used.total;
    return used;
}

struct esi_allocator esi_allocator_now(void)
{
    const uint32_t before = esi_uninterrupted_begin();
    const struct esi_pool_stats now = esi_pool_stats(esi_node_pool());
    esi_uninterrupted_end(before);
    /* Large blocks come from malloc(), and are not mapped by the pool. */
    return (struct esi_allocator){now.used_bytes,
                                  now.mapped_bytes > now.used_bytes ? now.mapped_bytes : now.used_bytes};
}

void esi_build_memory(es_builder *b)
{
    struct esi_memory used = esi_memory_used();
    es_build_list(b);
    es_build(b, ES_TUPLE(total, used.total));
    es_build(b, ES_TUPLE(processes, used.processes));
    es_build(b, ES_TUPLE(processes_used, used.processes));
    es_build(b, ES_TUPLE(system_, used.total - used.processes));
    es_build(b, ES_TUPLE(atom_, 0));
    es_build(b, ES_TUPLE(atom_used, 0));
    es_build(b, ES_TUPLE(binary, 0));
    es_build(b, ES_TUPLE(code, 0));
    es_build(b, ES_TUPLE(ets, 0));
    es_build_end(b);
}

static int64_t start_ns;

int64_t esi_uptime_ms(void)
{
    return (es_now_ns() - start_ns) / ESI_NS_PER_MS;
}

__attribute__((constructor(150))) static void uptime_start(void)
{
    start_ns = (int64_t)esi_clock_now_ns();
}
