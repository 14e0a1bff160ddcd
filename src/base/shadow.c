/* base/shadow.c - see shadow.h. */
#include "base/shadow.h"

struct esi_shadow esi_shadow;
