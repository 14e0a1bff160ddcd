/* platform/personality.h - the frames at which an exception stops: the outermost one of each stack, and those that
 * ask for it.
 *
 * The unwinder passes a stack twice (Itanium C++ ABI, 1.3). It first searches for a frame whose personality routine
 * takes the exception. Only if there is one does it run the destructors below that frame. The routine is named in
 * the unwind tables, so it costs no instruction. */
#ifndef PLATFORM_PERSONALITY_H
#define PLATFORM_PERSONALITY_H

#include <stdbool.h>
#include <stdint.h>
#include <unwind.h>

struct esi_personality_hooks {
    /* Called above the throwing frame, before any destructor. False: the exception does not stop here. */
    bool (*takes)(void *exception);
    /* Called after the last destructor. Does not return. */
    void (*catches)(void *exception);
};

/* Until this call, no exception stops. Any thread. */
void esi_personality_set_hooks(const struct esi_personality_hooks *hooks);

/* Only unwind tables refer to it. */
_Unwind_Reason_Code esi_personality(int version, _Unwind_Action actions, uint64_t exception_class,
                                    struct _Unwind_Exception *exception, struct _Unwind_Context *context);

/* No exception leaves the calling function. Write it directly before the call that may throw, since the compiler may
 * split a function, and each part has its own table. 0x1b stands for a 32-bit offset. */
#ifdef __GCC_HAVE_DWARF2_CFI_ASM
#define ESI_STOP_EXCEPTIONS() __asm__ volatile(".cfi_personality 0x1b, esi_personality" ::: "memory")
#else
#define ESI_STOP_EXCEPTIONS() ((void)0)
#endif

#endif
