/* proc/mailbox/typed.h - typed messages and their tuples, as blocks. term/struct.h explains descriptors. */
#ifndef PROC_MAILBOX_TYPED_H
#define PROC_MAILBOX_TYPED_H

#include "proc/process/process.h"

/* The tuple form of the struct at `payload`, as a block; NULL: no memory. Any thread. */
struct esi_message *esi_struct_to_message(const struct es_struct_descriptor *type, const void *payload);

/* Is `term` the tuple form of a `type`, judging by its first element and its size? */
bool esi_struct_matches(const struct es_struct_descriptor *type, es_term term);

/* Returns the type of a typed message, also after it has become a tuple. NULL: it is another message. */
const struct es_struct_descriptor *esi_struct_origin(const struct esi_message *message);

#endif
