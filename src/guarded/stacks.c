/* guarded/stacks.c - clears the red zones of frames that never return, and finds the local variable at an
 * address. */
#include "guarded/stacks.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include "guarded/heap.h"

enum { SEARCH_BYTES = 1 << 20 };

/* With `ulimit -s unlimited` the first thread's bounds include addresses that other mappings will get. */
enum { STACK_BYTES_MAX = 1 << 30 };

static __thread struct esi_stack_span thread_stack __attribute__((tls_model("initial-exec")));

static _Atomic(esi_function *) next_raise, next_create, next_cancel;

/* ---- jumps ---- */

static bool span_holds(struct esi_stack_span span, uintptr_t address)
{
    return address >= span.low && address < span.high;
}

/* The end of a coroutine's stack is not known. So this clears only what frames write, and stops at any other red zone.
 * Other stacks above it may lose theirs. */
static void stack_clear_unknown(uintptr_t sp)
{
    stack_t signal_stack;
    if (sigaltstack(NULL, &signal_stack) == 0 && (signal_stack.ss_flags & SS_ONSTACK)) {
        esi_shadow_clear(sp, (uintptr_t)signal_stack.ss_sp + signal_stack.ss_size);
        return;
    }
    const size_t reach = esi_shadow_reach(sp);
    uint8_t *end = esi_shadow_of(sp + (reach < SEARCH_BYTES ? reach : SEARCH_BYTES));
    for (uint8_t *at = esi_shadow_of(sp) + 1; at < end && *at <= ESI_POISON_OUT_OF_SCOPE; at++) {
        if (!esi_poison_is_of_stack(*at))
            continue;
        *at = 0;
        if (at[-1] < ESI_GRANULE) /* the end of a variable */
            at[-1] = 0;
    }
}

void esi_stacks_before_jump(void)
{
    const uintptr_t sp = (uintptr_t)__builtin_frame_address(0);
    const struct esi_stack_span process = esi_runtime.stack();
    if (!esi_address_end)
        return;
    if (span_holds(process, sp)) {
        esi_shadow_clear(sp, process.high);
    } else if (span_holds(thread_stack, sp)) {
        esi_shadow_clear(sp, thread_stack.high);
    } else {
        const struct esi_stack_span interrupted = process.high ? process : thread_stack;
        stack_clear_unknown(sp);
        esi_shadow_clear(interrupted.low, interrupted.high);
    }
}

typedef void jump_function(void *buffer, int value);

