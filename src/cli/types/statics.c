/* statics.c - finds the extents of static variables, without the locks and once flags in them.
 *
 * A lock holds no data, but its bytes change when it is used. */
#include "cli/types/statics.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>

/* A longer array of structs counts as a whole, with its locks. That bounds the report. */
enum { ELEMENTS_MAX = 4096 };

struct extents {
    const char *key;
    const struct esi_entry *variable;
    uint64_t start; /* of the data that has not been printed */
};

static void extents_print_until(struct extents *e, uint64_t end)
{
    if (end > e->start)
        printf("%s static %" PRIx64 " %" PRIx64 " %s %s\n", e->key, e->start, end - e->start,
               e->variable->name, e->variable->file);
}

/* Is the type of `die` a lock or a once flag, or an array of them, under any of its names? */
static bool die_has_lock_type(Dwarf_Die die)
{
    static const char names[] = "@(pthread_*_t|once_flag|mtx_t|cnd_t|tss_t|atomic_flag|es_mutex)";
    for (Dwarf_Die type = esi_die_follow(die, DW_AT_type); type.addr;
         type = esi_die_follow(type, DW_AT_type)) {
        if (esi_type_tag(type) == DW_TAG_pointer_type)
            return false;
        if (fnmatch(names, esi_type_name(type), FNM_EXTMATCH) == 0)
            return true;
    }
    return false;
}

static void extents_skip_locks(struct extents *e, Dwarf_Die die, uint64_t address);

static void extents_skip_in_struct(struct extents *e, Dwarf_Die type, uint64_t address)
{
    Dwarf_Die member;
    for (int end = dwarf_child(&type, &member); end == 0; end = dwarf_siblingof(&member, &member)) {
        if (dwarf_hasattr(&member, DW_AT_data_member_location))
            extents_skip_locks(e, member, address + esi_die_number(member, DW_AT_data_member_location));
    }
}

/* Prints the data before each lock in the variable or member `die`, and skips the lock. */
static void extents_skip_locks(struct extents *e, Dwarf_Die die, uint64_t address)
{
    Dwarf_Die element = esi_type_of(die);
    const uint64_t bytes = esi_type_bytes(element);
    if (die_has_lock_type(die) && address >= e->start) {
        extents_print_until(e, address);
        e->start = address + bytes;
        return;
    }
    while (esi_type_tag(element) == DW_TAG_array_type)
        element = esi_type_of(element);
    const uint64_t stride = esi_type_bytes(element);
    if (esi_type_tag(element) != DW_TAG_structure_type || stride == 0 || bytes / stride > ELEMENTS_MAX)
        return;
    for (uint64_t offset = 0; offset < bytes; offset += stride) {
        extents_skip_in_struct(e, element, address + offset);
        if (e->start <= address) /* the elements have no lock */
            return;
    }
}

static bool operation_get_address(Dwarf_Attribute *location, const Dwarf_Op *operation, Dwarf_Addr *out)
{
    Dwarf_Attribute indexed;
    *out = operation->number;
    if (operation->atom != DW_OP_addrx)
        return operation->atom == DW_OP_addr;
    return dwarf_getlocation_attr(location, operation, &indexed) == 0 && dwarf_formaddr(&indexed, out) == 0;
}

/* clang splits a variable into pieces, shrinks it, or merges it with its neighbours. */
static void variable_print(const struct esi_entry *variable, const char *key)
{
    Dwarf_Die die = variable->type;
    Dwarf_Attribute location;
    Dwarf_Op *operations;
    size_t count;
    if (dwarf_getlocation(dwarf_attr(&die, DW_AT_location, &location), &operations, &count) != 0)
        return;
    for (const Dwarf_Op *operation = operations, *end = operations + count; operation < end; operation++) {
        Dwarf_Addr address;
        if (!operation_get_address(&location, operation, &address))
            continue;
        const Dwarf_Op *next = operation + 1;
        if (next < end && next->atom == DW_OP_plus_uconst) {
            address += next->number;
            next++;
        }
        struct extents e = {key, variable, address};
        if (next == end) {
            extents_skip_locks(&e, die, address);
            extents_print_until(&e, address + esi_type_bytes(esi_type_of(die)));
        } else if (next->atom == DW_OP_piece || next->atom == DW_OP_deref_size) {
            extents_print_until(&e, address + next->number);
        }
    }
}

void esi_statics_print(const struct esi_debug_info *info, const char *key)
{
    if (esi_entries_named(info->definitions, "es_application").all)
        printf("%s described \n", key);
    ESI_ENTRIES_EACH(variable, info->variables)
        variable_print(variable, key);
}
