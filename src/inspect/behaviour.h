/* inspect/behaviour.h - reads the callback and the state of a held process, and runs none of its code. */
#ifndef INSPECT_BEHAVIOUR_H
#define INSPECT_BEHAVIOUR_H

#include "base/text.h"
#include "inspect/hold.h"

/* Returns the function of the program that gets the next message of a process without a stack. Of a server
 * it is the first that exists of call, cast and info. */
const void *esi_held_callback(const struct esi_held *held);

/* Appends the kind and the name of the behaviour, "gen_server counter", if the process has one. */
void esi_held_print_behaviour(const struct esi_held *held, struct esi_text *out);

/* Appends the state, if `.state` describes it. False: only the behaviour's format_status can show it. */
bool esi_held_print_state(const struct esi_held *held, struct esi_text *out);

#endif
