/* module.c - loads, retires and unloads the module and the libraries of a version. */
#include "base/removed_field.h"
#include "upgrade/load/module.h"

#include <dlfcn.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#define ES_NO_MARK /* this file must not mark its module */
#include <engset/mark.h>
#include "backtrace/origin.h"
#include "base/assert.h"
#include "base/shadow.h"
#include "platform/dso.h"
#include "platform/needed.h"
#include "upgrade/load/unique.h"

enum { LIBRARIES_MAX = 128 };

static bool module_has_origin(const struct esi_dso *dso, void *context)
{
    const struct esi_origin *origin = *(const struct esi_origin **)context;
    return !origin || dso->path == origin->file || strcmp(dso->path, origin->load_path) == 0;
}

/* NULL stands for the executable. */
static struct esi_span module_span_of(const struct esi_origin *origin)
{
    struct esi_dso dso = {0};
    esi_dso_find(module_has_origin, &origin, &dso);
    return (struct esi_span){dso.start, dso.end};
}

struct esi_span esi_module_span(const struct esi_loaded *loaded)
{
    const struct esi_origin *origin = loaded ? loaded->objects.origins[loaded->files.count - 1] : NULL;
    return loaded && !origin ? (struct esi_span){0, 0} : module_span_of(origin);
}

static bool module_is_mapped(const struct esi_origin *origin)
{
    return module_span_of(origin).end == origin->end;
}

static struct link_map *module_map(void *handle)
{
    struct link_map *map = NULL;
    const int result = dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map);
    esi_assert(result == 0);
    return map;
}

/* Returns the value of an entry in the dynamic section; 0: there is none. */
static uintptr_t module_entry(void *handle, ElfW(Sxword) tag)
{
    const struct link_map *map = module_map(handle);
    for (const ElfW(Dyn) *entry = map->l_ld; entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == tag)
            return tag == DT_SYMBOLIC ? 1 : entry->d_un.d_val;
    return 0;
}

/* The loader does not relocate a dynamic section that is read-only. */
static const char *module_strings(void *handle)
{
    const uintptr_t strings = module_entry(handle, DT_STRTAB), base = module_map(handle)->l_addr;
    return (const char *)(strings < base ? base + strings : strings);
}

