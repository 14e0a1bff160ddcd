/* audit.h - what main.c needs for the audit of one library. Each other file of this directory defines it.
 *
 * To add a library, pass NULL to its common functions, also with handles that threads share, and check
 * whatever it keeps between two calls. Read its source for locks that are not counted: futexes, atomic spin
 * locks and RCU. If the audit passes on each supported distribution, add the soname to
 * src/proc/fault/audited.c. */
#ifndef TESTS_FAULTS_AUDIT_AUDIT_H
#define TESTS_FAULTS_AUDIT_AUDIT_H

#include <engset.h>
#include <string.h>

/* NULL, and a field of a struct at NULL. The compiler knows neither. */
extern void *volatile audit_null, *volatile audit_field;
#define NIL   audit_null
#define FIELD audit_field

/* Initializes the library, and opens the handles that threads share. */
void audit_start(void);

/* Uses the library and those handles correctly. Returns NULL, or the condition that does not hold. Any
 * thread. */
const char *audit_check(void);
#define CHECK(condition)       \
    do {                       \
        if (!(condition))      \
            return #condition; \
    } while (0)

struct bad_call {
    int wanted, next; /* the numbers of the call to make, and of the next one in the list */
    bool runs;        /* false: only the following fields are wanted */
    const char *text; /* NULL: there is no such call */
    bool is_locked;   /* it may fault under a lock, which must terminate the node */
};

/* Makes one of the bad calls. The body is a list of BAD() and LOCKED(). A call need not fault in every
 * version. */
void audit_call(struct bad_call *call);
#define BAD(...)    AUDIT_CALL(false, #__VA_ARGS__, __VA_ARGS__)
#define LOCKED(...) AUDIT_CALL(true, #__VA_ARGS__, __VA_ARGS__)
#if defined(__x86_64__)
#define ASSEMBLY BAD
#else
#define ASSEMBLY LOCKED /* it faults in hand-written code without unwind tables */
#endif
#define AUDIT_CALL(is_locked_, text_, ...) \
    do {                                   \
        if (call->next++ != call->wanted)  \
            break;                         \
        call->text = (text_);              \
        call->is_locked = (is_locked_);    \
        if (call->runs)                    \
            __VA_ARGS__;                   \
    } while (0)

#pragma GCC diagnostic ignored "-Wunused-result"
#pragma GCC diagnostic ignored "-Wunused-value"

#endif
