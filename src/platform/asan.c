/* platform/asan.c - calls AddressSanitizer's runtime through weak references. */
#include "platform/asan.h"

extern void asan_start_switch(void **fake_stack, const void *low, size_t size)
    ESI_OF_ASAN(__sanitizer_start_switch_fiber);
extern void asan_finish_switch(void *fake_stack, const void **old_low, size_t *old_size)
    ESI_OF_ASAN(__sanitizer_finish_switch_fiber);
extern void *asan_find_poison(const void *low, size_t size) ESI_OF_ASAN(__asan_region_is_poisoned);
extern void asan_unpoison(const void *low, size_t size) ESI_OF_ASAN(__asan_unpoison_memory_region);
extern void lsan_add_root(const void *low, size_t size) ESI_OF_ASAN(__lsan_register_root_region);
extern void lsan_remove_root(const void *low, size_t size) ESI_OF_ASAN(__lsan_unregister_root_region);
extern int asan_has_fake_stacks ESI_OF_ASAN(__asan_option_detect_stack_use_after_return);

struct bounds {
    const void *low;
    size_t size;
};

/* Of the thread's own stack, while the sanitizer has those of another; otherwise 0. */
static __thread struct bounds own __attribute__((tls_model("initial-exec")));

/* Current sanitizers move local variables to a fake stack. But the runtime keeps a dead process's variables for its
 * linked children, and recognizes a stale term, by their addresses on the real one. */
__attribute__((constructor(101))) static void asan_disable_fake_stacks(void)
{
    if (esi_asan_is_linked())
        asan_has_fake_stacks = 0;
}

/* Returns the previous bounds. */
static struct bounds asan_set_bounds(struct bounds bounds)
{
    struct bounds old;
    void *fake_stack; /* a library's constructor may have used one, if it ran before ours */
    asan_start_switch(&fake_stack, bounds.low, bounds.size);
    asan_finish_switch(fake_stack, &old.low, &old.size);
    return old;
}

void esi_asan_enter_stack(const char *low, const char *high)
{
    if (!esi_asan_is_served())
        return;
    const struct bounds old = asan_set_bounds((struct bounds){low, (size_t)(high - low)});
    if (!own.size)
        own = old;
}

void esi_asan_leave_stack(void)
{
    if (!own.size)
        return;
    asan_set_bounds(own);
    own = (struct bounds){0};
}

/* Most of a stack is never used, and its shadow gets no memory unless it is written. */
void esi_asan_clear(const char *low, const char *high)
{
    const char *first = esi_asan_is_served() ? asan_find_poison(low, (size_t)(high - low)) : NULL;
    if (first)
        asan_unpoison(first, (size_t)(high - first));
}

void esi_asan_show(const char *low, const char *high, bool is_shown)
{
    if (!esi_asan_is_served())
        return;
    if (is_shown)
        lsan_add_root(low, (size_t)(high - low));
    else
        lsan_remove_root(low, (size_t)(high - low));
}
