/* cli/types/statics.h - prints where a module's static variables keep their data. */
#ifndef CLI_TYPES_STATICS_H
#define CLI_TYPES_STATICS_H

#include "cli/types/debug_info.h"

/* Prints the lines `described` and `static` of upgrade/convert/layout_check.h for `key`. */
void esi_statics_print(const struct esi_debug_info *info, const char *key);

#endif
