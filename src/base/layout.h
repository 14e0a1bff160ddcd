/* base/layout.h - tells a debugger the addresses and offsets of the runtime's data.
 *
 * The entries of all files form the section esi_layout, which a stripped library has too. Only the commands
 * in src/gdb read it. */
#ifndef BASE_LAYOUT_H
#define BASE_LAYOUT_H

#include <stddef.h>
#include <stdint.h>

struct esi_layout_entry {
    char name[24];
    uintptr_t value;
};

/* Adds entries {"name", value}. Write it once in a file. `retain` is for --gc-sections; a gcc that was built
 * without it warns. */
/* clang-format off */
#define ESI_LAYOUT(...)                                                                   \
    _Pragma("GCC diagnostic push")                                                        \
    _Pragma("GCC diagnostic ignored \"-Wattributes\"")                                    \
    static struct esi_layout_entry layout_entries[]                                       \
        __attribute__((section("esi_layout"), aligned(8), used, retain)) = {__VA_ARGS__}; \
    _Pragma("GCC diagnostic pop")                                                         \
    _Static_assert(sizeof layout_entries, "a layout has entries")

/* The entry "type.field" with the offset of a field in struct esi_type. */
#define ESI_LAYOUT_FIELD(type, field) {#type "." #field, offsetof(struct esi_##type, field)}
/* clang-format on */

#endif
