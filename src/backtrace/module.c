/* backtrace/module.c - a sorted array of address ranges behind one atomic pointer.
 *
 * A writer builds a new table and publishes it. Readers, which include signal handlers, only follow the
 * pointer. Old tables are kept until esi_modules_free(), since a handler may be reading one. Each upgrade adds
 * two of them, so they share the entries of the modules, which are far larger than the ranges. */
#include "backtrace/module.h"

#include <errno.h>
#include <link.h>
#include <stdatomic.h>
#include <stddef.h>
#include <string.h>
#include "backtrace/origin.h"
#include "base/alloc.h"
#include "base/fnv.h"
#include "platform/dso.h"

struct range {
    uintptr_t start, end;
    const struct esi_module *module;
};

struct shared_entry {
    struct shared_entry *next;
    struct esi_module module;
};

struct table {
    struct table *older;
    int module_count, range_count;
    int modules_max, ranges_max;
    unsigned unloads; /* when it was built */
    esi_module_describe *describe;
    struct esi_module *modules; /* NULL once the ranges point to shared entries */
    struct range *ranges;       /* sorted, not overlapping */
};

static struct table *_Atomic current;
static struct table *newest;                /* all tables, through `older` */
static struct shared_entry *shared_entries; /* the oldest first */
static _Atomic unsigned generation;         /* relaxed: as `has_loaded` */
static unsigned long long
    loads_at_start;             /* how many modules were loaded before the program, or this library */
static _Atomic bool has_loaded; /* relaxed: code in a new module runs after a table was built for it */

/* ---- building a table ---- */

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static void copy_cut(char *to, size_t size, const char *from)
{
    size_t length = strnlen(from, size - 1);
    memcpy(to, from, length);
    to[length] = '\0';
}

static void add_range(struct table *table, uintptr_t start, size_t bytes, const struct esi_module *module)
{
    if (table->range_count == table->ranges_max || bytes == 0)
        return;
    int at = table->range_count++;
    while (at > 0 && table->ranges[at - 1].start > start) {
        table->ranges[at] = table->ranges[at - 1];
        at--;
    }
    table->ranges[at] = (struct range){start, start + bytes, module};
}

static bool add_module(const struct esi_dso *dso, void *argument)
{
    struct table *table = argument;
    const struct esi_origin *origin = esi_origin_find(dso->base, dso->path);
    if (table->module_count == table->modules_max || (origin && origin->is_retired))
        return false;
    bool is_executable = table->module_count == 0;
    struct esi_module *module = &table->modules[table->module_count++];
    table->unloads = (unsigned)dso->unload_count;
    atomic_store_explicit(&has_loaded, dso->load_count != loads_at_start, memory_order_relaxed);
    module->base = dso->base;
    module->phdrs = dso->segments;
    module->phdrs_hash = esi_phdrs_hash(dso->segments, (size_t)dso->segment_count * sizeof(ElfW(Phdr)));
    module->phdr_count = (uint16_t)dso->segment_count;
    module->is_lasting = is_executable;
    const char *path = origin ? esi_origin_path(origin) : dso->path,
               *name = origin ? origin->name : last_part(path);
    copy_cut(module->path, sizeof module->path, is_executable ? ESI_MODULE_EXECUTABLE : path);
    copy_cut(module->name, sizeof module->name, is_executable ? program_invocation_short_name : name);
    module->is_loader = strncmp(module->name, "ld-linux", 8) == 0;
    for (int i = 0; i < dso->segment_count; i++) {
        const ElfW(Phdr) *p = &dso->segments[i];
        if (p->p_type == PT_GNU_EH_FRAME)
            module->frame_header = (const uint8_t *)(module->base + p->p_vaddr);
        if (p->p_type == PT_LOAD && p->p_flags & PF_X)
            add_range(table, module->base + p->p_vaddr, p->p_memsz, module);
    }
    if (table->describe)
        table->describe(module);
    return false;
}

static bool count_module(const struct esi_dso *dso, void *argument)
{
    struct table *table = argument;
    const struct esi_origin *origin = esi_origin_find(dso->base, dso->path);
    if (origin && origin->is_retired)
        return false;
    table->modules_max++;
    for (int i = 0; i < dso->segment_count; i++)
        table->ranges_max += dso->segments[i].p_type == PT_LOAD && dso->segments[i].p_flags & PF_X;
    return false;
}

static void free_table(struct table *table)
{
    if (table) {
        esi_free(table->modules);
        esi_free(table->ranges);
    }
    esi_free(table);
}

/* Returns the shared entry that equals `module`, and adds it if necessary. NULL: no memory. The entries were
 * zeroed, with their padding. */
static const struct esi_module *entry_share(const struct esi_module *module)
{
    struct shared_entry **link = &shared_entries;
    for (; *link; link = &(*link)->next) {
        if (memcmp(&(*link)->module, module, sizeof *module) == 0)
            return &(*link)->module;
    }
    *link = esi_alloc_zeroed(1, sizeof **link);
    return *link ? memcpy(&(*link)->module, module, sizeof *module) : NULL;
}