/* No dlclose() unloads the object of that name from now on, nor what it needs. */
static void module_keep_loaded(const char *name)
{
    void *handle = dlopen(name, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
    if (handle)
        dlclose(handle);
}

/* ---- libraries ---- */

struct library {
    struct esi_copy copy; /* its descriptor belongs to a version */
    struct esi_origin *origin;
};

/* The libraries that are bundled with versions. One thread at a time is in this file. */
static struct {
    int count;
    struct library all[LIBRARIES_MAX];
} libraries;

static void libraries_forget_unloaded(void)
{
    for (int i = libraries.count; i-- > 0;)
        if (!module_is_mapped(libraries.all[i].origin)) {
            esi_origin_free(libraries.all[i].origin);
            libraries.all[i] = libraries.all[--libraries.count];
        }
}

static const struct library *library_named(const char *name)
{
    for (int i = 0; i < libraries.count; i++)
        if (strcmp(libraries.all[i].copy.name, name) == 0)
            return &libraries.all[i];
    return NULL;
}

/* A library of the system may have threads and handlers of which the operator knows nothing. */
static void libraries_keep_system(void *handle)
{
    const char *strings = module_strings(handle);
    for (const ElfW(Dyn) *entry = module_map(handle)->l_ld; entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == DT_NEEDED && !library_named(strings + entry->d_un.d_val))
            module_keep_loaded(strings + entry->d_un.d_val);
}

static es_err module_explain(const char *name, const char *path)
{
    static const char guarded_library[] = "libengset-guarded.so"; /* dlopen() refuses it */
    static const char symbol_version[] = "version `ENGSET_";
    static const char released_symbol[] = ", version ENGSET_"; /* follows "undefined symbol: NAME" */
    const char *cause = dlerror();
    if (strncmp(cause, path, strlen(path)) == 0)
        cause += strlen(path) + strspn(cause + strlen(path), ": ");
    if (!esi_shadow_is_on() && strncmp(cause, guarded_library, strlen(guarded_library)) == 0)
        return es_fail(
            ES_EINVAL,
            "%s is a guarded build, and this node is not: upgrade with --restart, after you have linked "
            "any main() of your own with engset-guarded",
            name);
    const char *needed = strstr(cause, symbol_version);
    if (needed) {
        needed += strlen(symbol_version);
        return es_fail(ES_EINVAL,
                       "%s needs Engset %.*s, and this node has %d.%d: install that one (then upgrade with "
                       "--restart), or recompile it",
                       name, (int)strspn(needed, "0123456789."), needed, ES_VERSION_MAJOR, ES_VERSION_MINOR);
    }
    if (strstr(cause, released_symbol))
        return es_fail(ES_EINVAL, "%s was compiled for an older Engset (%s): " ESI_COMPILE_AGAIN, name,
                       cause);
    /* The loader takes back the space for static thread-locals only from the object that it has loaded
     * last. */
    const char *advice =
        strstr(cause, "static TLS")
            ? "; purge old versions or use --restart, and compile versions without -ftls-model=initial-exec"
        : strstr(cause, " map ") || strstr(cause, " memory") ? "; purge old versions"
                                                             : "";
    return es_fail(ES_EINVAL, "%s cannot be loaded: %s%s", name, cause, advice);
}

/* The loader would add the other library, and yet bind the file to this one, whose structs differ. */
static es_err module_check_soname(const struct esi_copy *copy)
{
    static const char prefix[] = "libengset.so.";
    char own[ESI_SONAME_BYTES], needed[ESI_SONAME_BYTES];
    snprintf(own, sizeof own, "%s%d", prefix, ESI_SOVERSION);
    if (!esi_needed_find(copy->fd, prefix, needed) || strcmp(needed, own) == 0)
        return ES_OK;
    return es_fail(ES_EINVAL, "%s was compiled for %s, and this node has %s: " ESI_COMPILE_AGAIN, copy->name,
                   needed, own);
}

struct source {
    const char *folder, *version;
    bool wants_named_copies;
};

/* Loads the next file as it is. Backtraces show `name`. */
static es_err module_open_copy(struct esi_loaded *loaded, const struct source *source, const char *name)
{
    struct esi_objects *objects = &loaded->objects;
    esi_assert(objects->count < loaded->files.count);
    struct esi_copy *copy = &loaded->files.all[objects->count];
    char file[PATH_MAX + ESI_FILE_NAME_BYTES + ESI_VERSION_BYTES];
    struct stat status;
    snprintf(file, sizeof file, "%s/%s/%s", source->folder, source->version, copy->name);
    struct esi_origin *origin = esi_origin_new(&copy->fd, file, name, source->wants_named_copies);
    if (!origin)
        return es_fail(ES_ENOMEM, "there is no memory, or /proc is not mounted");
    objects->origins[objects->count] = origin;
    void *handle = dlopen(origin->load_path, RTLD_NOW | RTLD_LOCAL);
    if (!handle) {
        const es_err error = module_explain(copy->name, origin->load_path);
        objects->origins[objects->count] = NULL;
        esi_origin_free(origin);
        return error;
    }
    const struct esi_span span = module_span_of(origin);
    esi_origin_set_loaded(origin, module_map(handle), span.start, span.end);
    libraries_keep_system(handle);
    objects->handles[objects->count++] = handle;
    objects->size_bytes += fstat(copy->fd, &status) == 0 ? status.st_size : 0;
    return ES_OK;
}

/* Loads the next file. */
static es_err module_open(struct esi_loaded *loaded, const struct source *source)
{
    const int index = loaded->objects.count;
    char name[ESI_FILE_NAME_BYTES + ESI_VERSION_BYTES];
    snprintf(name, sizeof name, "%s@%s", loaded->files.all[index].name, source->version);
    struct esi_preload preload;
    es_err error = esi_unique_rewrite(&loaded->files, index, name, &preload);
    if (error == ES_OK)
        error = module_open_copy(loaded, source, name);
    esi_preload_close(&preload);
    return error;
}

/* Loads the next file. The loader gives a module the first library with the soname that it asks for. */
static es_err library_load(struct esi_loaded *loaded, const struct source *source)
{
    struct esi_objects *objects = &loaded->objects;
    const int index = objects->count;
    struct esi_copy *copy = &loaded->files.all[index];
    const struct library *same = library_named(copy->name);
    void *handle = dlopen(copy->name, RTLD_NOW | RTLD_NOLOAD);
    if (handle && same && strcmp(same->copy.hash, copy->hash) == 0) {
        objects->handles[objects->count++] = handle;
        return ES_OK;
    }
    if (handle) {
        dlclose(handle);
        return es_fail(
            ES_EINVAL,
            "another library %s is loaded: %sgive this one a new soname, or upgrade with --restart",
            copy->name, same ? "purge the versions that have it, " : "");
    }
    if (libraries.count == LIBRARIES_MAX)
        return es_fail(ES_EINVAL, "%d libraries are loaded: purge a version first", LIBRARIES_MAX);
    es_err error = module_open(loaded, source);
    if (error != ES_OK)
        return error;
    libraries.all[libraries.count++] = (struct library){*copy, objects->origins[index]};
    void *by_name = dlopen(copy->name, RTLD_NOW | RTLD_NOLOAD);
    if (by_name)
        dlclose(by_name);
    return by_name == objects->handles[index]
               ? ES_OK
               : es_fail(ES_EINVAL, "%s has another soname: name the file after it", copy->name);
}

/* `sha256sum *` lists the files in the order of their names. */
static void library_explain(const struct esi_copy *copy, es_err error)
{
    char reason[256];
    snprintf(reason, sizeof reason, "%s", es_last_detail());
    (void)es_fail(error, "%s counts as a library, since it is not the last in SHA256SUMS: %s", copy->name,
                  reason);
}

/* ---- the module ---- */

es_err esi_module_load(struct esi_loaded *loaded, const char *folder, const char *version,
                       bool wants_named_copies)
{
    const struct source source = {folder, version, wants_named_copies};
    int last = loaded->files.count - 1;
    es_err error = ES_OK;
    loaded->objects = (struct esi_objects){0};
    libraries_forget_unloaded();
    for (int i = 0; i <= last && error == ES_OK; i++)
        error = module_check_soname(&loaded->files.all[i]);
    for (int i = 0; i < last && error == ES_OK; i++) {
        error = library_load(loaded, &source);
        if (error != ES_OK)
            library_explain(&loaded->files.all[i], error);
    }
    if (error == ES_OK)
        error = module_open(loaded, &source);
    loaded->objects.span = esi_module_span(loaded);
    void *module = loaded->objects.handles[last];
    if (module && !(module_entry(module, DT_FLAGS) & DF_SYMBOLIC) && !module_entry(module, DT_SYMBOLIC))
        error = es_fail(ES_EINVAL,
                        "%s could call the functions of another version: link it with $(pkg-config --libs "
                        "engset-module), which has -Wl,-Bsymbolic",
                        loaded->files.all[last].name);
    return error;
}

void esi_module_retire(struct esi_loaded *loaded)
{
    const struct esi_objects *objects = &loaded->objects;
    for (int i = 0; i < objects->count; i++)
        if (objects->origins[i])
            esi_origin_detach(objects->origins[i]);
    if (objects->span.end) {
        /* The number of marks is limited, and the entry keeps the kind. */
        esi_module_retire_entry(objects->origins[objects->count - 1]);
        esi_module_unmark((const void *)objects->span.start);
    }
    esi_files_close(&loaded->files);
}

/* Returns what would keep the module in memory. */
static const char *module_obstacle(void *handle)
{
    static const char registers_destructor[] = "__cxa_thread_atexit";
    if (module_entry(handle, DT_FLAGS_1) & DF_1_NODELETE)
        return "it was linked with -z nodelete";
    if (memmem(module_strings(handle), module_entry(handle, DT_STRSZ), registers_destructor,
               strlen(registers_destructor)))
        return "a thread has one of its thread-local variables that have a destructor";
    return "another object uses it, or shares a C++ static variable with it";
}

const char *esi_module_unload(struct esi_objects *objects)
{
    const int last = objects->count - 1;
    struct esi_origin *module = objects->span.end ? objects->origins[last] : NULL;
    const char *obstacle = module ? module_obstacle(objects->handles[last]) : NULL;
    for (int i = last; i >= 0; i--)
        dlclose(objects->handles[i]);
    libraries_forget_unloaded();
    if (module && module_is_mapped(module)) {
        module_keep_loaded(module->load_path); /* otherwise any later dlclose() might unload it */
        return obstacle;
    }
    if (module)
        esi_origin_free(module);
    return NULL;
}
