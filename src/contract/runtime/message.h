/* contract/runtime/message.h - what a message of a contract owns while it is in a channel. */
#ifndef CONTRACT_RUNTIME_MESSAGE_H
#define CONTRACT_RUNTIME_MESSAGE_H

#include <engset/contract.h>
#include "chan/payload.h"

extern const struct esi_payload_kind esi_payload_message;

enum { ESI_CONTRACT_FIELDS_AT = 8 }; /* in a message: behind its number */

void esi_payload_probe_message(const struct es_contract_message *type, void *message);

/* The object or endpoint in a field of a message. */
void *esi_payload_pointer(const struct es_contract_field *field, void *message);

/* `self` gives away what the message at `value` has, and copies its terms. It ends as by
 * esi_payload_load_object(), and with system_limit if there is no memory. */
void esi_payload_load_message(struct esi_process *self, const struct es_contract_message *message,
                              void *value, uintptr_t call_site);

/* `self` frees what it has received with a message. */
void esi_payload_drop_message(struct esi_process *self, const struct es_contract_message *message,
                              void *value);

/* Converts the objects of a message that `self` has unloaded to the structs that `type` names. */
void esi_value_convert_message(struct esi_process *self, const struct es_contract_message *type,
                               void *message);

#endif
