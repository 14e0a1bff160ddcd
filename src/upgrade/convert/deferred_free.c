/* deferred_free.c - replaces free() and realloc() in the global offset table of a module. The program keeps
 * its allocator, and a module needs no flag for it. */
#include "upgrade/convert/deferred_free.h"

#include <dlfcn.h>
#include <link.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "behaviour/move.h"

/* A strong reference would pull glibc's allocator into a static program that has its own. Only there can it be
 * NULL, and a module of such a program does not use the program's allocator. */
#pragma weak malloc_usable_size

#ifdef __x86_64__
enum { JUMP_SLOT = R_X86_64_JUMP_SLOT, GLOBAL_DATA = R_X86_64_GLOB_DAT };
#else
enum { JUMP_SLOT = R_AARCH64_JUMP_SLOT, GLOBAL_DATA = R_AARCH64_GLOB_DAT };
#endif

/* Each ends with a jump, so that a fault in libc has the module as its caller. */
static void deferred_free(void *memory)
{
    if (memory && esi_move_is_preparing())
        esi_move_free_at_commit(memory);
    else
        free(memory);
}

static void *deferred_realloc(void *memory, size_t size)
{
    if (!memory || !esi_move_is_preparing())
        return realloc(memory, size);
    const size_t old_size = malloc_usable_size(memory);
    void *copy = malloc(size);
    if (copy) {
        memcpy(copy, memory, size < old_size ? size : old_size);
        esi_move_free_at_commit(memory);
    }
    return copy;
}

/* The loader has relocated the addresses in a dynamic section that is writable. */
static uintptr_t map_entry(const struct link_map *map, ElfW(Sxword) tag, bool is_address)
{
    for (const ElfW(Dyn) *entry = map->l_ld; entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == tag)
            return entry->d_un.d_val + (is_address && entry->d_un.d_val < map->l_addr ? map->l_addr : 0);
    return 0;
}

static int page_is_relro(struct dl_phdr_info *info, size_t size, void *page)
{
    const uintptr_t mask = -(uintptr_t)getpagesize();
    (void)size;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const uintptr_t start = info->dlpi_addr + info->dlpi_phdr[i].p_vaddr,
                        end = start + info->dlpi_phdr[i].p_memsz;
        if (info->dlpi_phdr[i].p_type == PT_GNU_RELRO && (uintptr_t)page >= (start & mask) &&
            (uintptr_t)page < (end & mask))
            return 1;
    }
    return 0;
}

static void slot_set(uintptr_t slot, uintptr_t function)
{
    const size_t page_bytes = (size_t)getpagesize();
    void *page = (void *)(slot & -page_bytes);
    const bool is_protected = dl_iterate_phdr(page_is_relro, page);
    if (is_protected && mprotect(page, page_bytes, PROT_READ | PROT_WRITE) != 0)
        return;
    /* relaxed: a thread of the module may call either function. */
    __atomic_store_n((uintptr_t *)slot, function, __ATOMIC_RELAXED);
    if (is_protected)
        (void)mprotect(page, page_bytes, PROT_READ); /* at worst the page stays writable */
}

static void map_redirect(const struct link_map *map, ElfW(Sxword) table, ElfW(Sxword) table_bytes)
{
    const ElfW(Rela) *relocations = (const void *)map_entry(map, table, true);
    const ElfW(Sym) *symbols = (const void *)map_entry(map, DT_SYMTAB, true);
    const char *names = (const char *)map_entry(map, DT_STRTAB, true);
    for (size_t i = map_entry(map, table_bytes, false) / sizeof *relocations; i-- > 0;) {
        const ElfW(Sym) *symbol = &symbols[ELF64_R_SYM(relocations[i].r_info)];
        const uint32_t type = ELF64_R_TYPE(relocations[i].r_info);
        if ((type != JUMP_SLOT && type != GLOBAL_DATA) || symbol->st_shndx != SHN_UNDEF)
            continue;
        if (strcmp(names + symbol->st_name, "free") == 0)
            slot_set(map->l_addr + relocations[i].r_offset, (uintptr_t)deferred_free);
        if (strcmp(names + symbol->st_name, "realloc") == 0)
            slot_set(map->l_addr + relocations[i].r_offset, (uintptr_t)deferred_realloc);
    }
}

void esi_deferred_free_install(void *handle)
{
    struct link_map *map;
    if (!malloc_usable_size || dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map) != 0)
        return;
    map_redirect(map, DT_JMPREL, DT_PLTRELSZ);
    map_redirect(map, DT_RELA, DT_RELASZ);
}
