/* catalog.c - reads the section engset_conversions of each module in the release folder. */
#include "upgrade/convert/catalog.h"

#include <dirent.h>
#include <elf.h>
#include <engset/blocking.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/alloc.h"
#include "upgrade/load/version.h"

enum { CONVERSIONS_MAX = 65536 };

static es_err catalog_add(struct esi_catalog *catalog, const char *version, struct esi_conversion conversion)
{
    if ((catalog->count & (catalog->count - 1)) == 0) {
        void *all = esi_realloc(catalog->all, (2 * catalog->count + 1) * sizeof *catalog->all);
        if (!all)
            return ES_ENOMEM;
        catalog->all = all;
    }
    struct esi_catalog_entry *entry = &catalog->all[catalog->count++];
    conversion.behaviour[sizeof conversion.behaviour - 1] = conversion.older[sizeof conversion.older - 1] =
        '\0';
    *entry = (struct esi_catalog_entry){.conversion = conversion};
    snprintf(entry->version, sizeof entry->version, "%.*s", ESI_VERSION_BYTES - 1, version);
    return ES_OK;
}

/* ---- files ---- */

#define READS(fd, object, offset) (pread(fd, &(object), sizeof(object), (off_t)(offset)) == sizeof(object))

static bool file_find_section(int fd, Elf64_Shdr *out)
{
    char name[sizeof ESI_CONVERSIONS_SECTION];
    Elf64_Ehdr header;
    Elf64_Shdr names;
    if (!READS(fd, header, 0) || memcmp(header.e_ident, ELFMAG, SELFMAG) != 0 ||
        !READS(fd, names, header.e_shoff + header.e_shstrndx * sizeof names))
        return false;
    for (size_t i = 0; i < header.e_shnum && READS(fd, *out, header.e_shoff + i * sizeof *out); i++)
        if (out->sh_size % sizeof(struct esi_conversion) == 0 &&
            READS(fd, name, names.sh_offset + out->sh_name) &&
            memcmp(name, ESI_CONVERSIONS_SECTION, sizeof name) == 0)
            return true;
    return false;
}

es_err esi_catalog_add_file(struct esi_catalog *catalog, const char *version, int fd)
{
    struct esi_conversion conversion;
    Elf64_Shdr section;
    es_err error = ES_OK;
    const size_t count = file_find_section(fd, &section) ? section.sh_size / sizeof conversion : 0;
    for (size_t i = 0; error == ES_OK && i < count && i < CONVERSIONS_MAX &&
                       READS(fd, conversion, section.sh_offset + i * sizeof conversion);
         i++)
        error = catalog_add(catalog, version, conversion);
    return error;
}

