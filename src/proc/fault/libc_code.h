/* proc/fault/libc_code.h - finds functions of libc by their names, and the call by which code entered libc.
 *
 * libc is stripped, and the loader chooses some functions among variants for the processor. So an address
 * comes from dlsym(), which gives the chosen variant, and a size from the function's .eh_frame entry. */
#ifndef PROC_FAULT_LIBC_CODE_H
#define PROC_FAULT_LIBC_CODE_H

#include <stdbool.h>
#include <stdint.h>
#include "backtrace/unwind.h"

enum { ESI_LIBC_SET_MAX = 192 };

/* Some functions of libc. All zero: none. Written while no process runs; read by signal handlers. libc is
 * never unloaded, so a set stays valid for all later nodes. */
struct esi_libc_set {
    int count;
    struct {
        uintptr_t start, end;
    } functions[ESI_LIBC_SET_MAX];
};

/* Adds the functions in `names`, which ends with NULL. Names that this libc does not have are left out.
 * `with_tail_calls`: also adds the functions to which these jump, which have no public name and take their
 * place on the stack. Call it after esi_module_kinds_start(). */
void esi_libc_set_add(struct esi_libc_set *set, const char *const names[], bool with_tail_calls);

/* Adds the functions that those of the set reach without a call, in any number of steps: by a jump to any of
 * their instructions, conditional or not, or by falling through. */
void esi_libc_set_add_branches(struct esi_libc_set *set);

/* The same, but also follows direct calls, and leaves out functions that never return. Those report a failed
 * check and abort, which takes locks. */
void esi_libc_set_add_callees(struct esi_libc_set *set);

/* Is `pc` in one of the functions? Async-signal-safe. */
bool esi_libc_set_holds(const struct esi_libc_set *set, uintptr_t pc);

/* The frames of libc at the inner end of a stack. */
enum { ESI_LIBC_CALL_FRAMES = 40 };
struct esi_libc_call {
    int count;                              /* at least 1 */
    uintptr_t places[ESI_LIBC_CALL_FRAMES]; /* innermost first; the last is in the function that was called */
    struct esi_stack_span words;            /* the part of the stack that these frames use */
    struct esi_frame outermost;             /* the last frame in libc */
    struct esi_frame caller;                /* the first frame outside libc */
    /* The function that the caller's instruction names; 0: it names none, or has led to a tail call. */
    uintptr_t imported;
};

/* Follows the frames from `at` out of libc. False: `at` is not in libc, or the caller is not found.
 * Async-signal-safe. */
bool esi_libc_call_find(struct esi_frame at, struct esi_stack_span stack, struct esi_libc_call *out);

#endif
