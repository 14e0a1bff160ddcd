/* platform/context_ucontext.c - context.h where there is no assembly: on top of ucontext.
 *
 * It is slow, because each switch saves and restores the signal mask by a system call. So it also saves the
 * mask, which context.h does not promise. The "stack pointer" of a stopped stack is its ucontext_t, which is
 * stored on that stack. A new stack starts with the whole floating-point environment of its maker. */
#include "platform/context.h"

#include <stdint.h>
#include <string.h>
#include <ucontext.h>
#include "base/assert.h"
#include "platform/personality.h"

const uintptr_t esi_context_outermost_pc = 0;

void esi_context_switch(void **from, void *to)
{
    ucontext_t here;
    *from = &here;
    int failed = swapcontext(&here, to);
    esi_assert(!failed);
}

void esi_context_init_thread(void)
{
}

uint64_t esi_context_thread_control(void)
{
    return 0;
}

void esi_context_load_control(uint64_t control)
{
    (void)control;
}

void esi_context_inherit(void *made)
{
    (void)made;
}

/* makecontext() passes only ints, so each pointer is passed as two. */
static void context_ucontext_begin(unsigned entry_high, unsigned entry_low, unsigned argument_high,
                                   unsigned argument_low)
{
    uintptr_t entry = (uintptr_t)((uint64_t)entry_high << 32 | entry_low);
    uintptr_t argument = (uintptr_t)((uint64_t)argument_high << 32 | argument_low);
    ESI_STOP_EXCEPTIONS();
    setcontext(*((void **(*)(void *))entry)((void *)argument));
    __builtin_trap();
}

void *esi_context_make(void *low, void *high, void **(*entry)(void *argument), void *argument)
{
    esi_assert((uintptr_t)high % 16 == 0);
    size_t room = (sizeof(ucontext_t) + 15) & ~(size_t)15;
    esi_assert((uintptr_t)high - (uintptr_t)low >= room + 4096);
    ucontext_t *made = (ucontext_t *)(void *)((char *)high - room);
    int failed = getcontext(made);
    esi_assert(!failed);
    made->uc_stack.ss_sp = low;
    made->uc_stack.ss_size = (size_t)((char *)made - (char *)low);
    made->uc_link = NULL;
    uint64_t entry_word = (uintptr_t)entry, argument_word = (uintptr_t)argument;
    makecontext(made, (void (*)(void))(uintptr_t)context_ucontext_begin, 4, (unsigned)(entry_word >> 32),
                (unsigned)entry_word, (unsigned)(argument_word >> 32), (unsigned)argument_word);
    return made;
}

/* The context of a new stack would overwrite the caller's frame. */
bool esi_context_again(void *high, void **(*entry)(void *argument), void *argument)
{
    (void)high, (void)entry, (void)argument;
    return false;
}

bool esi_context_place(const void *from, uintptr_t *pc, uintptr_t *sp, uintptr_t *fp)
{
    (void)from, (void)pc, (void)sp, (void)fp;
    return false;
}
