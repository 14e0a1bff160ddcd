/* observer.c - what Erlang's observer and etop ask of a node: the functions of the module observer_backend.
 *
 * Source: lib/runtime_tools/src/observer_backend.erl; the records are in observer_backend.hrl. */
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>
#include "cluster/observer/process_info.h"
#include "cluster/static_link.h"
#include "platform/clock.h"
#include "proc/node/status.h"
#include "term/atom.h"

ES_ATOMS(procs_info, etop_proc_info, etop_info, stats, input, output, total, processes, ets, atom_, code,
         binary, kernel_poll, smp_support, threads, alloc_info);
ES_ATOMS(pool, instance, mbcs, blocks, carriers_size);

enum { BATCH_SIZE = 10000 /* the number of processes in one message */ };

void esi_observer_is_wanted(void)
{
}

static es_term vsn(es_term arguments)
{
    es_builder *b = es_builder_new();
    (void)arguments;
    es_build_tuple(b);
    es_build(b, es_am_ok);
    esi_build_string(b, "2.0"); /* for this version etop calls the functions below */
    es_build_end(b);
    return es_builder_finish(b);
}
ES_EXPORT(observer_backend, vsn, 0, vsn);

/* ---- processes ---- */

/* {etop_proc_info, Pid, Memory, Reductions, NameOrCall, RunTime, CurrentFunction, QueueLength} */
static void build_process(es_builder *b, const es_info *info)
{
    es_build_tuple(b);
    es_build(b, etop_proc_info);
    es_build(b, info->pid);
    es_build(b, info->memory_bytes);
    es_build(b, info->reductions);
    if (info->name.w)
        es_build(b, info->name);
    else
        esi_build_function(b, info->function);
    es_build(b, 0);
    esi_build_function(b, info->function);
    es_build(b, info->messages);
    es_build_end(b);
}

static es_term first_of(es_term list)
{
    es_term head = es_none(), tail;
    es_get_cons(list, &head, &tail);
    return head;
}

static es_pid collector_of(es_term arguments)
{
    es_pid collector;
    if (!es_get_pid(first_of(arguments), &collector))
        es_exit(es_am_badarg);
    return collector;
}

static es_term send_processes(es_term arguments)
{
    es_pid collector = collector_of(arguments);
    size_t count, i = 0;
    es_info *all = esi_all_processes(&count);
    do {
        es_builder *b = es_builder_new();
        es_build_list(b);
        for (size_t end = i + BATCH_SIZE; i < count && i < end; i++)
            build_process(b, &all[i]);
        es_build_end(b);
        es_term some = es_builder_finish(b);
        es_send(collector, ES_TUPLE(procs_info, es_self(), some));
        es_drop(some);
    } while (i < count);
    es_free(all);
    return es_none();
}
ES_EXPORT(observer_backend, procs_info, 1, send_processes);

/* [{Scheduler, Active, Total}] with one element, the mean: the processor time of the OS process, divided by
 * the number of schedulers. The tools divide by the growth of Total. */
static void build_scheduler_times(es_builder *b)
{
    es_node_info node;
    es_node_info_get(&node);
    const int64_t active_ns = (int64_t)clock() * (ESI_NS_PER_S / CLOCKS_PER_SEC) / node.schedulers;
    es_build(b, ES_LIST(ES_TUPLE(1, active_ns, es_now_ns())));
}

/* {etop_info, Now, Count, WallClock, RunTime, RunQueue, Areas, Memory, Processes} */
static es_term collect(es_term arguments)
{
    es_pid collector = collector_of(arguments);
    struct esi_memory used = esi_memory_used();
    struct timespec now;
    size_t count;
    es_info *all = esi_all_processes(&count);
    es_builder *b = es_builder_new();
    clock_gettime(CLOCK_REALTIME, &now);
    es_build_tuple(b);
    es_build(b, etop_info);
    es_build(b, ES_TUPLE((int64_t)now.tv_sec / 1000000, (int64_t)now.tv_sec % 1000000, now.tv_nsec / 1000));
    es_build(b, count);
    es_build(b, ES_TUPLE(esi_uptime_ms(), 0));
    build_scheduler_times(b);
    es_build(b, esi_node_runnable_count());
    es_build(b, ES_NIL);
    es_build(b, ES_LIST(ES_TUPLE(total, used.total), ES_TUPLE(processes, used.processes), ES_TUPLE(ets, 0),
                        ES_TUPLE(atom_, 0), ES_TUPLE(code, 0), ES_TUPLE(binary, 0)));
    es_build_list(b);
    for (size_t i = 0; i < count; i++)
        build_process(b, &all[i]);
    es_build_end(b);
    es_build_end(b);
    es_term info = es_builder_finish(b);
    es_send(collector, ES_TUPLE(es_self(), info));
    es_drop(info);
    es_free(all);
    return es_none();
}
ES_EXPORT(observer_backend, etop_collect, 1, collect);

/* ---- the node ---- */

/* False: there is no memory for the key, which is then left out. */
static bool key_of(const char *text, es_atom *out)
{
    return es_atom_make(text, strlen(text), out) == ES_OK;
}

