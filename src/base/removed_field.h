/* base/removed_field.h - the error for a binary that has set a field whose behaviour is gone.
 *
 * A deleted field leaves a hole in its struct, because binaries of the last release must still run. The hole is named
 * esi_unused if its value can be ignored. It is named esi_removed if a program that has set it would now leak or lose
 * work. Whoever accepts such a struct rejects it with this text, and upgrade/load/specs.c rejects the whole module. The
 * compiler then names the field. */
#ifndef BASE_REMOVED_FIELD_H
#define BASE_REMOVED_FIELD_H

#define ESI_COMPILE_AGAIN "compile it again" /* ends each error about an obsolete binary */
#define ESI_REMOVED_FIELD "the code sets a field that Engset no longer has: " ESI_COMPILE_AGAIN

#endif
