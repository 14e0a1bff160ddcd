/* thread_exit.c - pthread_exit() in a process ends the process and not its thread: see engset/thread.h.
 *
 * glibc's pthread_cleanup_push() is a macro. It saves its place in a buffer on the stack and puts the
 * buffer into a list of the thread. Code that jumps to that place runs the handler, and calls
 * __pthread_unwind_next() after it. A process may change its thread at each wait, so it needs a list of
 * its own. Here each buffer is an es_defer(), whose record is in the words of the buffer that glibc
 * reserves for the owner of the list. With -fexceptions the header has its own macros, which need no jump. */

/* With -fexceptions <pthread.h> does not declare the functions that a program without that flag calls. */
#undef __EXCEPTIONS

#include <pthread.h>
#include <setjmp.h>
#include <string.h>
#include <threads.h>
#define ES_NO_MARK /* this file calls the real functions */
#include <engset/thread.h>
#include "platform/personality.h"
#include "proc/libc/jumps.h"
#include "proc/process/defer.h"
#include "proc/process/end.h"
#include "proc/process/end_change.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

static bool is_process(void)
{
    struct esi_worker *worker = esi_worker_self();
    return worker && atomic_load_explicit(&worker->current, memory_order_relaxed);
}

/* The function of a buffer's record. The handler does not run at the block's end or at es_exit(). */
static void leaves_handler_alone(void *buffer)
{
    (void)buffer;
}

static struct esi_defer *record_of(__pthread_unwind_buf_t *buffer)
{
    _Static_assert(sizeof buffer->__pad >= sizeof(struct esi_defer), "the record has room");
    return (struct esi_defer *)(void *)buffer->__pad;
}

void esi_cleanup_push(void *buffer)
{
    if (!is_process()) {
        __pthread_register_cancel(buffer);
        return;
    }
    struct esi_defer *record = record_of(buffer);
    *record = (struct esi_defer){NULL, leaves_handler_alone, buffer};
    esi_defer_push(record);
}

void esi_cleanup_pop(void *buffer)
{
    if (is_process())
        esi_defer_run(record_of(buffer));
    else
        __pthread_unregister_cancel(buffer);
}

void esi_cleanup_next(void *buffer)
{
    if (!is_process())
        __pthread_unwind_next(buffer);
    es_pthread_exit(NULL);
}

/* glibc exports these, and no longer declares them. A cancellation runs such a record after it has unwound the frame,
 * so only if the compiler has emitted no cleanup for that place. */
void _pthread_cleanup_push(struct _pthread_cleanup_buffer *buffer, void (*handler)(void *), void *argument);
void _pthread_cleanup_pop(struct _pthread_cleanup_buffer *buffer, int execute);

/* As leaves_handler_alone(), for a struct esi_cleanup. */
static void leaves_block_alone(void *block)
{
    esi_assert(block != NULL);
}

static struct esi_defer *record_of_block(struct esi_cleanup *block)
{
    _Static_assert(sizeof block->record >= sizeof(struct esi_defer), "the record fits");
    return (struct esi_defer *)(void *)&block->record;
}

/* Both ways may lead here if a sanitizer has moved the block off the stack. */
static void block_run_once(void *given)
{
    struct esi_cleanup *block = given;
    const bool is_due = block->runs_at_end;
    block->runs_at_end = false;
    if (is_due)
        block->handler(block->argument);
}

void esi_cleanup_begin(struct esi_cleanup *block)
{
    if (!is_process()) {
        _pthread_cleanup_push(&block->record, block_run_once, block);
        return;
    }
    *record_of_block(block) = (struct esi_defer){NULL, leaves_block_alone, block};
    esi_defer_push(record_of_block(block));
}

void esi_cleanup_end(struct esi_cleanup *block)
{
    if (is_process())
        esi_defer_run(record_of_block(block));
    else
        _pthread_cleanup_pop(&block->record, 0);
    block_run_once(block);
}

/* Jumps to the handler, which runs there. Does nothing if the buffer is on another stack than the current
 * one: es_on_big_stack(). */
static void go_to_handler(struct esi_process *self, void *given)
{
    __pthread_unwind_buf_t *buffer = given;
    if (!esi_stack_holds(self->fiber.stack, (uintptr_t)buffer))
        return;
    jmp_buf place = {{.__mask_was_saved = 0}};
    memcpy(place, buffer->__cancel_jmp_buf, sizeof buffer->__cancel_jmp_buf);
    esi_fiber_forget_libc_records();
    esi_leave();
    esi_jump_unnoticed(place);
}

/* Leaves all blocks. Returns when no record is left. After a handler, which does not return here, this is
 * called again. */
static void leave_blocks(struct esi_process *self)
{
    esi_end_begin_defers(self);
    for (struct esi_defer defer; esi_defers_take(self, &defer);) {
        if (defer.function == leaves_handler_alone) {
            go_to_handler(self, defer.argument);
            continue;
        }
        if (defer.function == leaves_block_alone) {
            const struct esi_cleanup *block = defer.argument;
            defer = (struct esi_defer){NULL, block->handler, block->argument};
        }
        esi_leave();
        ESI_STOP_EXCEPTIONS(); /* as in esi_defers_run() */
        defer.function(defer.argument);
        esi_enter();
    }
    esi_end_stop_defers(self);
}

void es_pthread_exit(void *value)
{
    if (!is_process())
        pthread_exit(value);
    struct esi_process *self = esi_enter();
    if (!esi_process_is_doomed(self))
        esi_branches_end(self);
    leave_blocks(self);
    esi_end_with(self, es_from_atom(es_am_normal));
}

void es_thrd_exit(int value)
{
    if (!is_process())
        thrd_exit(value);
    es_pthread_exit(NULL);
}
