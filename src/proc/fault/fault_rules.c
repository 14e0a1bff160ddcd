/* proc/fault/fault_rules.c - the ordered rules of containment. */
#include <signal.h>
#include "proc/fault/fault_rules.h"

static enum esi_fault_kind fault_rules_kind_of(const struct esi_fault_facts *f)
{
    switch (f->signo) {
    case SIGSEGV:
    case SIGBUS: /* some machines raise it for an access to the guard area */
        if (f->is_overflow)
            return ESI_FAULT_STACK_OVERFLOW;
        return f->signo == SIGBUS ? ESI_FAULT_BUS : ESI_FAULT_SEGV;
    case SIGFPE:
        return ESI_FAULT_FPE;
    case SIGILL:
        return ESI_FAULT_ILL;
    case SIGTRAP:
        return ESI_FAULT_TRAP;
    case SIGABRT:
        if (f->is_fortify)
            return ESI_FAULT_FORTIFY;
        return f->is_wrong_free ? ESI_FAULT_WRONG_FREE : ESI_FAULT_ABORT;
    default:
        return ESI_FAULT_OTHER;
    }
}

/* Applies rules 4 to 7, which depend on the place. */
static enum esi_fault_rule rule_of_place(const struct esi_fault_facts *f)
{
    if (esi_module_is_ours(f->at))
        return ESI_RULE_OWN_CODE;
    if (f->at == ESI_MODULE_NONE && f->is_jump && esi_module_is_ours(f->caller))
        return ESI_RULE_OWN_CODE;
    if (f->at_leaf && esi_module_is_ours(f->caller))
        return ESI_RULE_LEAF;
    if (f->at == ESI_MODULE_CONTAINED)
        return ESI_RULE_PROMISED;
    if (f->caller == ESI_MODULE_CONTAINED && (f->at_leaf || (f->at == ESI_MODULE_NONE && f->is_jump)))
        return ESI_RULE_PROMISED;
    return ESI_RULE_OTHER;
}

/* Any other address may follow an overflow that has damaged the heap. A lock guards half-written state that
 * other processes use, and so does the thread. */
static bool audited_fault_is_harmless(const struct esi_fault_facts *f)
{
    return f->signo == SIGSEGV && f->is_near_null && !f->holds_lock && !f->shares_thread;
}

static enum esi_fault_rule rule_of(const struct esi_fault_facts *f)
{
    /* abort() and raise() give SI_TKILL, and the sender is this OS process. For SIGABRT, rule 3 decides. */
    if (f->code <= 0 && !(f->signo == SIGABRT && f->is_ours))
        return ESI_RULE_SENT;
    if (!f->has_process || f->in_runtime || f->is_nested)
        return ESI_RULE_RUNTIME;
    if (f->is_for_loader)
        return ESI_RULE_LOADER;
    if (f->signo == SIGABRT && !f->is_wrong_free && !f->is_fortify && !f->is_cxx_abort)
        return ESI_RULE_ABORT;
    if (f->is_overrun && f->is_stack_shared)
        return ESI_RULE_OVERRUN;
    enum esi_fault_rule rule = rule_of_place(f);
    if (rule != ESI_RULE_OTHER)
        return rule;
    if (f->at_audited && audited_fault_is_harmless(f))
        return ESI_RULE_AUDITED;
    return f->is_static ? ESI_RULE_STATIC : f->is_overflow ? ESI_RULE_OVERFLOW : rule;
}

struct esi_verdict esi_fault_decide(const struct esi_fault_facts *facts)
{
    struct esi_verdict verdict = {.rule = rule_of(facts), .kind = fault_rules_kind_of(facts)};
    verdict.contains = verdict.kind != ESI_FAULT_OTHER &&
                       (verdict.rule == ESI_RULE_OWN_CODE || verdict.rule == ESI_RULE_LEAF ||
                        verdict.rule == ESI_RULE_PROMISED || verdict.rule == ESI_RULE_AUDITED);
    verdict.may_finish = !verdict.contains && facts->is_overflow && !facts->is_static;
    return verdict;
}

/* On x86-64 only a page fault comes with its address. An address that cannot exist (its upper 17 bits
 * differ), or that is misaligned for its instruction, raises another fault, which the kernel reports as
 * SI_KERNEL or BUS_ADRALN. */
enum esi_touch esi_fault_touch(int signo, int code)
{
    if (code <= 0 || (signo != SIGSEGV && signo != SIGBUS))
        return ESI_TOUCH_NOTHING;
    if (signo == SIGSEGV)
        return code == SEGV_MAPERR || code == SEGV_ACCERR || code == SEGV_PKUERR || code == SEGV_MTESERR
                   ? ESI_TOUCH_ADDRESS
                   : ESI_TOUCH_UNKNOWN;
#if defined(__x86_64__)
    if (code == BUS_ADRALN)
        return ESI_TOUCH_UNKNOWN;
#endif
    return code == SI_KERNEL ? ESI_TOUCH_UNKNOWN : ESI_TOUCH_ADDRESS;
}

bool esi_kill_decide(enum esi_module_kind at, bool at_leaf, enum esi_module_kind caller)
{
    struct esi_fault_facts facts = {.at = at, .at_leaf = at_leaf, .caller = caller};
    return rule_of_place(&facts) != ESI_RULE_OTHER;
}

const char *esi_fault_rule_text(enum esi_fault_rule rule)
{
    switch (rule) {
    case ESI_RULE_SENT:
        return "rule 1: the signal was sent, not raised by an instruction";
    case ESI_RULE_RUNTIME:
        return "rule 2: no process's code was running";
    case ESI_RULE_LOADER:
        return "rule 2: while a module is loaded or unloaded, or the program exits";
    case ESI_RULE_ABORT:
        return "rule 3: SIGABRT that is not from es_abort()";
    case ESI_RULE_OVERRUN:
        return "rule 3: a local array was overrun on a stack that other processes use";
    case ESI_RULE_OWN_CODE:
        return "rule 4: in code that bears the mark";
    case ESI_RULE_LEAF:
        return "rule 5: in a function of libc that holds no lock";
    case ESI_RULE_PROMISED:
        return "rule 6: in a library named by es_contain()";
    case ESI_RULE_AUDITED:
        return "rule 6: a NULL pointer in an audited library";
    case ESI_RULE_OTHER:
        return "rule 7: in code that may hold locks";
    case ESI_RULE_STATIC:
        return "rule 7: glibc is linked statically and cannot be told from other code; link without -static";
    case ESI_RULE_OVERFLOW:
        return "rule 7: stack overflow in code that may hold locks";
    default:
        return "no rule";
    }
}
