/* cluster/rpc/export.h - the functions that other nodes may call: those of the program, ES_EXPORT(), and the
 * runtime's own (builtin.c). */
#ifndef CLUSTER_RPC_EXPORT_H
#define CLUSTER_RPC_EXPORT_H

#include <engset/cluster.h>

/* Runs Module:Function(Arguments...) and writes its result to `*out`, which may be part of the arguments or
 * belong to the calling process. False: there is no such function, and the log says so. Process only. */
bool esi_export_run(es_atom module, es_atom function, es_term arguments, es_term *out);

/* Is there such a function; or any of the module, if function.w is 0? Any thread. */
bool esi_export_exists(es_atom module, es_atom function, int64_t arity);

/* {Module, Function, Arguments}, the argument of a process that runs one and exits with what Erlang's erpc
 * expects (spawn_request.c). */
void esi_export_main(es_term what);

#endif