static void build_texts(es_builder *b)
{
    char version[32];
    snprintf(version, sizeof version, "%d.%d.%d", ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH);
    struct utsname system = {0};
    (void)uname(&system); /* without it the text is empty */
    const char *const texts[][2] = {
        {"otp_release", "Engset"}, {"version", version}, {"system_architecture", system.machine}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        es_atom key;
        if (!key_of(texts[i][0], &key))
            continue;
        es_build_tuple(b);
        es_build(b, key);
        esi_build_string(b, texts[i][1]);
        es_build_end(b);
    }
}

static void build_numbers(es_builder *b)
{
    es_node_info node;
    es_node_info_get(&node);
    const struct {
        const char *key;
        int64_t value;
    } numbers[] = {{"uptime", esi_uptime_ms()},
                   {"run_queue", esi_node_runnable_count()},
                   {"io_input", 0},
                   {"io_output", 0},
                   {"logical_processors", node.schedulers},
                   {"logical_processors_online", node.schedulers},
                   {"logical_processors_available", node.schedulers},
                   {"schedulers", node.schedulers},
                   {"schedulers_online", node.schedulers},
                   {"schedulers_available", node.schedulers},
                   {"thread_pool_size", 0},
                   {"wordsize_internal", 8},
                   {"wordsize_external", 8},
                   {"process_count", node.processes},
                   {"process_limit", node.process_limit},
                   {"atom_count", esi_atom_count()},
                   {"atom_limit", esi_atom_limit()},
                   {"port_count", 0},
                   {"port_limit", 1},
                   {"ets_count", 0},
                   {"ets_limit", 1},
                   {"dist_buf_busy_limit", 1 << 20}};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        es_atom key;
        if (key_of(numbers[i].key, &key))
            es_build(b, ES_TUPLE(key, numbers[i].value));
    }
}

/* As erlang:system_info({allocator_sizes, _}). observer divides by the size. */
static void build_allocators(es_builder *b)
{
    const struct esi_allocator now = esi_allocator_now();
    const es_literal used =
        ES_TUPLE(blocks, ES_LIST(ES_TUPLE(pool, ES_LIST(ES_TUPLE(es_am_size, now.used)))));
    const es_literal sizes = ES_LIST(used, ES_TUPLE(carriers_size, now.size, now.size, now.size));
    const es_literal instances = ES_LIST(ES_TUPLE(instance, 0, ES_LIST(ES_TUPLE(mbcs, sizes))));
    es_build(b, ES_TUPLE(alloc_info, ES_LIST(ES_TUPLE(pool, instances))));
}

static es_term sys_info(es_term arguments)
{
    es_builder *b = es_builder_new(), *memory = es_builder_new();
    es_term item;
    (void)arguments;
    esi_build_memory(memory);
    es_term used = es_builder_finish(memory);
    es_build_list(b);
    build_numbers(b);
    build_texts(b);
    es_build(b, ES_TUPLE(kernel_poll, true));
    es_build(b, ES_TUPLE(smp_support, true));
    es_build(b, ES_TUPLE(threads, true));
    build_allocators(b);
    for (es_term rest = used; es_get_cons(rest, &item, &rest);)
        es_build(b, item);
    es_build_end(b);
    es_drop(used);
    return es_builder_finish(b);
}
ES_EXPORT(observer_backend, sys_info, 0, sys_info);

/* ---- load charts ---- */

static void send_stats(es_pid parent)
{
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, stats);
    es_build(b, 1);
    build_scheduler_times(b);
    es_build(b, ES_TUPLE(ES_TUPLE(input, 0), ES_TUPLE(output, 0)));
    esi_build_memory(b);
    es_build_end(b);
    es_term all = es_builder_finish(b);
    es_send(parent, all);
    es_drop(all);
}

/* [Parent, IntervalMs]: sends statistics until any message arrives. */
static es_term fetch_stats(es_term arguments)
{
    es_pid parent;
    int64_t interval_ms;
    bool is_running = true;
    if (!es_match(arguments, ES_LIST(&parent, &interval_ms)))
        es_exit(es_am_badarg);
    es_ref ref = es_monitor(parent);
    (void)ref; /* its DOWN is a message, too */
    while (is_running)
        es_receive {
            es_case(ES_ANY)
                is_running = false;
            es_after(interval_ms)
                send_stats(parent);
        }
    return es_none();
}
ES_EXPORT(observer_backend, fetch_stats, 2, fetch_stats);

/* ---- what this node does not have ---- */

static es_term nothing(es_term arguments)
{
    (void)arguments;
    return es_nil();
}
ES_EXPORT(observer_backend, get_port_list, 0, nothing);
ES_EXPORT(observer_backend, get_socket_list, 0, nothing);
ES_EXPORT(observer_backend, socket_info, 0, nothing);
ES_EXPORT(observer_backend, get_table_list, 2, nothing);
/* The window of a process asks the module of its function for attributes and exports. */
ES_EXPORT(engset, module_info, 1, nothing);
