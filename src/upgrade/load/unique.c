/* upgrade/load/unique.c - decides what becomes of each unique symbol, and writes the changed copy of a file. */
#include "upgrade/load/unique.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>
#include "backtrace/elf.h"
#include "base/alloc.h"
#include "platform/imports.h"

/* ---- files ---- */

/* The dynamic sections of a file. All zero: it has none, and the loader will say what is wrong with it. */
struct object {
    const char *name;
    uint64_t size;
    ElfW(Sym) * symbols;
    ElfW(Dyn) * entries;
    char *strings;
    size_t symbol_count, entry_count, strings_size;
    uint64_t symbols_offset, entries_offset, versions_offset; /* the last is 0 without symbol versions */
};

static es_err object_read_sections(const struct esi_elf *elf, struct object *out)
{
    const ElfW(Shdr) *symbols = esi_elf_section(elf, ".dynsym"), *strings = esi_elf_section(elf, ".dynstr");
    const ElfW(Shdr) *entries = esi_elf_section(elf, ".dynamic"),
                     *versions = esi_elf_section(elf, ".gnu.version");
    if (!symbols || !strings || !entries || symbols->sh_type != SHT_DYNSYM)
        return ES_OK;
    out->symbols = esi_elf_read(elf, symbols);
    out->strings = esi_elf_read(elf, strings);
    out->entries = esi_elf_read(elf, entries);
    if (!out->symbols || !out->strings || !out->entries)
        return es_fail(ES_ENOMEM, "there is no memory for the symbols of %s, or they are damaged", out->name);
    out->size = elf->size;
    out->symbol_count = symbols->sh_size / sizeof *out->symbols;
    out->entry_count = entries->sh_size / sizeof *out->entries;
    out->strings_size = strings->sh_size;
    out->symbols_offset = symbols->sh_offset;
    out->entries_offset = entries->sh_offset;
    out->versions_offset = versions ? versions->sh_offset : 0;
    return ES_OK;
}

/* Call object_fini() also after an error. */
static es_err object_init(struct object *object, const struct esi_copy *copy)
{
    char path[48];
    struct esi_elf elf;
    *object = (struct object){.name = copy->name};
    snprintf(path, sizeof path, "/proc/thread-self/fd/%d", copy->fd);
    errno = 0;
    if (!esi_elf_open_path(path, &elf)) {
        const bool lacks_resources = errno == EMFILE || errno == ENFILE || errno == ENOMEM;
        return lacks_resources ? es_fail(ES_EOS, "%s cannot be read: %m", copy->name) : ES_OK;
    }
    const es_err error = object_read_sections(&elf, object);
    esi_elf_close(&elf);
    return error;
}

static void object_fini(struct object *object)
{
    esi_free(object->symbols);
    esi_free(object->strings);
    esi_free(object->entries);
}

static const char *object_string(const struct object *object, uint64_t offset)
{
    return offset < object->strings_size ? object->strings + offset : "";
}

static bool object_defines(const struct object *object, const char *name)
{
    for (size_t i = 0; i < object->symbol_count; i++) {
        const ElfW(Sym) *symbol = &object->symbols[i];
        if (symbol->st_shndx == SHN_UNDEF || ELF64_ST_TYPE(symbol->st_info) == STT_FUNC)
            continue;
        if (strcmp(object_string(object, symbol->st_name), name) == 0)
            return true;
    }
    return false;
}

static bool object_needs(const struct object *object, const struct object *library)
{
    for (size_t i = 0; i < object->entry_count; i++) {
        const ElfW(Dyn) *entry = &object->entries[i];
        if (entry->d_tag == DT_NEEDED && strcmp(object_string(object, entry->d_un.d_val), library->name) == 0)
            return true;
    }
    return false;
}

static bool symbol_is_unique(const ElfW(Sym) * symbol)
{
    return ELF64_ST_BIND(symbol->st_info) == STB_GNU_UNIQUE && symbol->st_shndx != SHN_UNDEF;
}

static bool object_has_unique(const struct object *object)
{
    for (size_t i = 0; i < object->symbol_count; i++) {
        if (symbol_is_unique(&object->symbols[i]))
            return true;
    }
    return false;
}

/* ---- copies ---- */

static es_err copy_failed(const struct object *object)
{
    return es_fail(ES_EOS, "%s cannot be copied: %m", object->name);
}

/* Writes a writable copy of `from`, which has `name` in /proc/PID/maps. The caller closes it, unless it is -1. */
static es_err copy_duplicate(const struct object *object, int from, const char *name, int *out)
{
    *out = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
    if (*out < 0)
        return copy_failed(object);
    for (off_t at = 0; (uint64_t)at < object->size;) {
        const ssize_t sent = sendfile(*out, from, &at, object->size - (uint64_t)at);
        if (sent == 0 || (sent < 0 && errno != EINTR))
            return copy_failed(object);
    }
    return ES_OK;
}

static es_err copy_write(const struct object *object, int fd, uint64_t offset, const void *bytes, size_t size)
{
    return pwrite(fd, bytes, size, (off_t)offset) == (ssize_t)size ? ES_OK : copy_failed(object);
}

/* ---- the libraries that a file needs ---- */

/* Leaves only what names the libraries. The loader then relocates nothing in the file, runs none of its code, and
 * finds none of its symbols. */
