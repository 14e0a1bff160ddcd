/* module.c - see module.h.
 *
 * The loader knows an object by its path, /proc/self/fd/N. So the descriptor stays open as long as the object is
 * loaded: another file with that number would be taken for it. */
#include "code/module.h"

#include <dlfcn.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { PATH_BYTES = 32, LIBRARIES_MOST = 128 };

static void module_path(int fd, char out[static PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "/proc/self/fd/%d", fd);
}

struct search {
    const char *path; /* NULL: the first object */
    struct esi_span span;
};

static int module_look(struct dl_phdr_info *info, size_t size, void *argument)
{
    struct search *search = argument;
    (void)size;
    if (search->path && strcmp(info->dlpi_name, search->path) != 0)
        return 0;
    search->span.start = UINTPTR_MAX;
    for (int i = 0; i < info->dlpi_phnum; i++) {
        uintptr_t start = info->dlpi_addr + info->dlpi_phdr[i].p_vaddr,
                  end = start + info->dlpi_phdr[i].p_memsz;
        if (info->dlpi_phdr[i].p_type != PT_LOAD)
            continue;
        search->span.start = start < search->span.start ? start : search->span.start;
        search->span.end = end > search->span.end ? end : search->span.end;
    }
    return 1;
}

struct esi_span esi_module_span(int fd)
{
    char path[PATH_BYTES];
    module_path(fd, path);
    struct search search = {.path = fd < 0 ? NULL : path};
    dl_iterate_phdr(module_look, &search);
    return search.span;
}

static bool module_is_mapped(int fd)
{
    return esi_module_span(fd).end != 0;
}

/* Returns the value of an entry in the dynamic section; 0: there is none. */
static uintptr_t module_entry(void *handle, ElfW(Sxword) tag)
{
    struct link_map *map = NULL;
    if (dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map) != 0)
        return 0;
    for (const ElfW(Dyn) *entry = map->l_ld; entry->d_tag != DT_NULL; entry++)
        if (entry->d_tag == tag)
            return tag == DT_SYMBOLIC ? 1 : entry->d_un.d_val;
    return 0;
}

/* ---- libraries ---- */

/* The libraries that versions have brought along. One thread at a time is in this file. */
static struct esi_copy libraries[LIBRARIES_MOST];
static int library_count;

static void libraries_forget_unloaded(void)
{
    for (int i = library_count; i-- > 0;)
        if (!module_is_mapped(libraries[i].fd)) {
            close(libraries[i].fd);
            libraries[i] = libraries[--library_count];
        }
}

static es_err module_open(const struct esi_copy *copy, void **out)
{
    char path[PATH_BYTES];
    module_path(copy->fd, path);
    *out = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (*out)
        return ES_OK;
    const char *why = dlerror();
    if (strncmp(why, path, strlen(path)) == 0)
        why += strlen(path) + strspn(why + strlen(path), ": ");
    /* The loader takes back the room for static thread-locals only from the object that it has loaded last. */
    const char *way_out = strstr(why, "static TLS")
                              ? "; use --restart, and compile versions without -ftls-model=initial-exec"
                              : "";
    return es_fail(ES_EINVAL, "%s cannot be loaded: %s%s", copy->name, why, way_out);
}

/* The loader gives a module the first library with the soname that it asks for. */
static es_err library_load(struct esi_copy *copy, void **out)
{
    if ((*out = dlopen(copy->name, RTLD_NOW | RTLD_NOLOAD))) {
        for (int i = 0; i < library_count; i++)
            if (strcmp(libraries[i].name, copy->name) == 0 && strcmp(libraries[i].hash, copy->hash) == 0)
                return ES_OK;
        return es_fail(ES_EINVAL,
                       "another library %s is loaded: give this one a new soname, or upgrade with --restart",
                       copy->name);
    }
    if (library_count == LIBRARIES_MOST)
        return es_fail(ES_EINVAL, "%d libraries are loaded: purge a version first", LIBRARIES_MOST);
    es_err error = module_open(copy, out);
    if (error != ES_OK)
        return error;
    libraries[library_count++] = *copy;
    copy->fd = -1;
    void *by_name = dlopen(copy->name, RTLD_NOW | RTLD_NOLOAD);
    if (by_name)
        dlclose(by_name);
    return by_name == *out ? ES_OK
                           : es_fail(ES_EINVAL, "%s has another soname: name the file after it", copy->name);
}

/* `sha256sum *` lists the files in the order of their names. */
static void library_explain(const struct esi_copy *copy, es_err error)
{
    char why[256];
    snprintf(why, sizeof why, "%s", es_last_detail());
    (void)es_fail(error, "%s counts as a library, since it is not the last in SHA256SUMS: %s", copy->name,
                  why);
}

/* ---- the module ---- */

es_err esi_module_load(struct esi_loaded *loaded)
{
    int last = loaded->files.count - 1;
    es_err error = ES_OK;
    memset((void *)loaded->handles, 0, sizeof loaded->handles);
    for (int i = 0; i < last && error == ES_OK; i++)
        if ((error = library_load(&loaded->files.all[i], &loaded->handles[i])) != ES_OK)
            library_explain(&loaded->files.all[i], error);
    if (error == ES_OK)
        error = module_open(&loaded->files.all[last], &loaded->handles[last]);
    void *module = loaded->handles[last];
    if (module && !(module_entry(module, DT_FLAGS) & DF_SYMBOLIC) && !module_entry(module, DT_SYMBOLIC))
        error = es_fail(ES_EINVAL,
                        "%s could call the functions of another version: link it with $(pkg-config --libs "
                        "engset-module), which has -Wl,-Bsymbolic",
                        loaded->files.all[last].name);
    if (error != ES_OK)
        (void)esi_module_unload(loaded);
    return error;
}

/* What would keep the module in memory. */
static const char *module_obstacle(void *handle, struct esi_span span)
{
    static const char registers_destructor[] = "__cxa_thread_atexit";
    uintptr_t names = module_entry(handle, DT_STRTAB), size = module_entry(handle, DT_STRSZ);
    if (module_entry(handle, DT_FLAGS_1) & DF_1_NODELETE)
        return "it was linked with -z nodelete";
    if (esi_span_has(span, names) &&
        memmem((const void *)names, size, registers_destructor, strlen(registers_destructor)))
        return "a thread has one of its thread-local variables that have a destructor";
    return "it has unique symbols (compile C++ with -fno-gnu-unique), or another object uses it";
}

const char *esi_module_unload(struct esi_loaded *loaded)
{
    int last = loaded->files.count - 1;
    struct esi_copy *module = &loaded->files.all[last];
    const char *why =
        loaded->handles[last] ? module_obstacle(loaded->handles[last], esi_module_span(module->fd)) : NULL;
    for (int i = last; i >= 0; i--) {
        if (loaded->handles[i])
            dlclose(loaded->handles[i]);
        loaded->handles[i] = NULL;
    }
    libraries_forget_unloaded();
    if (why && module_is_mapped(module->fd))
        module->fd = -1;
    else
        why = NULL;
    esi_files_close(&loaded->files);
    return why;
}
