/* side_stack.c - the one stack on which taps work. It is static, so a trace moves no other mapping. */
#include "trace/side_stack.h"

#include <errno.h>
#include <pthread.h>
#include "base/fail_exempt.h"
#include "platform/context.h"

static pthread_mutex_t side_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the stack */
static _Alignas(64) char side_stack[256 << 10];

struct side_job {
    void (*function)(void *);
    void *argument, *caller_sp;
};

static void **side_stack_main(void *argument)
{
    struct side_job *job = argument;
    const int errno_before = errno;
    esi_fail_exempt_begin();
    job->function(job->argument);
    esi_fail_exempt_end();
    errno = errno_before;
    return &job->caller_sp;
}

void esi_side_stack_run(void (*function)(void *), void *argument)
{
    struct side_job job = {.function = function, .argument = argument};
    pthread_mutex_lock(&side_lock);
    /* No fiber: all calls on that stack return, in this thread, so the sanitizers' records stay right. */
    esi_context_switch(&job.caller_sp,
                       esi_context_make(side_stack, side_stack + sizeof side_stack, side_stack_main, &job));
    pthread_mutex_unlock(&side_lock);
}
