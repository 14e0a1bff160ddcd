/* proc/fault/audited.h - the libraries that keep working after a process has crashed in them at a NULL
 * pointer.
 *
 * tests/faults/audit is the audit. Such a library takes no lock that is not counted (libc/locks.h), and has
 * changed no shared state when it follows a bad argument. It stays a FOREIGN module (module_kind.h): its
 * memory has no owner, and no kill interrupts it. fault_rules.c has the other conditions. */
#ifndef PROC_FAULT_AUDITED_H
#define PROC_FAULT_AUDITED_H

#include "backtrace/module.h"
#include "backtrace/unwind.h"
#include "proc/process/process.h"

/* Reads ES_CONTAIN_AUDITED. ES_EINVAL: its value is invalid, as the log says. Call it while no process
 * runs. */
ES_CHECKED es_err esi_audited_start(void);

/* The locks of some library cannot be counted, so no fault in an audited one is contained from now on. Any
 * thread. */
void esi_audited_distrust(void);

/* Is the module on the list? Async-signal-safe, as the next. */
bool esi_module_is_audited(const struct esi_module *module);

/* The call by which other code has entered audited libraries. */
struct esi_audited_call {
    uintptr_t function; /* an address in the function that was called */
    struct esi_frame caller;
};

/* Follows the callers of `frame`, on the stack of `p`, which the signal of `context` has interrupted. False:
 * `frame` is not in an audited library; containment is off; or some caller is unknown, is another library, or
 * is a function of libc that may hold a lock. */
bool esi_audited_call_find(struct esi_frame frame, const void *context, const struct esi_process *p,
                           struct esi_audited_call *out);

#endif
