/* contract/runtime/conversation.h - endpoints of conversations, for this module. The public half is in
 * engset/contract.h. */
#ifndef CONTRACT_RUNTIME_CONVERSATION_H
#define CONTRACT_RUNTIME_CONVERSATION_H

#include <engset/contract.h>
#include "chan/endpoint_hooks.h"
#include "contract/runtime/endpoint.h"
#include "contract/runtime/message.h"

/* ---- for relay.c: outside the runtime ---- */

/* The state in which the endpoint is. */
struct es_contract_place esi_conversation_place(const void *endpoint, const struct es_contract *contract,
                                                uint16_t side);

/* The step of the message `number` there; NULL: there is none. */
const struct es_contract_step *esi_conversation_step(const struct es_contract_place *place, unsigned number);

/* Takes the next message, whatever the state allows, and stays in the state. Does not wait. ES_ETIMEOUT:
 * there is none. Another error: the other side is gone, and es_peer_reason() has its reason. */
ES_CHECKED es_err esi_conversation_take(void *endpoint, void *message);

/* Returns the endpoint in the state `next`; NULL: that is the end, and the endpoint is closed. */
void *esi_conversation_advance(void *endpoint, uint16_t next);

/* Ends the caller with badarg and a crash report. */
ES_NORETURN void esi_conversation_badarg(void);

/* Ends the caller with {protocol, Contract, State, Expected, Got}. */
ES_NORETURN void esi_conversation_breach(const struct es_contract_place *place, es_term got);

/* Frees what the caller has received with a message. */
void esi_conversation_drop(const struct es_contract *contract, void *message);

/* As esi_talk_close(); the other side gets the reason. */
void esi_conversation_close_with(void *endpoint, es_term reason);

/* Both sides know the first `level` levels of the contract. `is_remote`: the other side is on another
 * node. */
void esi_conversation_agree(void *endpoint, uint16_t level, bool is_remote);

/* The caller takes the server's end of a conversation that a client has made from its own table of the
 * contract, and goes on with `contract`. NULL: the client has closed it. */
void *esi_conversation_adopt(void *endpoint, const struct es_contract *contract, uint16_t level);

#endif
