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
enum { FOR_INITIAL_EXEC = R_X86_64_TPOFF64, FOR_TLSDESC = R_X86_64_TLSDESC };
#elif defined(__aarch64__)
enum { FOR_CALLS = R_AARCH64_JUMP_SLOT, FOR_POINTERS = R_AARCH64_GLOB_DAT, IN_DATA = R_AARCH64_ABS64 };
enum { FOR_INITIAL_EXEC = R_AARCH64_TLS_TPREL, FOR_TLSDESC = R_AARCH64_TLSDESC };
#else
enum { FOR_CALLS = -1, FOR_POINTERS = -2, IN_DATA = -3 };
enum { FOR_INITIAL_EXEC = -4, FOR_TLSDESC = -5 };
#endif

/* ---- slots ---- */

/* The loader has added the base to an address in the dynamic section, unless that section is read-only. */
static const void *dynamic_address(const struct esi_dso *dso, int64_t tag)
{
    const uintptr_t value = esi_dso_dynamic(dso, tag);
    return (const void *)(value && value < dso->base ? dso->base + value : value);
}

void esi_imports_begin(const struct esi_dso *dso, struct esi_imports *out)
{
    *out = (struct esi_imports){
        .dso = dso,
        .symbols = dynamic_address(dso, DT_SYMTAB),
        .names = dynamic_address(dso, DT_STRTAB),
        .of_data = dynamic_address(dso, DT_RELA),
        .of_calls = dynamic_address(dso, DT_JMPREL),
        .data_count = esi_dso_dynamic(dso, DT_RELASZ) / sizeof(ElfW(Rela)),
        .call_count = esi_dso_dynamic(dso, DT_PLTRELSZ) / sizeof(ElfW(Rela)),
        .index = esi_dso_dynamic(dso, DT_RELACOUNT), /* those before name no symbol */
    };
}

/* The table has four counts, a Bloom filter, the first symbol of each bucket, and a word for each symbol. The lowest bit
 * of that word marks the end of a bucket. */
bool esi_imports_is_defined(const struct esi_dso *dso, const char *name)
{
    const uint32_t *table = dynamic_address(dso, DT_GNU_HASH);
    if (!table || table[0] == 0)
        return false;
    const uint32_t bucket_count = table[0], first_hashed = table[1], filter_count = table[2];
    const uint32_t *buckets = table + 4 + filter_count * (sizeof(ElfW(Addr)) / sizeof *table);
    const uint32_t *chains = buckets + bucket_count;
    const ElfW(Sym) *symbols = dynamic_address(dso, DT_SYMTAB);
    const char *names = dynamic_address(dso, DT_STRTAB);
    uint32_t hash = 5381;
    for (const char *at = name; *at; at++)
        hash = hash * 33 + (uint8_t)*at;
    for (uint32_t i = buckets[hash % bucket_count]; i != 0; i++) {
        if (symbols[i].st_shndx != SHN_UNDEF && strcmp(names + symbols[i].st_name, name) == 0)
            return true;
        if (chains[i - first_hashed] & 1)
            break;
    }
    return false;
}

static bool relocation_read(const struct esi_imports *imports, const ElfW(Rela) * relocation,
                            struct esi_import_slot *out)
{
    const int type = (int)ELF64_R_TYPE(relocation->r_info);
    if (type == FOR_CALLS)
        out->kind = ESI_SLOT_CALLS;
    else if (type == FOR_POINTERS)
        out->kind = ESI_SLOT_ADDRESS;
    else if (type == IN_DATA)
        out->kind = ESI_SLOT_DATA;
    else
        return false;
    out->symbol_index = ELF64_R_SYM(relocation->r_info);
    const ElfW(Sym) *symbol = &imports->symbols[out->symbol_index];
    const uintptr_t address = imports->dso->base + relocation->r_offset;
    if (symbol->st_shndx != SHN_UNDEF || address % sizeof address != 0)
        return false;
    out->name = imports->names + symbol->st_name;
    out->address = (esi_function **)address;
    const ElfW(Phdr) *segment = esi_dso_segment(imports->dso, PT_LOAD, address);
    return segment && (segment->p_flags & PF_W);
}

/* NULL: there is no further one. */
static const ElfW(Rela) * relocation_next(struct esi_imports *imports)
{
    if (imports->index >= imports->data_count + imports->call_count)
        return NULL;
    const size_t i = imports->index++;
    return i < imports->data_count ? &imports->of_data[i] : &imports->of_calls[i - imports->data_count];
}

bool esi_imports_next(struct esi_imports *imports, struct esi_import_slot *out)
{
    for (const ElfW(Rela) * relocation; (relocation = relocation_next(imports));) {
        if (relocation_read(imports, relocation, out))
            return true;
    }
    return false;
}

