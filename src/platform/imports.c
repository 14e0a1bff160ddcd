/* platform/imports.c - finds the imports of a module by its relocations, and overwrites their addresses. */
#include "platform/imports.h"

#include <dlfcn.h>
#include <link.h>
#include <pthread.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The relocations that store the address of a function: for calls, for code that takes it, and in data. */
#if defined(__x86_64__)
enum { FOR_CALLS = R_X86_64_JUMP_SLOT, FOR_POINTERS = R_X86_64_GLOB_DAT, IN_DATA = R_X86_64_64 };
#elif defined(__aarch64__)
enum { FOR_CALLS = R_AARCH64_JUMP_SLOT, FOR_POINTERS = R_AARCH64_GLOB_DAT, IN_DATA = R_AARCH64_ABS64 };
#else
enum { FOR_CALLS = -1, FOR_POINTERS = -2, IN_DATA = -3 };
#endif

/* Guards each `*original`, and the time in which a read-only page is writable. The loader's lock may be held
 * when it is taken; none is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

struct module {
    const struct link_map *map;
    const ElfW(Phdr) * segments;
    int segment_count;
    const ElfW(Sym) * symbols;
    const char *names;
    bool may_open; /* false: its constructors may not have run yet, and dlopen() would run them too early */
};

/* ---- the module ---- */

static int module_take_segments(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct module *module = argument;
    (void)size;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
        if (segment->p_type == PT_DYNAMIC &&
            info->dlpi_addr + segment->p_vaddr == (uintptr_t)module->map->l_ld) {
            module->segments = info->dlpi_phdr;
            module->segment_count = info->dlpi_phnum;
        }
    }
    return module->segments != NULL;
}

/* Returns the segment of `type` that holds `address`, or NULL. */
static const ElfW(Phdr) * module_segment(const struct module *module, uint32_t type, uintptr_t address)
{
    for (int i = 0; i < module->segment_count; i++) {
        const ElfW(Phdr) *segment = &module->segments[i];
        if (segment->p_type == type && address - module->map->l_addr - segment->p_vaddr < segment->p_memsz)
            return segment;
    }
    return NULL;
}

/* Returns an entry of the dynamic section; 0: there is none. */
static uintptr_t module_value(const struct module *module, int64_t tag)
{
    for (const ElfW(Dyn) *entry = module->map->l_ld; entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == tag)
            return entry->d_un.d_val;
    }
    return 0;
}

/* The same for an address. The loader has added the base to it, unless the section is read-only. */
static const void *module_address(const struct module *module, int64_t tag)
{
    const uintptr_t value = module_value(module, tag);
    const uintptr_t base = module->map->l_addr;
    return (const void *)(value && value < base ? base + value : value);
}

/* The loader protects the whole pages of the segment PT_GNU_RELRO. */
static bool module_page_is_protected(const struct module *module, uintptr_t page, size_t page_bytes)
{
    return module_segment(module, PT_GNU_RELRO, page + page_bytes - 1) != NULL;
}

/* The lock is held. release: `*original` is written first. Other threads call either function meanwhile. */
static bool module_store(const struct module *module, esi_function **slot, esi_function *function)
{
    const size_t page_bytes = (size_t)getpagesize();
    void *page = (void *)((uintptr_t)slot & ~(page_bytes - 1));
    const bool is_protected = module_page_is_protected(module, (uintptr_t)page, page_bytes);
    if (is_protected && mprotect(page, page_bytes, PROT_READ | PROT_WRITE) != 0)
        return false;
    __atomic_store_n(slot, function, __ATOMIC_RELEASE);
    if (is_protected)
        (void)mprotect(page, page_bytes, PROT_READ); /* a page that stays writable still works */
    return true;
}

/* ---- definitions ---- */

/* Looks `name` up in a loaded module and in what that module needs. */
static void *definition_below(const char *file, const char *name)
{
    void *handle = dlopen(file, RTLD_LAZY | RTLD_NOLOAD);
    if (!handle)
        return NULL;
    void *found = dlsym(handle, name);
    dlclose(handle);
    return found;
}

/* Returns the module that defines the function at `address`. NULL: it is a stub, which an executable that is
 * not position-independent has for each function whose address it takes. */
static const struct link_map *definition_module(void *address)
{
    Dl_info info;
    void *symbol = NULL, *map = NULL;
    if (!dladdr1(address, &info, &symbol, RTLD_DL_SYMENT))
        return NULL;
    if (symbol && ((const ElfW(Sym) *)symbol)->st_shndx == SHN_UNDEF)
        return NULL;
    return dladdr1(address, &info, &map, RTLD_DL_LINKMAP) ? map : NULL;
}

