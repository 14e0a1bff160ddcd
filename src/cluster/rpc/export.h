/* cluster/rpc/export.h - the functions that other nodes may call: those of the program, ES_EXPORT(), and the
 * runtime's own (builtin.c). */
#ifndef CLUSTER_RPC_EXPORT_H
#define CLUSTER_RPC_EXPORT_H

#include <engset/cluster.h>

/* Runs Module:Function(Arguments...) and writes its result to `*out`, which may be part of the arguments or
 * belong to the calling process. If there is no such function, logs that and returns false. Process only. */
bool esi_export_run(es_atom module, es_atom function, es_term arguments, es_term *out);

/* Returns true if the function is exported; if function.w is 0, any function of the module. Any thread. */
bool esi_export_exists(es_atom module, es_atom function, int64_t arity);

/* The main function of a process that runs an exported function, and exits with the reason that Erlang's erpc
 * expects. `what` is {Module, Function, Arguments}. */
void esi_export_main(es_term what);

#endif