static es_err preload_strip(const struct object *object, int fd)
{
    static const ElfW(Dyn) end = {.d_tag = DT_NULL};
    uint64_t offset = object->entries_offset;
    for (size_t i = 0; i < object->entry_count && object->entries[i].d_tag != DT_NULL; i++) {
        switch (object->entries[i].d_tag) {
        case DT_NEEDED:
        case DT_RPATH:
        case DT_RUNPATH:
        case DT_STRTAB:
        case DT_STRSZ:
        case DT_SYMTAB:
            if (copy_write(object, fd, offset, &object->entries[i], sizeof end) != ES_OK)
                return ES_EOS;
            offset += sizeof end;
            break;
        default:
            break;
        }
    }
    return copy_write(object, fd, offset, &end, sizeof end);
}

/* Only the loader knows where it would find each library, so it gets a stripped copy of the file. If that fails,
 * either the file cannot be loaded at all, or a library needs one of its symbols. `out->handle` then stays NULL. */
static es_err preload_open(const struct object *object, int from, struct esi_preload *out)
{
    int fd;
    es_err error = copy_duplicate(object, from, object->name, &fd);
    if (error == ES_OK)
        error = preload_strip(object, fd);
    if (error == ES_OK) {
        out->origin = esi_origin_new(&fd, object->name, object->name, false);
        error = out->origin ? ES_OK : es_fail(ES_ENOMEM, "there is no memory, or /proc is not mounted");
    }
    if (error == ES_OK)
        out->handle = dlopen(out->origin->load_path, RTLD_NOW | RTLD_LOCAL);
    if (fd >= 0)
        close(fd);
    return error;
}

void esi_preload_close(struct esi_preload *preload)
{
    if (preload->handle)
        dlclose(preload->handle);
    if (preload->origin)
        esi_origin_free(preload->origin);
    *preload = (struct esi_preload){0};
}

/* ---- symbols ---- */

enum binding { BINDING_UNIQUE, BINDING_REFERENCE, BINDING_WEAK };

/* The files of all versions have an origin. */
static bool dso_defines_outside(const struct esi_dso *dso, void *name)
{
    return esi_imports_is_defined(dso, *(const char **)name) && !esi_origin_find(dso->base, dso->path);
}

/* The table of unique.h. */
static enum binding binding_decide(const struct object all[], int count, int index, const char *name)
{
    if (esi_dso_find(dso_defines_outside, (void *)&name, NULL))
        return BINDING_UNIQUE;
    enum binding binding = BINDING_WEAK;
    for (int i = 0; i < count; i++) {
        if (i == index || !object_defines(&all[i], name))
            continue;
        if (object_needs(&all[index], &all[i]))
            return BINDING_REFERENCE;
        if (!object_needs(&all[i], &all[index]))
            binding = BINDING_UNIQUE;
    }
    return binding;
}

/* A reference must not ask for the version that its own file has given to the definition. */
static es_err symbol_rewrite(const struct object *object, size_t index, enum binding binding, int fd)
{
    static const ElfW(Versym) any_version = VER_NDX_GLOBAL;
    ElfW(Sym) symbol = object->symbols[index];
    const int type = ELF64_ST_TYPE(symbol.st_info);
    if (binding == BINDING_UNIQUE)
        return ES_OK;
    if (binding == BINDING_WEAK)
        symbol.st_info = (uint8_t)ELF64_ST_INFO(STB_WEAK, type);
    else
        symbol = (ElfW(Sym)){.st_name = symbol.st_name, .st_info = (uint8_t)ELF64_ST_INFO(STB_GLOBAL, type)};
    const es_err error =
        copy_write(object, fd, object->symbols_offset + index * sizeof symbol, &symbol, sizeof symbol);
    if (error != ES_OK || binding == BINDING_WEAK || !object->versions_offset)
        return error;
    return copy_write(object, fd, object->versions_offset + index * sizeof any_version, &any_version,
                      sizeof any_version);
}

static es_err copy_rewrite(struct esi_copy *copy, const char *name, const struct object all[], int count,
                           int index)
{
    const struct object *object = &all[index];
    int fd;
    es_err error = copy_duplicate(object, copy->fd, name, &fd);
    for (size_t i = 0; error == ES_OK && i < object->symbol_count; i++) {
        if (!symbol_is_unique(&object->symbols[i]))
            continue;
        const char *symbol = object_string(object, object->symbols[i].st_name);
        error = symbol_rewrite(object, i, binding_decide(all, count, index, symbol), fd);
    }
    if (error == ES_OK &&
        fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) != 0)
        error = copy_failed(object);
    if (error == ES_OK && dup3(fd, copy->fd, O_CLOEXEC) < 0)
        error = copy_failed(object);
    if (fd >= 0)
        close(fd);
    return error;
}

es_err esi_unique_rewrite(struct esi_files *files, int index, const char *name, struct esi_preload *out)
{
    struct object all[ESI_FILES_MAX] = {0};
    struct esi_copy *copy = &files->all[index];
    *out = (struct esi_preload){0};
    es_err error = object_init(&all[index], copy);
    const bool has_unique = object_has_unique(&all[index]);
    for (int i = 0; has_unique && error == ES_OK && i < files->count; i++) {
        if (i != index)
            error = object_init(&all[i], &files->all[i]);
    }
    if (has_unique && error == ES_OK)
        error = preload_open(&all[index], copy->fd, out);
    if (has_unique && error == ES_OK)
        error = copy_rewrite(copy, name, all, files->count, index);
    for (int i = 0; i < files->count; i++)
        object_fini(&all[i]);
    return error;
}
