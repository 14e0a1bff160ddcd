/* module_address.c - translates an address for another OS process of the same program, and back. */
#include "platform/module_address.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include "platform/dso.h"

bool esi_module_address_of(const void *address, char module[ESI_MODULE_NAME_MOST], uint64_t *offset)
{
    struct esi_dso dso;
    *offset = 0;
    if (!esi_dso_at(address, &dso))
        return false;
    snprintf(module, ESI_MODULE_NAME_MOST, "%s", dso.path);
    *offset = (uintptr_t)address - dso.base;
    return true;
}

static bool module_has_path(const struct esi_dso *dso, void *path)
{
    return strcmp(dso->path, *(const char **)path) == 0;
}

const void *esi_module_address_find(const char *module, uint64_t offset)
{
    struct esi_dso dso;
    return esi_dso_find(module_has_path, &module, &dso) ? (const void *)(dso.base + offset) : NULL;
}
