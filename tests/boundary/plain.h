/* tests/boundary/plain.h - code of the program without engset.h, which keeps addresses of its thread. */
#ifndef TESTS_BOUNDARY_PLAIN_H
#define TESTS_BOUNDARY_PLAIN_H

#include <stdbool.h>

/* Each calls `wait`, and returns whether the variable shows the next error. The first leaves the address to
 * the compiler, which keeps it in a register. The others have it on the stack. */
bool plain_errno_is_right(void (*wait)(void));
bool plain_errno_pointer_is_right(void (*wait)(void));
bool plain_h_errno_pointer_is_right(void (*wait)(void));

#endif
