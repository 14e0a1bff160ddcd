/* platform/context.h - switches from one stack to another.
 *
 * Written in assembly for x86-64 and aarch64, with ucontext elsewhere (Meson option `context`). A switch
 * saves and restores the registers that a function must preserve, and the floating-point environment: the
 * rounding mode, the traps and the exception flags. It does not save the signal mask, errno and thread-locals.
 * It does not inform the sanitizers: use fiber.h. */
#ifndef PLATFORM_CONTEXT_H
#define PLATFORM_CONTEXT_H

#include <stdbool.h>
#include <stdint.h>

/* Saves the caller's context on its stack, writes the stack pointer that leads back to it into `*from`, and
 * continues where `to` was saved or made. Returns when a thread switches to `*from`, maybe another thread.
 * `*from` is written before the stack is left, but only the code that is switched to knows that it is
 * left. */
void esi_context_switch(void **from, void *to);

/* Notes the floating-point control of the calling thread for the stacks that it makes. Without this call they get
 * the default control. */
void esi_context_init_thread(void);

/* Returns that control, for esi_context_load_control() in any thread. The latter also clears the exception flags. */
uint64_t esi_context_thread_control(void);
void esi_context_load_control(uint64_t control);

/* Prepares an unused stack, so that the first switch to the result calls `entry(argument)`. The stack is
 * [low, high), `high` 16-aligned. `entry` returns the address of the stack pointer with which the thread
 * continues; that stack pointer is what would be the second argument of a switch. This stack is then left for
 * good. It starts with the floating-point control of esi_context_init_thread(), and without exception flags. A
 * backtrace ends at the entry. */
void *esi_context_make(void *low, void *high, void **(*entry)(void *argument), void *argument);

/* Gives `made`, a result of esi_context_make(), the floating-point control that the caller has now. */
void esi_context_inherit(void *made);

/* Tells where a stack that was left at `from` continues, in the form that an unwinder needs: the return
 * address, and the stack pointer and the frame pointer after the return. False: this is not known, because
 * there is no assembly. */
bool esi_context_place(const void *from, uintptr_t *pc, uintptr_t *sp, uintptr_t *fp);

/* The return address of every entry function; 0 where there is no assembly. */
extern const uintptr_t esi_context_outermost_pc __attribute__((visibility("hidden")));

/* Call on the stack that ends at `high`: discards all frames on it and calls `entry(argument)` at its top, as
 * a new stack would. Returns, with false, only where there is no assembly. */
bool esi_context_again(void *high, void **(*entry)(void *argument), void *argument);

#endif
