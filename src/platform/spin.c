/* spin.c - the slow path of a spin lock: waits until the lock is free. */
#include "platform/spin.h"

#include <sched.h>
#include "platform/platform.h"

#if !ESI_TSAN && !defined(ESI_EXPLORED)

/* A holder that runs needs far less time than so many looks. */
enum { LOOKS_BEFORE_YIELD = 200 };

void esi_spin_wait(struct esi_spin *spin)
{
    do {
        /* relaxed: esi_spin_try() decides. A read leaves the cache line with the holder. */
        for (int looks = 0; atomic_load_explicit(&spin->is_held, memory_order_relaxed); looks++) {
            if (looks < LOOKS_BEFORE_YIELD)
                esi_platform_relax();
            else
                sched_yield(); /* the holder has no core */
        }
    } while (!esi_spin_try(spin));
}

#endif
