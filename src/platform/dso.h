/* platform/dso.h - finds a loaded module (the executable, or a dynamic shared object) in the loader's list.
 *
 * The functions take the lock of that list. Any thread may call them, but no signal handler: that one has the
 * table of backtrace/module.h. */
#ifndef PLATFORM_DSO_H
#define PLATFORM_DSO_H

#include <link.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The pointers are valid while the module is loaded. */
struct esi_dso {
    const char *path; /* as the loader has it */
    const char *name; /* the last part of the path */
    bool is_executable;
    uintptr_t base;       /* the difference between an address in memory and in the file */
    uintptr_t start, end; /* of all its segments */
    const ElfW(Phdr) * segments;
    int segment_count;
    uint64_t load_count, unload_count; /* of all modules, since the program started */
};

/* While it runs no module is unloaded. It must not call dlopen(), dlsym() or dladdr(). */
typedef bool esi_dso_test(const struct esi_dso *dso, void *context);

/* Finds the first module for which `test` is true. The executable comes first. `out` may be NULL. */
bool esi_dso_find(esi_dso_test *test, void *context, struct esi_dso *out);

/* The same for the module that holds `address`, and for the executable. */
bool esi_dso_at(const void *address, struct esi_dso *out);
struct esi_dso esi_dso_executable(void);

/* Returns the segment of `type` that holds `address`, or NULL. */
const ElfW(Phdr) * esi_dso_segment(const struct esi_dso *dso, uint32_t type, uintptr_t address);

static inline bool esi_dso_holds(const struct esi_dso *dso, const void *address)
{
    return esi_dso_segment(dso, PT_LOAD, (uintptr_t)address) != NULL;
}

/* Returns an entry of the dynamic section; 0: there is none. */
uintptr_t esi_dso_dynamic(const struct esi_dso *dso, int64_t tag);

#endif
