/* base/shadow.c - defines the table that the library of a guarded build fills. */
#include "base/shadow.h"

struct esi_shadow esi_shadow;
