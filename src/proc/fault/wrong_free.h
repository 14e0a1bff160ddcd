/* proc/fault/wrong_free.h - recognises the SIGABRT by which glibc's free() refuses memory of the runtime.
 *
 * The word before the payload of a block is no size that glibc accepts (proc/mailbox/message.h). So free()
 * aborts before it takes a lock or writes anything, and the fault is the process's own, as in a leaf function
 * (rule 5 in fault_rules.h). What is not recognised stays an abort in libc, which ends the node. */
#ifndef PROC_FAULT_WRONG_FREE_H
#define PROC_FAULT_WRONG_FREE_H

#include <stdbool.h>
#include "backtrace/unwind.h"

struct esi_process;

/* Finds free() in libc. Call it while no process runs. */
void esi_wrong_free_start(void);

/* Has free() aborted at `at` because its argument is memory that `p` owns? Then `*caller` is the frame that
 * has called it, and the frames of libc must not be returned to. In the thread that runs `p`, which is not
 * in the runtime. Async-signal-safe. */
bool esi_wrong_free_find(const struct esi_process *p, struct esi_frame at, struct esi_stack_span stack,
                         struct esi_frame *caller);

#endif
