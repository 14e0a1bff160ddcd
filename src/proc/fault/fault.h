/* proc/fault/fault.h - carries out containment: the signal handlers, the jump out of a process, the end of
 * the node.
 *
 * After a contained fault, the handler leaves the process's code by siglongjmp() to the worker thread's loop.
 * The loop calls esi_fault_landed() and lets the process end. A fault that may not be contained
 * (fault_rules.h) goes to the earlier handler (chain.h). Unless that one recovers, the fault writes a crash dump
 * (dump.h) and ends the OS process by the same signal. A process that
 * does not return to the runtime is killed by the same jump. es_abort() and failed assertions run in no
 * handler. They begin the process's end on its own stack, or jump as well where that stack cannot be
 * restarted (fiber.h).
 *
 * Under AddressSanitizer and ThreadSanitizer, our handlers run before theirs. A fault that ends the node is
 * passed on to the earlier handler, so the sanitizer's report follows our dump. ThreadSanitizer delays
 * asynchronous signals to the next call that it intercepts, so with it a loop without calls cannot be
 * killed. */
#ifndef PROC_FAULT_FAULT_H
#define PROC_FAULT_FAULT_H

#include <signal.h>
#include "backtrace/unwind.h"
#include "base/shadow.h"
#include "proc/fault/fault_rules.h"
#include "proc/fault/where.h"
#include "proc/libc/held_locks.h"
#include "proc/schedule/worker.h"

enum { ESI_FAULT_FRAMES = 16, ESI_FAULT_TEXT = 160 };

/* What the handler stores for the report. Each worker thread has one (worker.h), zeroed when it starts. The
 * handler writes it; the same thread reads it after the jump. */
struct esi_fault {
    int signo; /* 0: the process was killed */
    int code;
    enum esi_fault_kind kind;
    enum esi_fault_rule rule;
    uintptr_t address; /* the address accessed, if esi_fault_touch() says that it is known */
    uintptr_t pc;
    int frame_count;
    uintptr_t frames[ESI_FAULT_FRAMES]; /* pc, then return addresses */
    char text[ESI_FAULT_TEXT];          /* of a failed assertion: the condition and its place; otherwise "" */
    uintptr_t library;              /* as in struct esi_callers; by ESI_RULE_AUDITED, the function called */
    struct esi_violation violation; /* of ESI_FAULT_VIOLATION */
    bool is_admitted;               /* a report is made */
    uint64_t suppressed;            /* how many reports were suppressed before this one */
    volatile sig_atomic_t is_handling;
    /* the last places where processes of this worker thread crashed */
    struct esi_where known[ESI_WHERE_KNOWN];
    struct esi_held_locks held; /* the thread writes this at each lock, and the handler reads it */
};

/* Installs the handlers and finds modules and leaf functions. On an error nothing is installed. ES_EINVAL:
 * a module was compiled without the flags of engset.pc, or ES_CONTAIN_AUDITED is invalid (stderr says
 * which). ES_ENOMEM: no memory. Before processes run. */
ES_CHECKED es_err esi_fault_start(void);

/* Restores the earlier handlers. If a stranded thread remains, the kill signal is ignored from then on
 * instead of ending the OS process. Call it when no process runs and the worker threads that ended are
 * removed from the node. */
void esi_fault_stop(void);

/* The signal that the watchdog sends to a worker thread. The thread ends its process or, if want_place is
 * set, stores where it is. Worker threads have the signal unblocked. */
static inline int esi_fault_kill_signal(void)
{
    return SIGRTMIN + 5;
}

/* Marks `p`, whose code was left, to end (dooms it) and reports why. Call it after the jump, in the worker
 * thread's loop, after esi_fiber_after_longjmp(); or at the top of the stack of `p`, in the runtime.
 * Afterwards `p` is doomed or ending, and its stack holds nothing that is needed. */
void esi_fault_landed(struct esi_worker *worker, struct esi_process *p);

/* Ends the calling process for a fault of `kind` that a check has found, in the call before `at`. Returns
 * where abort() would end the node: in the runtime, in a thread that is no process, below the loader. */
void esi_fault_raise(const struct esi_frame *at, enum esi_fault_kind kind);

/* The same in a check of arguments (proc/libc/check.h), for the call of that check. */
void esi_fault_refuse(enum esi_fault_kind kind);

/* The same for what a guarded build has found. `callee`: as in facts.h. */
void esi_fault_raise_violation(const struct esi_frame *at, uintptr_t callee,
                               const struct esi_violation *violation);

/* Called in the handler of a fault, before the rules are applied. For tests; otherwise NULL. */
extern void (*esi_fault_test_hook)(void);

#endif
