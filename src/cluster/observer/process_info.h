/* cluster/observer/process_info.h - describes this node and its processes for the tools of other nodes, in
 * the formats of Erlang's process_info/2, system_info/1 and memory/0. */
#ifndef CLUSTER_OBSERVER_PROCESS_INFO_H
#define CLUSTER_OBSERVER_PROCESS_INFO_H

#include <engset/build.h>
#include <engset/process.h>

/* Adds a string as Erlang has it: a list of characters. */
void esi_build_string(es_builder *b, const char *text);

/* Adds the value that process_info/2 has for `key`. False: there is no such key. */
bool esi_build_item(es_builder *b, const es_info *info, es_atom key);

/* Adds {Module, Function, Arity} of the function that a process was spawned with. */
void esi_build_function(es_builder *b, const void *function);

/* Writes the name of a process, or else of its function, to `out`. */
void esi_name_process(const es_info *info, char *out, size_t size);

/* These return whether a local process runs a behaviour, and whether it is a supervisor. The results are only
 * hints. */
bool esi_seems_a_behaviour(es_pid pid);
bool esi_seems_a_supervisor(es_pid pid);

/* Returns an array of the existing processes, and writes its length to `*count`. The caller frees it. */
es_info *esi_all_processes(size_t *count);

/* Bytes of memory. */
struct esi_memory {
    int64_t total, processes;
};
struct esi_memory esi_memory_used(void);

/* Bytes of the pool of messages, which the tools show as the only allocator. `size` is above 0, and at least
 * `used`. */
struct esi_allocator {
    uint64_t used, size;
};
struct esi_allocator esi_allocator_now(void);

/* Adds [{total, Bytes}, ...] as memory/0 does. */
void esi_build_memory(es_builder *b);

/* The milliseconds since the program started. */
int64_t esi_uptime_ms(void);

#endif
