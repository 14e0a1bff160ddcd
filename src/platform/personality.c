/* platform/personality.c - answers the unwinder for the frames at which an exception stops. */
#include "platform/personality.h"

#include <stdatomic.h>

static _Atomic(const struct esi_personality_hooks *) the_hooks; /* relaxed: it points to a constant */

void esi_personality_set_hooks(const struct esi_personality_hooks *hooks)
{
    atomic_store_explicit(&the_hooks, hooks, memory_order_relaxed);
}

/* pthread_exit() and a cancellation unwind without a search, and no frame is their handler. */
_Unwind_Reason_Code esi_personality(int version, _Unwind_Action actions, uint64_t exception_class,
                                    struct _Unwind_Exception *exception, struct _Unwind_Context *context)
{
    (void)version, (void)exception_class, (void)context;
    const struct esi_personality_hooks *hooks = atomic_load_explicit(&the_hooks, memory_order_relaxed);
    if (!hooks)
        return _URC_CONTINUE_UNWIND;
    if (actions & _UA_SEARCH_PHASE)
        return hooks->takes(exception) ? _URC_HANDLER_FOUND : _URC_CONTINUE_UNWIND;
    if (actions & _UA_HANDLER_FRAME)
        hooks->catches(exception);
    return _URC_CONTINUE_UNWIND;
}
