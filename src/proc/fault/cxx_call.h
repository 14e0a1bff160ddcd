/* proc/fault/cxx_call.h - finds the call by which code entered the shared libstdc++.
 *
 * A fault in that library is its caller's. Most of the library is templates, which a compiler may as well inline, and
 * which work on the caller's objects. Its own locks are pthread locks, which are counted (libc/locks.h). The hidden
 * locks are in what it calls, such as malloc(), stdio and the unwinder, and those keep their own rules. */
#ifndef PROC_FAULT_CXX_CALL_H
#define PROC_FAULT_CXX_CALL_H

#include "backtrace/unwind.h"

/* Follows the frames from `at` out of libstdc++.so. False, and `*caller` is unchanged: `at` is not in that library,
 * or the caller is not found. Async-signal-safe. */
bool esi_cxx_caller_find(struct esi_frame at, struct esi_stack_span stack, struct esi_frame *caller);

#endif
