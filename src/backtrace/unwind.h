/* backtrace/unwind.h - finds the caller of a place in a function, by the compiler's own tables.
 *
 * It reads the function's .eh_frame entry, which compilers write by default, and the stack within the given
 * bounds. All functions here are async-signal-safe. They restore only the registers that lead to the next
 * frame, and run no personality routine and no cleanup. */
#ifndef BACKTRACE_UNWIND_H
#define BACKTRACE_UNWIND_H

#include <stdbool.h>
#include <stdint.h>

/* A place in a function. For the innermost frame it holds the registers that the signal found; for the
 * others, those that the call left. */
struct esi_frame {
    uintptr_t pc, sp, fp;
    uintptr_t link; /* aarch64: the link register while it holds the return address; otherwise 0 */
    bool is_call;   /* pc is a return address: the call is before it */
#if defined(__aarch64__)
    uintptr_t x15; /* as the signal found it: rawmemchr() of glibc keeps its return address there */
#endif
};

/* Removes the signature that a return address on a stack may have (aarch64). */
static inline uintptr_t esi_without_signature(uintptr_t pc)
{
#if defined(__aarch64__)
    return pc & (((uintptr_t)1 << 48) - 1);
#else
    return pc;
#endif
}

/* The part of a stack that may be read. */
struct esi_stack_span {
    uintptr_t low, high;
};

/* The frame of an interrupted function, from the third argument of a signal handler. */
struct esi_frame esi_frame_of_context(const void *context);

/* The frame of the calling function's caller, for a function that is not inlined. On x86-64 a function that
 * uses its frame's address stores the caller's frame pointer register there, whatever it contains, directly
 * below the return address. On other machines the tables are used. */
#if defined(__x86_64__)
#define ESI_FRAME_OF_CALLER()                                                \
    ((struct esi_frame){                                                     \
        .pc = (uintptr_t)__builtin_return_address(0),                        \
        .sp = (uintptr_t)__builtin_frame_address(0) + 2 * sizeof(uintptr_t), \
        .fp = *(uintptr_t *)__builtin_frame_address(0),                      \
        .is_call = true,                                                     \
    })
#else
#define ESI_FRAME_OF_CALLER() esi_frame_behind(esi_frame_here())

static inline __attribute__((always_inline)) struct esi_frame esi_frame_here(void)
{
    struct esi_frame here = {0};
#if defined(__aarch64__)
    /* The compiler may put this before the function has saved the link register. */
    __asm__ volatile("mov %3, x30\n\tmov %2, x29\n\tmov %1, sp\n\tadr %0, ."
                     : "=r"(here.pc), "=r"(here.sp), "=r"(here.fp), "=r"(here.link));
#endif
    return here;
}
#endif

/* Returns the frame of the caller of a running function; `frame` itself if it cannot be found. */
struct esi_frame esi_frame_behind(struct esi_frame frame);

/* Moves `*frame` to its caller. False: the caller cannot be found (there is no table, or the stack does not
 * hold the address), and `*frame` is unchanged. */
bool esi_unwind_step(struct esi_frame *frame, struct esi_stack_span stack);

/* The same for the frame that a signal has interrupted, and for its callers. It also leaves hand-written
 * assembly that aligns the stack, and keeps the old stack pointer in memory or in another register. `context`
 * is the handler's third argument. */
bool esi_unwind_step_by_context(struct esi_frame *frame, const void *context, struct esi_stack_span stack);

/* The rule by which esi_unwind_step() leaves a frame, for a caller that remembers it. The CFA is the stack pointer
 * before the call. */
struct esi_frame_layout {
    bool is_from_fp; /* the offset is added to the frame pointer, and not to the stack pointer */
    uintptr_t cfa_offset;
    uintptr_t back_below_cfa; /* where the return address is saved */
    uintptr_t fp_below_cfa;   /* where the caller's frame pointer is saved; 0: it is still in its register */
};

/* Finds it for the frame to which `return_address` leads. False: there is none, or it has another form. */
bool esi_frame_layout_find(uintptr_t return_address, struct esi_frame_layout *out);

/* Where a running function keeps its return address. */
struct esi_return {
    uintptr_t address; /* without a signature */
    uintptr_t slot;    /* its place on the stack; 0: the link register */
    uintptr_t cfa;     /* the stack pointer before the call, which is a part of the signature */
    enum { ESI_KEY_NONE, ESI_KEY_A, ESI_KEY_B } key; /* aarch64: with which the address is signed */
};

/* Finds it for the function that a signal has interrupted. `context` is the handler's third argument.
 * `is_call`: its pc is a return address. False: it is not found. */
bool esi_return_find(const void *context, bool is_call, struct esi_stack_span stack, struct esi_return *out);

/* Reads a word of the stack. False: the address is misaligned or outside `stack`. */
bool esi_stack_read(struct esi_stack_span stack, uintptr_t address, uintptr_t *out);

/* Writes up to `max` places to `pcs`, innermost first. Returns how many. */
int esi_unwind(struct esi_frame frame, struct esi_stack_span stack, uintptr_t *pcs, int max);

/* Gives the first address of the function that holds `pc` and the address behind its last, from its module's
 * table. False: unknown. */
bool esi_function_bounds(uintptr_t pc, uintptr_t *start, uintptr_t *end);

#endif
