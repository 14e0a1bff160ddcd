/* library.c - what a library that bypasses the simulated operating system needs to know of the world. */
#include <engset/simulate.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "platform/platform.h"
#include "platform/sim/world.h"
#include "proc/schedule/schedule.h"

static void (*library_cleanup)(void);

bool esi_is_simulated(void)
{
    return esi_platform_is_sim();
}

static void library_on_end(struct esi_sim_event *event, bool is_over)
{
    (void)event;
    esi_assert(is_over);
    library_cleanup();
}

void esi_simulation_at_end(void (*cleanup)(void))
{
    static struct esi_sim_event end_of_world;
    esi_assert(!library_cleanup || library_cleanup == cleanup);
    esi_enter();
    library_cleanup = cleanup;
    if (!end_of_world.waits)
        esi_sim_at(&end_of_world, ESI_NO_DEADLINE, library_on_end);
    esi_leave();
}
