/* stamp.c - hashes the name of a version, or the notes of an ELF file with its build ID. The sizes of its segments tell
 * most builds without one apart. */
#include "entity/server/stamp.h"

#include <link.h>
#include <string.h>
#include "base/fnv.h"
#include "behaviour/gen.h"
#include "behaviour/part.h"
#include "proc/schedule/schedule.h"

struct stamp_search {
    uintptr_t address;
    uint64_t hash;
};

static int stamp_visit_file(struct dl_phdr_info *file, size_t size, void *context)
{
    struct stamp_search *search = context;
    const ElfW(Phdr) *end = file->dlpi_phdr + file->dlpi_phnum;
    bool is_found = false;
    (void)size;
    for (const ElfW(Phdr) *segment = file->dlpi_phdr; segment < end; segment++)
        is_found |= search->address - (file->dlpi_addr + segment->p_vaddr) < segment->p_memsz &&
                    segment->p_type == PT_LOAD;
    for (const ElfW(Phdr) *segment = file->dlpi_phdr; is_found && segment < end; segment++) {
        search->hash = esi_fnv_add(search->hash, &segment->p_memsz, sizeof segment->p_memsz);
        if (segment->p_type == PT_NOTE)
            search->hash = esi_fnv_add(search->hash, (const void *)(file->dlpi_addr + segment->p_vaddr),
                                       segment->p_memsz);
    }
    return is_found;
}

uint64_t esi_entity_stamp(void)
{
    const struct esi_version_hooks *hooks = esi_version_hooks;
    struct stamp_search search = {(uintptr_t)esi_gen_self()->behaviour->main, ESI_FNV_OF_NOTHING};
    const char *version = hooks ? hooks->name_at((const void *)search.address) : NULL;
    if (version)
        return esi_fnv(version, strlen(version));
    esi_enter(); /* no kill while it has the loader's lock */
    dl_iterate_phdr(stamp_visit_file, &search);
    esi_leave();
    return search.hash;
}
