/* version_table.c - the table of loaded versions. A static program that only reads it links no loader. */
#include "upgrade/load/version.h"

#include <string.h>

struct esi_version esi_versions[ESI_VERSIONS];
struct esi_version *_Atomic esi_version_current, *_Atomic esi_version_candidate,
    *_Atomic esi_version_in_loader;
_Atomic uint64_t esi_version_deputy, esi_version_deputy_child;
_Atomic int64_t esi_retired_count, esi_retired_size_bytes;

struct esi_version *esi_version_named(const char *name)
{
    for (int i = 0; i < ESI_VERSIONS; i++)
        if (esi_versions[i].end && strcmp(esi_versions[i].name, name) == 0)
            return &esi_versions[i];
    return NULL;
}

struct esi_version *esi_version_at(uintptr_t address)
{
    for (int i = 0; i < ESI_VERSIONS; i++)
        if (address < esi_versions[i].end && address >= esi_versions[i].start)
            return &esi_versions[i];
    return NULL;
}