/* Replaces the table's own entries with shared ones. False: no memory. */
static bool table_share_entries(struct table *table)
{
    for (int i = 0; i < table->range_count; i++) {
        table->ranges[i].module = entry_share(table->ranges[i].module);
        if (!table->ranges[i].module)
            return false;
    }
    esi_free(table->modules);
    table->modules = NULL;
    return true;
}

/* Returns an earlier table of the same modules at the same addresses, or NULL. A program that loads and unloads
 * a module again and again so needs no more memory. */
static struct table *find_equal(const struct table *table)
{
    struct table *other = newest;
    while (other &&
           (other->range_count != table->range_count ||
            memcmp(other->ranges, table->ranges, (size_t)table->range_count * sizeof *table->ranges) != 0))
        other = other->older;
    return other;
}

/* Runs before the constructors of code that uses this library. */
static void __attribute__((constructor(101))) note_start(void)
{
    loads_at_start = esi_dso_executable().load_count;
}

/* ---- called by other files ---- */

bool esi_modules_build(esi_module_describe *describe)
{
    struct table *table = esi_alloc_zeroed(1, sizeof *table);
    if (!table)
        return false;
    table->describe = describe;
    /* A module that another thread loads between the two calls is in the next table. */
    esi_dso_find(count_module, table, NULL);
    table->modules = esi_alloc_zeroed((size_t)table->modules_max, sizeof *table->modules);
    table->ranges = esi_alloc_zeroed((size_t)table->ranges_max, sizeof *table->ranges);
    if (!table->modules || !table->ranges) {
        free_table(table);
        return false;
    }
    esi_dso_find(add_module, table, NULL);
    if (!table_share_entries(table)) {
        free_table(table);
        return false;
    }
    atomic_store_explicit(&generation, table->unloads, memory_order_relaxed);
    struct table *equal = find_equal(table);
    if (equal) {
        free_table(table);
        table = equal;
    } else {
        table->older = newest;
        newest = table;
    }
    /* release: pairs with the acquire of the readers, which then see the table's contents. */
    atomic_store_explicit(&current, table, memory_order_release);
    return true;
}

void esi_modules_free(void)
{
    atomic_store_explicit(&current, NULL, memory_order_relaxed);
    while (newest) {
        struct table *older = newest->older;
        free_table(newest);
        newest = older;
    }
    while (shared_entries) {
        struct shared_entry *next = shared_entries->next;
        esi_free(shared_entries);
        shared_entries = next;
    }
}

const struct esi_module *esi_module_of(uintptr_t address)
{
    /* acquire: pairs with the release in esi_modules_build(). */
    const struct table *table = atomic_load_explicit(&current, memory_order_acquire);
    int low = 0, high = table ? table->range_count : 0;
    while (low < high) {
        int middle = low + (high - low) / 2;
        const struct range *range = &table->ranges[middle];
        if (address < range->start)
            high = middle;
        else if (address >= range->end)
            low = middle + 1;
        else
            return range->module;
    }
    const struct esi_origin *origin = table ? esi_origin_retired_at(address) : NULL;
    return origin && address >= origin->code_start && address < origin->code_end ? &origin->entry : NULL;
}

void esi_module_retire_entry(struct esi_origin *origin)
{
    /* acquire: as in esi_module_of(). */
    const struct table *table = atomic_load_explicit(&current, memory_order_acquire);
    const struct esi_module *entry = NULL;
    origin->code_start = origin->code_end = 0;
    for (int i = 0; table && i < table->range_count; i++) {
        const struct range *range = &table->ranges[i];
        if (range->module->base != origin->base)
            continue;
        origin->code_start = entry ? origin->code_start : range->start;
        origin->code_end = range->end;
        entry = range->module;
    }
    if (entry) {
        origin->entry = *entry;
        copy_cut(origin->entry.path, sizeof origin->entry.path, esi_origin_path(origin));
    }
    origin->is_retired = true;
}

bool esi_module_holds(const struct esi_module *module, uintptr_t address)
{
    const ElfW(Phdr) *phdrs = module->phdrs;
    for (int i = 0; i < module->phdr_count; i++) {
        if (phdrs[i].p_type == PT_LOAD && address - (module->base + phdrs[i].p_vaddr) < phdrs[i].p_memsz)
            return true;
    }
    return false;
}

uint64_t esi_phdrs_hash(const void *phdrs, size_t bytes)
{
    return esi_fnv(phdrs, bytes);
}

bool esi_modules_loader(uintptr_t *start, uintptr_t *end)
{
    const struct table *table = atomic_load_explicit(&current, memory_order_acquire);
    for (int i = 0; table && i < table->range_count; i++) {
        if (!table->ranges[i].module->is_loader)
            continue;
        *start = table->ranges[i].start;
        *end = table->ranges[i].end;
        return true;
    }
    return false;
}

bool esi_modules_change(void)
{
    return atomic_load_explicit(&has_loaded, memory_order_relaxed);
}

unsigned esi_modules_generation(void)
{
    return atomic_load_explicit(&generation, memory_order_relaxed);
}
