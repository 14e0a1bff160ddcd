/* contract/compiler/emit/request_text.h - prints the C prototypes of the functions of an interface. */
#ifndef CONTRACT_COMPILER_EMIT_REQUEST_TEXT_H
#define CONTRACT_COMPILER_EMIT_REQUEST_TEXT_H

#include "contract/compiler/model.h"

/* Prints the head of the function that sends a request. Its name is in parentheses, because a macro has the
 * same one. */
void esi_request_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request);

/* Prints the head of the function that answers a call: from its handler, or later if `is_late`. */
void esi_reply_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request,
                    bool is_late);

#endif