static int file_open(DIR *folder, const char *version, const char *name)
{
    char path[NAME_MAX + 1 + ESI_FILE_NAME_BYTES];
    snprintf(path, sizeof path, "%s/%s", version, name);
    return openat(dirfd(folder), path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
}

static es_err catalog_add_version(struct esi_catalog *catalog, DIR *folder, const char *version)
{
    char sums[ESI_SUMS_BYTES_MAX];
    struct esi_files files;
    int fd = file_open(folder, version, "SHA256SUMS");
    if (fd < 0)
        return ES_OK;
    const ssize_t size = pread(fd, sums, sizeof sums, 0);
    close(fd);
    if (size <= 0 || esi_files_parse(sums, (size_t)size, &files) != ES_OK)
        return ES_OK;
    fd = file_open(folder, version, files.all[files.count - 1].name);
    if (fd < 0)
        return ES_OK;
    const es_err error = esi_catalog_add_file(catalog, version, fd);
    close(fd);
    return error;
}

struct job {
    const char *folder;
    struct esi_catalog catalog;
    es_err error;
};

static int entry_compare_versions(const void *a, const void *b)
{
    return strverscmp(((const struct esi_catalog_entry *)b)->version,
                      ((const struct esi_catalog_entry *)a)->version);
}

/* It sorts the entries, so that the order in the directory has no effect. */
static void job_main(void *block)
{
    struct job *job = block;
    DIR *folder = opendir(job->folder);
    for (const struct dirent *entry; folder && job->error == ES_OK && (entry = readdir(folder));)
        if (esi_version_name_is_valid(entry->d_name))
            job->error = catalog_add_version(&job->catalog, folder, entry->d_name);
    if (folder)
        closedir(folder);
    if (job->catalog.count > 0)
        qsort(job->catalog.all, job->catalog.count, sizeof *job->catalog.all, entry_compare_versions);
}

/* ---- the catalog ---- */

static es_err catalog_add_part(struct esi_catalog *catalog, const struct esi_version *version,
                               const struct esi_part *part)
{
    struct esi_conversion conversion = {.kind = (uint32_t)part->kind,
                                        .old_bytes = (uint32_t)part->state_bytes};
    for (int kind = 0; kind <= ESI_PART_HANDLER; kind++) {
        const struct esi_part *behaviour = esi_version_part(version, kind, part->name);
        conversion.new_bytes = behaviour ? (uint32_t)behaviour->state_bytes : conversion.new_bytes;
    }
    snprintf(conversion.behaviour, sizeof conversion.behaviour, "%s", part->name);
    snprintf(conversion.older, sizeof conversion.older, "%s", part->version);
    return catalog_add(catalog, version->name, conversion);
}

es_err esi_catalog_read(const char *folder, struct esi_catalog *out)
{
    struct job job = {.folder = folder};
    *out = (struct esi_catalog){0};
    es_err error = folder ? es_blocking(job_main, &job, sizeof job, ES_INFINITY) : ES_OK;
    error = error == ES_OK ? job.error : error;
    for (const struct esi_version *v = esi_versions; v < esi_versions + ESI_VERSIONS; v++)
        for (size_t i = 0; error == ES_OK && v->end && i < v->part_count; i++)
            if (v->parts[i]->version)
                error = catalog_add_part(out, v, v->parts[i]);
    for (size_t i = 0; error == ES_OK && i < job.catalog.count; i++)
        if (!esi_version_named(job.catalog.all[i].version))
            error = catalog_add(out, job.catalog.all[i].version, job.catalog.all[i].conversion);
    esi_free(job.catalog.all);
    return error;
}

/* Gives `distance` to the entries that have none and name the version `older`. True: there was one. */
static bool catalog_mark(struct esi_catalog *catalog, const char *behaviour, int kind, const char *older,
                         int distance)
{
    bool has_marked = false;
    for (size_t i = 0; i < catalog->count; i++) {
        const struct esi_conversion *c = &catalog->all[i].conversion;
        if (catalog->all[i].distance == 0 && strcmp(c->older, older) == 0 &&
            (!behaviour || (c->kind == (uint32_t)kind && strcmp(c->behaviour, behaviour) == 0))) {
            catalog->all[i].distance = distance;
            has_marked = true;
        }
    }
    return has_marked;
}

void esi_catalog_measure(struct esi_catalog *catalog, const char *behaviour, int kind, const char *oldest)
{
    for (size_t i = 0; i < catalog->count; i++)
        catalog->all[i].distance = 0;
    bool goes_on = catalog_mark(catalog, behaviour, kind, oldest, 1);
    for (int distance = 1; goes_on; distance++) {
        const char *last = ""; /* the entries of a version stand together */
        goes_on = false;
        for (size_t i = 0; i < catalog->count; i++)
            if (catalog->all[i].distance == distance && strcmp(catalog->all[i].version, last) != 0)
                goes_on |=
                    catalog_mark(catalog, behaviour, kind, last = catalog->all[i].version, distance + 1);
    }
}

const struct esi_catalog_entry *esi_catalog_nearest(const struct esi_catalog *catalog, const char *version)
{
    const struct esi_catalog_entry *best = NULL;
    for (size_t i = 0; i < catalog->count; i++) {
        const struct esi_catalog_entry *entry = &catalog->all[i];
        if (entry->distance > 0 && strcmp(entry->version, version) == 0 &&
            (!best || entry->distance < best->distance))
            best = entry;
    }
    return best;
}
