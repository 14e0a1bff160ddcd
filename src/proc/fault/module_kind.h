/* proc/fault/module_kind.h - tells whose code an address is in, by the kind of its module.
 *
 * Each entry of the modules' table (backtrace/module.h) gets its kind when the table is built: when a node
 * starts, and again when a marked module is loaded or unloaded. fault_rules.h decides what follows from a
 * kind. */
#ifndef PROC_FAULT_MODULE_KIND_H
#define PROC_FAULT_MODULE_KIND_H

#include <stdbool.h>
#include <stdint.h>
#include <engset/base.h>

/* The kind of a module. If two kinds apply, the first in this list counts, with two exceptions. libc is LIBC
 * even if es_contain() names it. In a static link libc is part of the same module, so a mark would say
 * nothing, and all code is FOREIGN. */
enum esi_module_kind {
    /* in no known module: data, an unmapped address, code generated at run time, an unmarked module loaded
     * later */
    ESI_MODULE_NONE,
    ESI_MODULE_MARKED,    /* includes engset.h */
    ESI_MODULE_RUNTIME,   /* libengset itself, and the checks of libengset-guarded */
    ESI_MODULE_CONTAINED, /* named by es_contain() */
    /* also the vDSO, the sanitizers' runtimes, the rest of libengset-guarded and, until a module is loaded at
     * run time, the dynamic loader */
    ESI_MODULE_LIBC,
    ESI_MODULE_FOREIGN,
};

/* Builds the table, and logs one line for each marked module that was compiled without the flags of
 * engset.pc. ES_EINVAL: there is such a module. ES_ENOMEM: no memory. Call from: a thread that is no
 * process. */
ES_CHECKED es_err esi_module_kinds_start(void);

/* Is such a module loaded? Any thread, also before a node starts. */
bool esi_module_kinds_have_flagless(void);

/* Follows the name of such a module in a message. */
#define ESI_FLAGLESS                                                                                    \
    "has code compiled without the flags of engset.pc, so a large local array could overwrite another " \
    "process: compile it again, each file with $(pkg-config --cflags engset)"

/* Builds the table again, if there is one and memory suffices. Any thread. */
void esi_module_kinds_update(void);

/* Changes with each table, to a value that looks random. */
extern _Atomic(uint64_t) esi_module_kinds_version __attribute__((visibility("hidden")));

/* Frees the table, unless a stranded thread may still read it. Call it when no other thread runs processes any
 * more. */
void esi_module_kinds_stop(void);

/* Notes that the module at `base`, which holds `address`, bears the mark. True: that is new, or its flags have
 * changed. Any thread, also before a node starts; as the next two. */
bool esi_module_kinds_add_mark(uintptr_t address, uintptr_t base, unsigned flags);
void esi_module_kinds_remove_mark(uintptr_t base);

/* Notes that es_contain() has named a library. The name with its 0 has at most ESI_PROMISE_BYTES. ES_ELIMIT,
 * ES_ENOMEM. */
enum { ESI_PROMISE_BYTES = 64 };
es_err esi_module_kinds_add_promise(const char *soname);

/* Has es_contain() named it? Takes no lock. */
bool esi_module_kinds_has_promise(const char *soname);

/* As esi_module_kinds_add_promise(), for es_cooperate(). */
es_err esi_module_kinds_add_cooperating(const char *name);

/* Is `name` the file of a sanitizer's runtime, or of libengset-guarded? */
bool esi_library_is_sanitizer(const char *name);

/* Does es_cooperate(name) mean the library with the file name `file`? */
bool esi_library_has_name(const char *file, const char *name);

/* Has es_cooperate() named it? Takes no lock. */
bool esi_library_cooperates(const char *file);

/* Returns the kind of the module whose code contains `address`. Async-signal-safe. */
enum esi_module_kind esi_module_kind_of(uintptr_t address);

/* Is libc in one module with the runtime? False while there is no table. Async-signal-safe. */
bool esi_libc_is_static(void);

/* Gives the range that contains all FOREIGN and CONTAINED code. Other code may lie in between. Equal
 * addresses: there is none. Any thread. */
void esi_modules_foreign(uintptr_t *low, uintptr_t *high);

/* May a fault in code of that kind be the process's own? */
static inline bool esi_module_is_ours(enum esi_module_kind kind)
{
    return kind == ESI_MODULE_MARKED || kind == ESI_MODULE_RUNTIME;
}

#endif
