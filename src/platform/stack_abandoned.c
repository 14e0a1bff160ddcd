/* platform/stack_abandoned.c - a bounded queue of abandoned stacks. */
#include "platform/stack_abandoned.h"

#include <pthread.h>
#include "base/assert.h"

/* Guards the queue, which is linked through `next`. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_stack *oldest, *newest;
static int count;

static struct esi_stack *queue_pop(void)
{
    struct esi_stack *stack = oldest;
    oldest = stack->next;
    count--;
    stack->is_abandoned = false;
    return stack;
}

struct esi_stack *esi_abandoned_stack_give(struct esi_stack *stack)
{
    esi_assert(stack->is_abandoned);
    stack->next = NULL;
    pthread_mutex_lock(&lock);
    if (count == 0)
        oldest = stack;
    else
        newest->next = stack;
    newest = stack;
    count++;
    struct esi_stack *evicted = count > ESI_ABANDONED_STACKS_MAX ? queue_pop() : NULL;
    pthread_mutex_unlock(&lock);
    return evicted;
}

struct esi_stack *esi_abandoned_stack_take(void)
{
    pthread_mutex_lock(&lock);
    struct esi_stack *stack = count > 0 ? queue_pop() : NULL;
    pthread_mutex_unlock(&lock);
    return stack;
}
