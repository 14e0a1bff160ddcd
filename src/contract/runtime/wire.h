/* contract/runtime/wire.h - messages of a contract as terms, for conversations with other nodes and with
 * Erlang processes.
 *
 * Connect(u32 ip, u16 port) of the contract tcp is {tcp, Ref, connect, Ip, Port}; Ref is the reference of
 * the conversation. CouldNot becomes could_not. */
#ifndef CONTRACT_RUNTIME_WIRE_H
#define CONTRACT_RUNTIME_WIRE_H

#include <engset/build.h>
#include <engset/contract.h>

/* Writes the term of `message` to `*out`, which the caller owns until es_drop(). The message keeps what it
 * has.
 *   ES_EINVAL  it has an endpoint, which stays in its node
 *   ES_ENOMEM
 *
 * All functions: process only, outside the runtime. */
ES_CHECKED es_err esi_wire_write(const struct es_contract *contract, es_term ref, const void *message,
                                 es_term *out);

/* The number of the message that `term` is, or -1: `term` is no message of this contract. */
int esi_wire_number(const struct es_contract *contract, es_term term);

/* Fills `message` from the term, which is message `number`. The caller owns what it then has.
 *   ES_EINVAL  an argument has another type, or there are more or fewer
 *   ES_ERANGE  a number does not fit, or there are too many bytes
 *   ES_ENOMEM */
ES_CHECKED es_err esi_wire_read(const struct es_contract *contract, int number, es_term term, void *message);

/* Fills one field of `object`; the errors are those of esi_wire_read(). `is_lent`: an es_term is not copied,
 * but lent from `term`. */
ES_CHECKED es_err esi_wire_read_field(const struct es_contract_field *field, es_term term, void *object,
                                      bool is_lent);

/* Adds the tuple of a struct to a term that is being built. ES_ENOMEM, ES_ELIMIT. */
ES_CHECKED es_err esi_wire_build_struct(es_builder *b, const struct es_struct_descriptor *type,
                                        const void *object);

#endif
