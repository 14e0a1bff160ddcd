/* behaviour/unknown.h - handles messages that the callbacks do not know. */
#ifndef BEHAVIOUR_UNKNOWN_H
#define BEHAVIOUR_UNKNOWN_H

#include "behaviour/gen.h"

/* The caller of an unknown call exits with {undef, Request}, or {undef, sensitive} after es_sensitive(true). Any
 * other message is counted, and logged once for each kind. */
void esi_gen_unknown(struct esi_gen *gen, es_term what);

#endif
