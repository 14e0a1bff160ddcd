/* proc/fault/wrong_free.c - see wrong_free.h.
 *
 * The argument of free() is in no register any more. But glibc computes the address of its chunk, two words
 * before the payload, and the functions on the way to abort() save that on the stack. No other code has a use
 * for this address. */
#include "proc/fault/wrong_free.h"

#include <dlfcn.h>
#include "proc/mailbox/message.h"
#include "proc/process/process.h"

enum { STEPS_MAX = 12, CHUNK_HEAD_BYTES = 2 * sizeof(size_t) };

/* Written while no process runs; read by signal handlers. Both 0: not found. */
static uintptr_t free_start, free_end;

void esi_wrong_free_start(void)
{
    /* Looked up in libc itself: another allocator may hold a lock when it aborts. */
    void *libc = dlopen("libc.so.6", RTLD_LAZY | RTLD_NOLOAD);
    uintptr_t address = libc ? (uintptr_t)dlsym(libc, "free") : 0;
    if (!address || !esi_function_bounds(address, &free_start, &free_end))
        free_start = free_end = 0;
    if (libc)
        dlclose(libc);
}

/* Moves `*frame` to the caller of free(). False: free() is not among the nearest callers. */
static bool wrong_free_unwind(struct esi_frame *frame, struct esi_stack_span stack)
{
    for (int step = 0; step < STEPS_MAX && esi_unwind_step(frame, stack); step++)
        if (frame->pc - 1 - free_start < free_end - free_start)
            return esi_unwind_step(frame, stack);
    return false;
}

/* Erases `value` in `words`, so that a later abort on the same stack does not find it. False: it is not
 * there. */
static bool wrong_free_erase(struct esi_stack_span words, uintptr_t value)
{
    bool is_found = false;
    for (uintptr_t at = words.low, word; esi_stack_read(words, at, &word); at += sizeof word) {
        if (word == value) {
            *(uintptr_t *)at = 0;
            is_found = true;
        }
    }
    return is_found;
}

bool esi_wrong_free_find(const struct esi_process *p, struct esi_frame at, struct esi_stack_span stack,
                         struct esi_frame *caller)
{
    struct esi_frame frame = at;
    if (at.sp < stack.low || !wrong_free_unwind(&frame, stack) || frame.sp > stack.high)
        return false;
    /* If the heap is damaged after all, the list may not end. */
    int64_t left = p->memory_bytes / (int64_t)sizeof(struct esi_message);
    for (struct esi_list *it = p->memory.prev; it != &p->memory && left-- > 0; it = it->prev) {
        const struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        uintptr_t chunk = (uintptr_t)block->words - CHUNK_HEAD_BYTES;
        if (wrong_free_erase((struct esi_stack_span){at.sp, frame.sp}, chunk)) {
            *caller = frame;
            return true;
        }
    }
    return false;
}
