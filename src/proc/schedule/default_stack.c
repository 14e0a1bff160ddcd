/* default_stack.c - keeps the size of the stack of each process that asks for none. */
#include "proc/schedule/default_stack.h"

#include <pthread.h>
#include "base/assert.h"
#include "base/uninterrupted.h"

enum { NO_CLASS = UINT8_MAX };

_Atomic(uint8_t) esi_default_stack_class = NO_CLASS;
static _Atomic(size_t) default_bytes = ESI_STACK_DEFAULT;

/* Guards changes of both while the node runs. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void default_stack_set(size_t size_bytes)
{
    esi_assert(size_bytes <= ESI_STACK_MAX);
    const unsigned size_class = esi_stack_class_to_open(size_bytes);
    atomic_store_explicit(&default_bytes, size_bytes, memory_order_relaxed);
    atomic_store_explicit(&esi_default_stack_class, (uint8_t)size_class, memory_order_relaxed);
}

void esi_default_stack_init(size_t size_bytes)
{
    default_stack_set(size_bytes);
}

void esi_default_stack_raise(size_t size_bytes)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (size_bytes > esi_default_stack_bytes())
        default_stack_set(size_bytes);
    esi_uninterrupted_unlock(&lock, before);
}

size_t esi_default_stack_bytes(void)
{
    return atomic_load_explicit(&default_bytes, memory_order_relaxed);
}
