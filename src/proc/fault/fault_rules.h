/* proc/fault/fault_rules.h - decides whether a fault ends only its process, or the node.
 *
 * This file only decides: it uses no signals, threads or memory. fault.c gathers the facts and carries out
 * the decision. The rules are those of docs/crashes/containment.md, in their order; the first that
 * applies decides. */
#ifndef PROC_FAULT_FAULT_RULES_H
#define PROC_FAULT_FAULT_RULES_H

#include <stdbool.h>
#include "proc/fault/module_kind.h"

/* Linux usually maps nothing there. */
enum { ESI_NEAR_NULL_BYTES = 64 << 10 };

/* What is known about a signal when it is handled. */
struct esi_fault_facts {
    int signo, code;      /* si_signo, si_code */
    bool is_ours;         /* sent by this OS process itself */
    bool has_process;     /* a worker thread that runs a process, and can leave it by its jump buffer */
    bool in_runtime;      /* the runtime runs, not the process's code */
    bool is_nested;       /* this thread was already handling a fault */
    bool is_for_loader;   /* the dynamic loader called the function, or one of its callers: loader.h */
    bool is_overflow;     /* the process's stack is used up, and the process accessed the guard area */
    bool is_overrun;      /* the process accessed the guard above its stack */
    bool is_stack_shared; /* other processes use its stack: the branches of es_par */
    bool is_jump;       /* the address accessed is the pc itself: a call or jump to an address without code */
    bool is_wrong_free; /* free() has refused memory of the process; `at_leaf` is set: wrong_free.h */
    bool is_fortify;    /* a check of _FORTIFY_SOURCE has refused a call; `at_leaf` is set: fortify.h */
    bool is_cxx_abort;  /* libstdc++ has called abort() for code that may fail; `at_leaf` is set */
    bool is_static;     /* libc is part of the executable */
    enum esi_module_kind at;     /* the kind of the code that was interrupted */
    bool at_leaf;                /* ... in a function that holds no lock: leaf.h, unlocked.h, cxx_call.h */
    enum esi_module_kind caller; /* the kind of its caller (such functions and jumps only) */
    bool at_audited;    /* in an audited library, or in such a function that it has called: audited.h */
    bool is_near_null;  /* the address accessed is below ESI_NEAR_NULL_BYTES */
    bool holds_lock;    /* the process holds a counted lock */
    bool shares_thread; /* other processes will run on this thread, even if it retires */
};

/* What a signal says about the memory that was accessed. */
enum esi_touch {
    ESI_TOUCH_NOTHING, /* the signal is not about memory */
    ESI_TOUCH_ADDRESS, /* si_addr */
    /* neither the processor nor the kernel gives the address: si_addr is 0 and has no meaning */
    ESI_TOUCH_UNKNOWN,
};

/* The rules, by their numbers. */
enum esi_fault_rule {
    ESI_RULE_NONE,
    ESI_RULE_SENT,     /* 1: not raised by the kernel for an instruction */
    ESI_RULE_RUNTIME,  /* 2: no process's code was running, or a fault was being handled */
    ESI_RULE_LOADER,   /* 2: the dynamic loader called the code and holds its lock */
    ESI_RULE_ABORT,    /* 3: SIGABRT; es_abort() does not raise it */
    ESI_RULE_OVERRUN,  /* 3: an array was overrun on a stack that other processes use */
    ESI_RULE_OWN_CODE, /* 4: marked code, or a jump from there to an address without code */
    ESI_RULE_LEAF,     /* 5: libstdc++, or a function of libc that holds no lock, called by marked code */
    ESI_RULE_PROMISED, /* 6: a library named by es_contain() */
    ESI_RULE_AUDITED,  /* 6: a NULL pointer in an audited library */
    ESI_RULE_OTHER,    /* 7: everything else */
    ESI_RULE_STATIC,   /* 7: any place may be in libc */
    ESI_RULE_OVERFLOW, /* 7: the stack was used up there */
};

enum esi_fault_kind {
    ESI_FAULT_OTHER,
    ESI_FAULT_SEGV,
    ESI_FAULT_BUS,
    ESI_FAULT_FPE,
    ESI_FAULT_ILL,
    ESI_FAULT_ABORT,
    ESI_FAULT_WRONG_FREE,
    ESI_FAULT_FORTIFY,
    ESI_FAULT_TRAP,
    ESI_FAULT_STACK_OVERFLOW,
    /* No signal shows these: proc/libc finds them. */
    ESI_FAULT_PROTECTOR,
    ESI_FAULT_FREE_OF_STACK,
    ESI_FAULT_NO_STREAM,
    ESI_FAULT_VIOLATION, /* of a guarded build */
};

struct esi_verdict {
    bool contains;   /* the process ends; otherwise the node does */
    bool may_finish; /* ... unless the call can finish on the stack's reserve: overflow.h */
    enum esi_fault_rule rule;
    enum esi_fault_kind kind; /* the fault, for the exit reason */
};

/* Decides. Pure. */
struct esi_verdict esi_fault_decide(const struct esi_fault_facts *facts);

/* Says whether `si_addr` of such a signal is the address accessed. Pure. */
enum esi_touch esi_fault_touch(int signo, int code);

/* May a process that does not return to the runtime be killed at a place of this kind? Pure. */
bool esi_kill_decide(enum esi_module_kind at, bool at_leaf, enum esi_module_kind caller);

/* The rule in words: "rule 5: in a function of libc that holds no lock". Static text.
 * Async-signal-safe. */
const char *esi_fault_rule_text(enum esi_fault_rule rule);

#endif