/* Returns the function that the executable's calls of `name` lead to, or NULL. */
static void *definition_of(const char *name)
{
    const struct link_map *executable = _r_debug.r_map;
    void *found = dlsym(RTLD_DEFAULT, name);
    if (!found || executable->l_addr != 0 || definition_module(found))
        return found;
    for (const struct link_map *map = executable->l_next; map; map = map->l_next) {
        found = definition_below(map->l_name, name);
        if (found && definition_module(found) == map)
            return found;
    }
    return NULL;
}

/* ---- one import ---- */

/* Is `slot` bound to `definition`, or will the loader bind it so at the first call? */
static bool slot_leads_to(const struct module *module, esi_function **slot, bool is_for_calls,
                          const char *name, void *definition)
{
    const uintptr_t now = (uintptr_t)__atomic_load_n(slot, __ATOMIC_RELAXED); /* is only compared */
    if (now == (uintptr_t)definition)
        return true;
    if (!is_for_calls || !module_segment(module, PT_LOAD, now))
        return false;
    const bool is_executable = !module->map->l_prev;
    return is_executable || !module->may_open || definition_below(module->map->l_name, name) == definition;
}

static bool import_redirect(const struct module *module, const struct esi_import *import, esi_function **slot,
                            bool is_for_calls)
{
    if (__atomic_load_n(slot, __ATOMIC_RELAXED) == import->replacement)
        return true;
    void *definition = definition_of(import->name);
    const bool is_replaced =
        import->instead_of && __atomic_load_n(slot, __ATOMIC_RELAXED) == import->instead_of;
    if (!definition || !(is_replaced || slot_leads_to(module, slot, is_for_calls, import->name, definition)))
        return true;
    if (import->va_list_name) {
        const bool is_of_libc = definition == definition_below("libc.so.6", import->name);
        definition = is_of_libc ? definition_below("libc.so.6", import->va_list_name) : NULL;
        if (!definition)
            return true;
    }
    pthread_mutex_lock(&lock);
    if (import->original && !*import->original)
        *import->original = (esi_function *)definition;
    const bool is_stored = !import->replacement || module_store(module, slot, import->replacement);
    pthread_mutex_unlock(&lock);
    return is_stored;
}

static const struct esi_import *import_find(const struct esi_import *table, const char *name)
{
    for (; table->name; table++) {
        if (table->name[0] == name[0] && strcmp(table->name, name) == 0)
            return table;
    }
    return NULL;
}

static bool relocations_redirect(const struct module *module, int64_t tag, int64_t size_tag,
                                 const struct esi_import *table)
{
    const ElfW(Rela) *relocations = module_address(module, tag);
    const size_t count = relocations ? module_value(module, size_tag) / sizeof *relocations : 0;
    bool is_complete = true;
    for (size_t i = 0; i < count; i++) {
        const int type = (int)ELF64_R_TYPE(relocations[i].r_info);
        if (type != FOR_CALLS && type != FOR_POINTERS && type != IN_DATA)
            continue;
        const ElfW(Sym) *symbol = &module->symbols[ELF64_R_SYM(relocations[i].r_info)];
        const struct esi_import *import = import_find(table, module->names + symbol->st_name);
        if (!import || symbol->st_shndx != SHN_UNDEF)
            continue;
        const uintptr_t slot = module->map->l_addr + relocations[i].r_offset;
        const ElfW(Phdr) *segment = module_segment(module, PT_LOAD, slot);
        if (segment && (segment->p_flags & PF_W) && slot % sizeof slot == 0)
            is_complete &= import_redirect(module, import, (esi_function **)slot, type == FOR_CALLS);
    }
    return is_complete;
}

static bool module_redirect(const struct link_map *map, bool may_open, const struct esi_import *table)
{
    struct module module = {.map = map, .may_open = may_open};
    if (!map->l_ld || !dl_iterate_phdr(module_take_segments, &module))
        return true;
    module.symbols = module_address(&module, DT_SYMTAB);
    module.names = module_address(&module, DT_STRTAB);
    const bool has_data = relocations_redirect(&module, DT_RELA, DT_RELASZ, table);
    const bool has_calls = relocations_redirect(&module, DT_JMPREL, DT_PLTRELSZ, table);
    return has_data && has_calls;
}

bool esi_imports_redirect(const struct link_map *map, const struct esi_import *table)
{
    return module_redirect(map, true, table);
}

void esi_imports_redirect_everywhere(const struct esi_import *table)
{
    for (const struct link_map *map = _r_debug.r_map; map; map = map->l_next)
        module_redirect(map, false, table);
}

bool esi_imports_redirect_unopened(const struct link_map *map, const struct esi_import *table)
{
    return module_redirect(map, false, table);
}

esi_function *esi_import_definition(const char *name)
{
    return (esi_function *)definition_of(name);
}
