/* proc/affinity/pin.c - es_pin() and es_unpin(). */
#include "proc/affinity/affinity.h"
#include "proc/schedule/schedule.h"

void es_pin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    if (self->pin_count == UINT16_MAX) /* it stays pinned for good */
        self->pin_count--;
    esi_affinity_acquire(self, ESI_AFFINITY_PINNED);
    esi_leave();
}

void es_unpin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    if (self->pin_count == 1)
        esi_affinity_release(self, ESI_AFFINITY_PINNED);
    else if (self->pin_count > 1 && self->pin_count < UINT16_MAX)
        self->pin_count--;
    esi_leave();
}
