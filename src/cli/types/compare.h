/* cli/types/compare.h - decides whether new code can read data that old code has written. */
#ifndef CLI_TYPES_COMPARE_H
#define CLI_TYPES_COMPARE_H

#include "cli/types/debug_info.h"

enum esi_comparison {
    ESI_COMPARE_IN_PLACE, /* the data stay as they are */
    ESI_COMPARE_DECLARED, /* the new type is a conversion's description of the old one, and may omit things */
    ESI_COMPARE_FIELDS,   /* the members are copied by their names */
    ESI_COMPARE_COPYABLE  /* the same, without the list of copies */
};

/* Compares two types, and all types that can be reached from them. Prints the lines of upgrade/convert/layout_check.h for `key`. */
void esi_compare(const struct esi_debug_info *old_info, const struct esi_debug_info *new_info,
                 enum esi_comparison comparison, const char *key, Dwarf_Die old, Dwarf_Die new);

#endif
