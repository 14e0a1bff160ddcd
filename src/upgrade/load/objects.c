/* objects.c - reads the symbols of a module's metrics, contracts and databases. */
#include "upgrade/load/objects.h"

#include <ctype.h>
#include <dlfcn.h>
#include <engset/contract.h>
#include <engset/metrics.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include "backtrace/elf.h"
#include "base/alloc.h"
#include "behaviour/part.h"

enum { NAME_BYTES = 256 };

/* Returns the name that a variable has in the source. C++ mangles that of a static one, `_ZL4jobs`, and of one
 * in a namespace, `_ZN4shop4jobsE`. The result may be a copy in `buffer`. */
static const char *symbol_source_name(const char *symbol, char buffer[static NAME_BYTES])
{
    if (strncmp(symbol, "_ZL", 3) != 0 && strncmp(symbol, "_ZN", 3) != 0)
        return symbol;
    const char *name = symbol;
    for (const char *at = symbol + 2;;) {
        at += strspn(at, "NL");
        char *start;
        const size_t length = isdigit((unsigned char)*at) ? strtoul(at, &start, 10) : 0;
        if (length == 0 || length >= NAME_BYTES || length > strlen(start))
            return name;
        memcpy(buffer, start, length);
        buffer[length] = '\0';
        name = buffer;
        at = start + length;
    }
}

/* False: the symbol is of no interest. */
static bool object_classify(const ElfW(Sym) * symbol, const char *name, struct esi_object *out)
{
    if (ELF64_ST_TYPE(symbol->st_info) != STT_OBJECT || symbol->st_shndx == SHN_UNDEF)
        return false;
    if (symbol->st_size >= sizeof(struct esi_metric) && fnmatch("esi_metric_of_*", name, 0) == 0)
        out->kind = ESI_OBJECT_METRIC;
    else if (symbol->st_size >= sizeof(struct es_contract) && fnmatch("*_contract_", name, 0) == 0)
        out->kind = ESI_OBJECT_CONTRACT;
    else if (symbol->st_size >= sizeof(es_behaviour) && esi_part_exists(ESI_PART_PREPARE, name))
        out->kind = ESI_OBJECT_DATABASE;
    else
        return false;
    /* Another file may have a static variable with the name of a database. */
    return out->kind != ESI_OBJECT_DATABASE || ELF64_ST_BIND(symbol->st_info) != STB_LOCAL ||
           symbol->st_size == sizeof(es_behaviour);
}

static es_err objects_read_table(const struct esi_elf *elf, const ElfW(Shdr) * table, uintptr_t base,
                                 struct esi_object **out)
{
    const ElfW(Shdr) *strings = &elf->sections[table->sh_link];
    ElfW(Sym) *symbols = esi_elf_read(elf, table);
    char *names = esi_elf_read(elf, strings);
    es_err error = symbols && names ? ES_OK : ES_ENOMEM;
    for (size_t i = 0; error == ES_OK && i < table->sh_size / sizeof *symbols; i++) {
        char buffer[NAME_BYTES];
        const char *symbol = symbols[i].st_name < strings->sh_size ? names + symbols[i].st_name : "";
        const char *name = symbol_source_name(symbol, buffer);
        struct esi_object found = {.next = *out, .address = (const void *)(base + symbols[i].st_value)};
        if (!object_classify(&symbols[i], name, &found))
            continue;
        struct esi_object *object = esi_alloc(sizeof *object + strlen(name) + 1);
        if (!object) {
            error = ES_ENOMEM;
            break;
        }
        *object = found;
        memcpy(object->name, name, strlen(name) + 1);
        *out = object;
    }
    esi_free(names);
    esi_free(symbols);
    return error;
}

es_err esi_objects_read(const char *path, const void *address, struct esi_object **out)
{
    struct esi_elf elf;
    struct link_map *map;
    Dl_info info;
    es_err error = ES_OK;
    *out = NULL;
    if (!dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) || !esi_elf_open_path(path, &elf))
        return ES_OK;
    const ElfW(Shdr) *table = esi_elf_section(&elf, ".symtab");
    if (!table)
        table = esi_elf_section(&elf, ".dynsym");
    if (table && table->sh_link < elf.header.e_shnum)
        error = objects_read_table(&elf, table, map->l_addr, out);
    esi_elf_close(&elf);
    return error == ES_OK ? ES_OK : es_fail(error, "there is no memory for its symbols");
}

void esi_objects_free(struct esi_object **list)
{
    while (*list) {
        struct esi_object *object = *list;
        *list = object->next;
        esi_free(object);
    }
}

const void *esi_objects_find(const struct esi_object *list, const char *name)
{
    while (list && strcmp(list->name, name) != 0)
        list = list->next;
    return list ? list->address : NULL;
}