#define JUMPS(X) X(longjmp) X(_longjmp) X(siglongjmp) X(__longjmp_chk)
#define JUMP_REPLACEMENT(name)                                                    \
    static _Atomic(esi_function *) next_##name;                                   \
    ESI_EXPORTED jump_function esi_jump_##name __asm__(#name);                    \
    void esi_jump_##name(void *buffer, int value)                                 \
    {                                                                             \
        esi_stacks_before_jump();                                                 \
        ((jump_function *)esi_next_function(&next_##name, #name))(buffer, value); \
    }
JUMPS(JUMP_REPLACEMENT)

ESI_EXPORTED int esi_raise_exception(void *exception) __asm__("_Unwind_RaiseException");
int esi_raise_exception(void *exception)
{
    esi_function *next = esi_next_function(&next_raise, "_Unwind_RaiseException");
    if (!next) { /* the unwinder came by dlopen(), and its names are local */
        next = (esi_function *)dlsym(dlopen("libgcc_s.so.1", RTLD_LAZY), "_Unwind_RaiseException");
        next_raise = next;
    }
    esi_stacks_before_jump();
    return ((int (*)(void *))next)(exception);
}

/* ---- threads ---- */

/* {0, 0}: the bounds are not known. */
static struct esi_stack_span thread_stack_of(pthread_t thread)
{
    struct esi_stack_span span = {0, 0};
    pthread_attr_t attributes;
    void *low;
    size_t bytes;
    if (pthread_getattr_np(thread, &attributes) != 0)
        return span;
    if (pthread_attr_getstack(&attributes, &low, &bytes) == 0)
        span = (struct esi_stack_span){esi_granule_up((uintptr_t)low), (uintptr_t)low + bytes};
    pthread_attr_destroy(&attributes);
    return span;
}

static void thread_clear_stack(void *unused)
{
    (void)unused;
    esi_shadow_release(thread_stack.low, thread_stack.high);
}

struct thread_start {
    void *(*function)(void *);
    void *argument;
};

static void *thread_main(void *argument)
{
    const struct thread_start start = *(struct thread_start *)argument;
    void *result;
    esi_libc_free(argument);
    thread_stack = thread_stack_of(pthread_self());
    pthread_cleanup_push(thread_clear_stack, NULL);
    result = start.function(start.argument);
    pthread_cleanup_pop(1);
    return result;
}

ESI_EXPORTED int pthread_create(pthread_t *thread, const pthread_attr_t *attributes,
                                void *(*function)(void *), void *argument)
{
    __typeof__(pthread_create) *next = (__typeof__(next))esi_next_function(&next_create, "pthread_create");
    esi_shadow_map();
    struct thread_start *start = esi_libc_malloc(sizeof *start);
    if (!start)
        return EAGAIN;
    *start = (struct thread_start){function, argument};
    const int error = next(thread, attributes, thread_main, start);
    if (error != 0)
        esi_libc_free(start);
    return error;
}

/* Cleanup handlers run where the cancelled frames were. Usually the thread waits in these frames by now. */
ESI_EXPORTED int pthread_cancel(pthread_t thread)
{
    const struct esi_stack_span stack = thread_stack_of(thread);
    if (stack.high - stack.low <= STACK_BYTES_MAX)
        esi_shadow_clear(stack.low, stack.high);
    return ((int (*)(pthread_t))esi_next_function(&next_cancel, "pthread_cancel"))(thread);
}

void esi_stacks_start(void)
{
    thread_stack = thread_stack_of(pthread_self());
    if (thread_stack.high - thread_stack.low > STACK_BYTES_MAX)
        thread_stack.low = thread_stack.high - STACK_BYTES_MAX;
#define JUMP_FIND(name) esi_next_function(&next_##name, #name);
    JUMPS(JUMP_FIND)
    esi_next_function(&next_create, "pthread_create");
    esi_next_function(&next_cancel, "pthread_cancel");
    if (!esi_next_function(&next_raise, "_Unwind_RaiseException"))
        (void)dlerror(); /* only clears the message */
}

/* ---- descriptions ---- */

/* Returns the start of the frame that holds `address`; 0: none is near. */
ESI_CHECK_INLINE uintptr_t frame_search(uintptr_t address)
{
    uintptr_t at = address & ~(uintptr_t)(ESI_GRANULE - 1);
    for (; *esi_shadow_of(at) != ESI_POISON_FRAME_LEFT; at -= ESI_GRANULE)
        if (address - at > SEARCH_BYTES || !esi_shadow_reach(at - ESI_GRANULE))
            return 0;
    while (*esi_shadow_of(at - ESI_GRANULE) == ESI_POISON_FRAME_LEFT)
        at -= ESI_GRANULE;
    return at;
}

/* Returns how many bytes `address` lies before or behind a variable. */
ESI_CHECK_INLINE size_t variable_distance(uintptr_t address, uintptr_t start, size_t size)
{
    if (address < start)
        return start - address;
    return address - start < size ? 0 : address - start - size;
}

/* A frame begins with a magic number and the address of a text: the number of its variables, and for each the
 * offset, the size, the length of the name, and "name:line". It is a check, since the frame may be another thread's,
 * and gone. */
ESI_CHECK_CODE bool esi_stacks_find(uintptr_t address, struct esi_variable *out)
{
    const uintptr_t magic = 0x41b58ab3, frame = frame_search(address);
    if (!frame || *(const uintptr_t *)frame != magic)
        return false;
    char *at = ((char *const *)frame)[1];
    size_t nearest = SIZE_MAX;
    for (size_t left = strtoul(at, &at, 10); left > 0; left--) {
        const uintptr_t start = frame + strtoul(at, &at, 10);
        const size_t size = strtoul(at, &at, 10);
        const size_t length = strtoul(at, &at, 10);
        const char *name = at + 1;
        const size_t name_length = strcspn(name, ": ");
        const size_t distance = variable_distance(address, start, size);
        at += 1 + length;
        if (distance >= nearest)
            continue;
        nearest = distance;
        *out = (struct esi_variable){.start = start, .size = size};
        memcpy(out->name, name, name_length < sizeof out->name ? name_length : sizeof out->name - 1);
    }
    return nearest != SIZE_MAX;
}
