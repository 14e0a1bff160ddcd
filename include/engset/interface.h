/* engset/interface.h - requests whose arguments and replies the C compiler checks.
 *
 * An interface specifies which calls and casts a server handles:
 *
 *     interface counter {
 *         call add(i64 n) -> (i64 total);
 *         cast reset();
 *     }
 *
 * `engset contract counter.contract` writes counter.h and counter.c. Other processes then call
 *
 *     counter_add(server, 5, 1000, &total)        // es_err; int64_t total
 *     counter_reset(server)
 *
 * and the server finds the handler of each request in its callbacks (engset/server.h):
 *
 *     counter_CALL(request, m)
 *         ES_ON(add)     return counter_add_reply(self->total += m.add.n);
 *         ES_ON(UNKNOWN) return es_unknown(request);
 *     ES_ON_END
 *
 * A request that has no handler does not compile. The requests are terms, {add, 5}, so an Erlang process can
 * be either side. ES_ON() and ES_ON_END are in engset/contract.h; what is below is for the files that
 * `engset contract` writes. C only. */
#ifndef ENGSET_INTERFACE_H
#define ENGSET_INTERFACE_H
#ifndef __cplusplus

#include <engset/behaviour.h>
#include <engset/call.h>
#include <engset/contract.h>

/* A call or a cast. */
struct es_interface_request {
    const es_atom *name;
    const struct es_contract_field *fields; /* their offsets are in the struct that is filled */
    uint16_t field_count;
    bool is_call;
};

/* As es_try_call(), and fills `out` from the reply: one result is the reply itself, several are a tuple, and
 * none is the atom ok. The caller owns terms in `out` until es_drop().
 *   ES_EPROTO    the reply is none of these
 *   ES_ENOTFOUND the server does not know the request
 *
 * After ES_ECLOSED es_last_detail() returns the reason. Any thread. */
ES_API es_err esi_interface_call(es_term to, es_term request, int64_t timeout_ms,
                                 const struct es_contract_field *results, unsigned count, void *out);

/* Fills `out` from the term of a request and returns its number, or -1: it is none of these. Terms in `out`
 * are lent from `term`. Process only. */
ES_API int esi_interface_read(const struct es_interface_request *requests, unsigned count, bool is_call,
                              es_term term, void *out);

/* Gives `object`, which is memory from es_new(), to a process: with es_give() on this node, or as the cast
 * {name, Tuple} to another node. Returns the errors of es_cast(); the caller loses the object in either case.
 * Process only. */
ES_API es_err esi_interface_give(es_term to, es_atom name, void *object) ESI_TAKES(3);

#endif
#endif
