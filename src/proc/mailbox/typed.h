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

/* Makes a typed message with a copy of the struct at `payload`, and behind it copies of its terms. `kept` is
 * the library's copy of the type, here and below. ES_ENOMEM. ES_EINVAL: a term is a pattern. Any thread. */
ES_CHECKED es_err esi_struct_copy(const struct es_struct_descriptor *kept, const void *payload,
                                  struct esi_message **out);

/* The same from a tuple. Errors as esi_struct_from_term(), and ES_ENOMEM. */
ES_CHECKED es_err esi_struct_parse(const struct es_struct_descriptor *kept, es_term term,
                                   struct esi_message **out);

/* The same from the typed message `from` of another version. ES_EINVAL: a field does not fit. ES_ENOMEM. Only
 * while a release is open. In the runtime. */
ES_CHECKED es_err esi_struct_convert(const struct es_struct_descriptor *kept, const struct esi_message *from,
                                     struct esi_message **out);

#endif
