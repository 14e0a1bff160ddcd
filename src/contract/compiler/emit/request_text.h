/* contract/compiler/emit/request_text.h - the heads of the functions that interfaces have in C. */
#ifndef CONTRACT_COMPILER_EMIT_REQUEST_TEXT_H
#define CONTRACT_COMPILER_EMIT_REQUEST_TEXT_H

#include "contract/compiler/model.h"

/* Prints the head of the function that sends a request. Its name is in brackets, because a macro has the same one. */
void esi_request_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request);

/* Prints the head of the function that answers a call: at once, or `is_late`. */
void esi_reply_head(FILE *to, const struct esi_contract *interface, const struct esi_message *request,
                    bool is_late);

#endif
