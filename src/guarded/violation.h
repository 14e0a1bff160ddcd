/* guarded/violation.h - puts an error into words. Any thread may call these functions, and they return. */
#ifndef GUARDED_VIOLATION_H
#define GUARDED_VIOLATION_H

#include "guarded/runtime.h"

/* The shadow refuses an access of `bytes` at `address`, or they reach beyond the address space. */
void esi_violation_of_access(uintptr_t address, size_t bytes, bool is_write, struct esi_violation *out);

/* `function`, such as "free", has got an address that is no live block. */
void esi_violation_of_free(const char *function, uintptr_t address, struct esi_violation *out);

/* Gives only the object and the events. False: no block holds `address`. */
bool esi_violation_of_block(uintptr_t address, struct esi_violation *out);

#endif
