/* reply.c - es_reply_to(): the server answers a call. answer.c sends the answer. */
#include "proc/call/call.h"
#include "proc/call/deferred.h"
#include "proc/call/reply_hook.h"
#include "proc/process/misuse.h"
#include "proc/process/signalled.h"
#include "proc/schedule/enter.h"
#include "proc/node/hooks.h"
#include "proc/node/outside.h"
#include "proc/schedule/schedule.h"

/* Is `from` {Pid, [alias | Ref]}? The reference tells the caller's node: an isolated child calls under the
 * pid of the process that stands for it. Written without es_match() for speed: every answer takes this path.
 * */
static inline __attribute__((always_inline)) bool is_from_call(es_term from, es_pid *pid, es_ref *ref)
{
    es_term head, tail;
    return es_tuple_size(from) == 2 && es_get_pid(es_tuple_get(from, 0), pid) &&
           es_get_cons(es_tuple_get(from, 1), &head, &tail) && es_is(head, es_am_alias) &&
           es_get_ref(tail, ref);
}

/* Is `from` {Pid, [[alias | Alias] | Monitor]} of another node? Source: OTP gen_server:multi_call/4. */
static bool is_from_multi_call(es_term from, es_ref *monitor)
{
    return es_match(from, ES_TUPLE(ES_ANY, ES_CONS(ES_CONS(es_am_alias, ES_ANY), monitor))) && monitor->node;
}

/* Has a proxy of this node passed the call on? The reference is then an alias of the proxy. */
static bool is_passed_on(es_pid caller, es_ref ref)
{
    return (ref.pid != caller.id || caller.node) && ref.pid;
}

es_err (*esi_deferred_reply_hook)(es_pid server, es_term from, es_term answer, bool is_refusal);
_Atomic(esi_reply_observer *) esi_reply_hook;

/* ES_ENOTFOUND: `tag` is not that of deferred.h. */
static __attribute__((noinline)) es_err reply_defer(es_term tag, es_term answer, bool is_refusal)
{
    es_pid server;
    es_term from;
    if (!esi_deferred_reply_hook || !es_match(tag, ES_TUPLE(es_am_via, &server, &from)))
        return ES_ENOTFOUND;
    if (esi_enter_here())
        esi_leave_here();
    return esi_deferred_reply_hook(server, from, answer, is_refusal);
}

es_err esi_refuse_call(es_term from, es_term reason)
{
    es_pid pid = ES_NO_PID;
    es_ref ref;
    const es_err deferred = reply_defer(es_tuple_get(from, 1), reason, true);
    if (deferred != ES_ENOTFOUND)
        return deferred;
    esi_note_signal_here();
    if (!is_from_call(from, &pid, &ref) && !is_from_multi_call(from, &ref))
        return ES_OK; /* the caller is told when this process ends */
    if (ref.node) {
        if (esi_remote_hooks.refuse_call)
            esi_remote_hooks.refuse_call(ref, reason);
        return ES_OK;
    }
    if (is_passed_on(pid, ref))
        return es_send(ref, ES_TUPLE(es_am_DOWN, ref, es_am_process, es_self(), reason));
    es_err error = esi_call_answer(esi_enter_here(), pid.id, ref.id, reason, true);
    esi_leave_here();
    return error;
}

/* This function must be inline. In a static link a crash report would name it as the program's own function:
 * see error_trace.c. */
static inline __attribute__((always_inline)) es_err reply_reply(struct esi_process *self, es_term from,
                                                                es_term term, bool *may_have_left)
{
    es_pid pid;
    es_ref ref;
    es_term tag;
    if (is_from_call(from, &pid, &ref)) {
        if (self)
            esi_note_signal(self);
        if (ref.node || is_passed_on(pid, ref))
            return esi_send_ref(ref, es_lend(ES_TUPLE(es_tuple_get(from, 1), term)));
        *may_have_left = false;
        return esi_call_answer(self, pid.id, ref.id, term, false);
    }
    if (!es_match(from, ES_TUPLE(&pid, &tag)))
        return ES_EINVAL;
    const es_err deferred = reply_defer(tag, term, false);
    if (deferred != ES_ENOTFOUND)
        return deferred;
    /* A caller of another node may add a label to the alias. Source: OTP gen:reply/2. */
    if (es_match(tag, ES_CONS(ES_CONS(es_am_alias, &ref), ES_ANY)) && ref.node)
        return esi_send_ref(ref, es_lend(ES_TUPLE(tag, term)));
    if (pid.node && esi_remote_hooks.send_exempt) {
        if (self)
            esi_leave_here();
        return esi_remote_hooks.send_exempt(es_lend(pid), es_lend(ES_TUPLE(tag, term)));
    }
    return esi_send_pid(pid, es_lend(ES_TUPLE(tag, term)));
}

es_err esi_reply_to(es_term from, es_term term)
{
    /* relaxed: an observer orders its own data. */
    esi_reply_observer *observer = atomic_load_explicit(&esi_reply_hook, memory_order_relaxed);
    if (__builtin_expect(observer != NULL, 0))
        observer(from, term);
    struct esi_process *self = esi_enter_here();
    if (!self && !esi_outside_enter())
        return esi_fail(NULL, ES_ECLOSED, "reply_to: " ESI_NO_NODE);
    bool may_have_left = true;
    es_err error = reply_reply(self, from, term, &may_have_left);
    if (!self) {
        esi_outside_leave();
        return error;
    }
    if (may_have_left) /* es_send() leaves the runtime */
        esi_enter_here();
    if (error == ES_EINVAL)
        esi_misuse_badarg(self, "reply_to",
                          "`from` is not that of a call, or the reply is not a valid term. "
                          "Write a uint8_t buffer as es_bytes(data, size)");
    esi_charge(self, 1);
    esi_leave_here();
    return error;
}
