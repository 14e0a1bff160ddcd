/* platform/loopback.h - the state of the loopback interface, which is down early in a boot. */
#ifndef PLATFORM_LOOPBACK_H
#define PLATFORM_LOOPBACK_H

#include <stdbool.h>

/* False also if the state cannot be read, and in a simulated world. Any thread. */
bool esi_loopback_is_down(void);

#endif
