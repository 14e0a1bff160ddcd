/* wall_clock.c - the clock by which the alarms of entities ring. */
#include <engset/entity.h>
#include "platform/clock.h"

int64_t es_wall_ms(void)
{
    return (int64_t)(esi_clock_wall_ns() / ESI_NS_PER_MS);
}
