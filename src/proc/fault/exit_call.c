/* proc/fault/exit_call.c - reports which process has ended the program by exit() with a failure.
 *
 * An exit handler sees the calls of all libraries, and of err(3). */
#include "proc/fault/exit_call.h"

#include <stdlib.h>
#include "base/uninterrupted.h"
#include "proc/fault/facts.h"
#include "proc/fault/libc_code.h"
#include "proc/fault/panic.h"
#include "proc/fault/report.h"
#include "proc/node/fork.h"
#include "proc/node/node.h"

/* Writes the caller of exit() and, if that is a library, the program's frames that have led there. */
static int exit_call_find_frames(struct esi_frame at, struct esi_stack_span stack,
                                 uintptr_t frames[ESI_FAULT_FRAMES])
{
    struct esi_libc_call call;
    if (esi_libc_call_find(at, stack, &call))
        at = call.caller;
    int count = 0;
    frames[count++] = at.pc - 1;
    for (uintptr_t sp = at.sp; count < ESI_FAULT_FRAMES && esi_unwind_step(&at, stack) && at.sp > sp;
         sp = at.sp) {
        if (esi_module_kind_of(at.pc - 1) == ESI_MODULE_MARKED || esi_libc_is_static())
            frames[count++] = at.pc;
    }
    return count;
}

static __attribute__((noinline)) void exit_call_report(int status, void *unused)
{
    (void)unused;
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    struct esi_process *self = esi_fault_process_of(esi_worker_self());
    if (status == 0 || !self || esi_fork_is_copy() || esi_node_is_first(self))
        return;
    const uint32_t before = esi_uninterrupted_begin();
    uintptr_t frames[ESI_FAULT_FRAMES];
    const int count = exit_call_find_frames(at, esi_span_of(self), frames);
    esi_report_exit_call(self, status, frames, count);
    esi_uninterrupted_end(before);
}

void esi_exit_call_start(void)
{
    static bool is_registered;
    if (!is_registered)
        is_registered = on_exit(exit_call_report, NULL) == 0;
}
