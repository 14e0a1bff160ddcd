/* base/shadow.c - defines the table that the library of a guarded build fills. */
#include "base/shadow.h"

#include "base/pool_guard.h"

struct esi_shadow esi_shadow;
struct esi_pool_guard esi_pool_guard;
