/* panic.c - ends the node because code of the runtime, or of the dynamic loader, would be left half done. */
#include "proc/fault/panic.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
#include "base/abort.h"
#include "base/log.h"
#include "platform/context.h"
#include "proc/fault/loader.h"
#include "backtrace/module.h"

/* In the first process of a container (PID 1), abort() would end by another signal
 * than SIGABRT, so that process exits here. */
void esi_panic_write(const struct esi_dump_cause *cause)
{
    if (esi_dump_is_here())
        esi_dump_skip();
    esi_dump_write(cause);
    esi_log_settle(ESI_DYING_MS);
    signal(SIGABRT, SIG_DFL);
    if (getpid() == 1)
        _exit(128 + SIGABRT);
}

/* ---- a process that ends where it must not ---- */

static void check_end(struct esi_frame at, struct esi_stack_span stack)
{
    if (!esi_loader_calls(at, stack))
        return;
    struct esi_dump_cause cause = {
        .text = "a process's end", .rule = ESI_RULE_LOADER, .signo = SIGABRT, .at = at};
    esi_panic_write(&cause);
    esi_abort_node();
}

__attribute__((noinline)) void esi_fault_check_end(const struct esi_process *self)
{
    struct esi_frame at = ESI_FRAME_OF_CALLER();
    check_end(at, esi_span_of(self));
}

/* A process is ended while it waits, or on another stack (es_on_big_stack). */
void esi_panic_on_abandon(const struct esi_fiber *fiber)
{
    struct esi_frame at = {.is_call = true};
    if (esi_modules_change() && esi_context_place(fiber->sp, &at.pc, &at.sp, &at.fp))
        check_end(at, esi_span_on(fiber));
}
