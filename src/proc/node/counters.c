/* counters.c - defines the node's counters of rare events. */
#include "proc/node/counters.h"

struct esi_counters esi_counters;