const char *esi_import_version(const struct esi_dso *dso, const struct esi_import_slot *slot)
{
    const ElfW(Versym) *numbers = dynamic_address(dso, DT_VERSYM);
    const ElfW(Verneed) *file = dynamic_address(dso, DT_VERNEED);
    for (size_t files = numbers && file ? esi_dso_dynamic(dso, DT_VERNEEDNUM) : 0; files > 0; files--) {
        const ElfW(Vernaux) *version = (const void *)((const char *)file + file->vn_aux);
        for (size_t i = 0; i < file->vn_cnt; i++) {
            if (version->vna_other == numbers[slot->symbol_index])
                return (const char *)dynamic_address(dso, DT_STRTAB) + version->vna_name;
            version = (const void *)((const char *)version + version->vna_next);
        }
        file = (const void *)((const char *)file + file->vn_next);
    }
    return NULL;
}

/* libm, for one, reaches errno in this way. */
bool esi_imports_have_static_tls(const struct esi_dso *dso)
{
    struct esi_imports imports;
    esi_imports_begin(dso, &imports);
    for (const ElfW(Rela) * relocation; (relocation = relocation_next(&imports));) {
        const int type = (int)ELF64_R_TYPE(relocation->r_info);
        if (type != FOR_INITIAL_EXEC && type != FOR_TLSDESC)
            continue;
        const struct esi_import_slot slot = {.symbol_index = ELF64_R_SYM(relocation->r_info)};
        const char *version = esi_import_version(dso, &slot);
        if (!version || strcmp(version, "GLIBC_PRIVATE") != 0)
            return true;
    }
    return false;
}

const char *esi_import_library(const struct esi_dso *dso, size_t index)
{
    const ElfW(Dyn) *entry = NULL;
    for (int i = 0; i < dso->segment_count; i++) {
        if (dso->segments[i].p_type == PT_DYNAMIC)
            entry = (const ElfW(Dyn) *)(dso->base + dso->segments[i].p_vaddr);
    }
    for (size_t seen = 0; entry && entry->d_tag != DT_NULL; entry++) {
        if (entry->d_tag == DT_NEEDED && seen++ == index)
            return (const char *)dynamic_address(dso, DT_STRTAB) + entry->d_un.d_val;
    }
    return NULL;
}

/* release: what the function calls is written first. Other threads call either function meanwhile. */
static void slot_write(const struct esi_import_slot *slot, esi_function *before, esi_function *function)
{
    if (slot->kind == ESI_SLOT_DATA)
        __atomic_compare_exchange_n(slot->address, &before, function, false, __ATOMIC_RELEASE,
                                    __ATOMIC_RELAXED);
    else
        __atomic_store_n(slot->address, function, __ATOMIC_RELEASE);
}

bool esi_import_store(const struct esi_dso *dso, const struct esi_import_slot *slot, esi_function *before,
                      esi_function *function)
{
    /* Guards the time in which a read-only page is writable. No lock is taken under it. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const size_t page_bytes = (size_t)getpagesize();
    const uintptr_t page = (uintptr_t)slot->address & ~(page_bytes - 1);
    /* The loader protects the whole pages of this segment. */
    if (!esi_dso_segment(dso, PT_GNU_RELRO, page + page_bytes - 1)) {
        slot_write(slot, before, function);
        return true;
    }
    pthread_mutex_lock(&lock);
    const bool is_writable = mprotect((void *)page, page_bytes, PROT_READ | PROT_WRITE) == 0;
    if (is_writable) {
        slot_write(slot, before, function);
        (void)mprotect((void *)page, page_bytes, PROT_READ); /* a page that stays writable still works */
    }
    pthread_mutex_unlock(&lock);
    return is_writable;
}

/* ---- definitions ---- */

/* The program's next dlerror() must not tell of our lookup. */
static esi_function *definition_look_up(void *handle, const char *name)
{
    void *found = dlsym(handle, name);
    if (!found)
        (void)dlerror(); /* only clears the message */
    return (esi_function *)found;
}

esi_function *esi_import_canonical(const char *name)
{
    return definition_look_up(RTLD_DEFAULT, name);
}

esi_function *esi_import_definition_below(const char *path, const char *name)
{
    void *handle = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);
    if (!handle)
        return NULL;
    esi_function *found = definition_look_up(handle, name);
    dlclose(handle);
    return found;
}

static bool definition_is_stub(esi_function *function)
{
    const struct esi_dso executable = esi_dso_executable();
    const ElfW(Sym) *symbol = NULL;
    if (executable.base != 0 || !esi_dso_holds(&executable, (const void *)function))
        return false;
    /* If it fails, `symbol` stays NULL. */
    (void)dladdr1((const void *)function, &(Dl_info){0}, (void **)&symbol, RTLD_DL_SYMENT);
    return symbol && symbol->st_shndx == SHN_UNDEF;
}

/* The executable's imports lie in modules that were loaded with it, so the loop meets none that may go. */
esi_function *esi_import_definition(const char *name)
{
    esi_function *found = esi_import_canonical(name);
    if (!definition_is_stub(found))
        return found;
    for (const struct link_map *map = _r_debug.r_map->l_next; map; map = map->l_next) {
        struct esi_dso dso;
        found = esi_import_definition_below(map->l_name, name);
        if (esi_dso_at((const void *)found, &dso) && dso.base == map->l_addr)
            return found;
    }
    return NULL;
}
