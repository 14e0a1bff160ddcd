/* upgrade/convert/struct_message.h - converts a struct message of one version to the struct of that name in
 * another. */
#ifndef UPGRADE_CONVERT_STRUCT_MESSAGE_H
#define UPGRADE_CONVERT_STRUCT_MESSAGE_H

#include <engset/struct.h>

/* Copies each field of `from` to the field of that name in `to`, which is zeroed. Integers and arrays may
 * have another size, if the value fits. False: a field cannot be copied; that is logged once for the two
 * types. Nested structs are converted in the same way; a term in `to` shares the memory of that in `from`.
 * The types are the library's copies. In the runtime. */
bool esi_struct_message_convert(const struct es_struct_descriptor *to_type, void *to,
                                const struct es_struct_descriptor *from_type, const void *from);

#endif
