/* contract/compiler/emit/c_text.h - parts of C that the header and the source of a contract share. */
#ifndef CONTRACT_COMPILER_EMIT_C_TEXT_H
#define CONTRACT_COMPILER_EMIT_C_TEXT_H

#include "contract/compiler/model.h"

extern const char *const esi_side_names[2]; /* client, server */

/* A name in C: it is composed of up to three names. */
struct esi_c_name {
    char text[3 * ESI_NAME_BYTES];
};

/* The type of a state. All names of its functions begin with it. */
struct esi_c_name esi_c_state(const struct esi_contract *contract, int side, unsigned state);

/* The type of a value, without the length of an array and the * of a pointer. */
struct esi_c_name esi_c_type(const struct esi_type *type);

/* Is the value a pointer that its sender gives away? */
bool esi_is_moved_pointer(const struct esi_type *type);

/* The name of a message in terms: that of CouldNot is could_not. src/contract/runtime/wire.c has the same
 * rule. */
struct esi_c_name esi_term_name(const char *name);

/* Prints the declaration of a field, a line. */
void esi_c_put_field(FILE *to, const char *indent, const struct esi_field *field);

/* Prints the constant for the kind of a value in the tables. */
void esi_c_put_kind(FILE *to, const struct esi_type *type);

/* Does a message move an object or an endpoint? */
bool esi_moves_pointer(const struct esi_message *message);

/* Does the side send in this state, and have a stream? */
bool esi_may_wait_to_send(const struct esi_contract *contract, int side, unsigned state);

/* Can a program get the message of this step? */
bool esi_is_handled(const struct esi_side_step *step);

/* Prints the head of the function that sends a message: its result, name and parameters. */
void esi_c_send_head(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                     const struct esi_side_step *step);

/* Prints the head of the function behind the macro ..._SEND_MESSAGE. */
void esi_c_try_head(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                    const struct esi_side_step *step);

/* Must the sender handle that the other side does not know the message? Then a macro sends it. */
bool esi_may_be_refused(const struct esi_contract *contract, const struct esi_side_step *step);

/* Returns the name of the state parameter: s, or es_s if an argument is named s. */
const char *esi_c_state_parameter(const struct esi_message *message);

/* Prints the head of the function that receives a message and calls a handler. */
void esi_c_dispatch_head(FILE *to, const struct esi_contract *contract, int side, unsigned state);

/* Is the name of the message a macro with ES_STRICT_CONTRACTS? A lowercase name such as `add` is not, since
 * programs use it for other things. */
bool esi_c_has_strict_name(const struct esi_message *message);

/* Ends the declaration of a message in the union of all: its name, and what that macro stands for. */
void esi_c_put_member(FILE *to, const struct esi_message *message);

#endif
