/* guarded_release.c - see guarded_release.h. */
#include "cli/guarded_release.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { SUMS_MAX_BYTES = 8192, DYNAMIC_ENTRIES_MAX = 1024 };

static const char guarded_library[] = "libengset-guarded.so";

/* ---- a shared object ---- */

static bool object_read(int fd, uint64_t offset, void *out, size_t size)
{
    return pread(fd, out, size, (off_t)offset) == (ssize_t)size;
}

/* Finds the segment of that type. Of those of PT_LOAD it finds the one that has `address`. */
static bool object_find_segment(int fd, const ElfW(Ehdr) * head, uint32_t type, uint64_t address,
                                ElfW(Phdr) * out)
{
    for (size_t i = 0; i < head->e_phnum; i++) {
        if (!object_read(fd, head->e_phoff + i * sizeof *out, out, sizeof *out))
            return false;
        if (out->p_type == type && (type != PT_LOAD || address - out->p_vaddr < out->p_filesz))
            return true;
    }
    return false;
}

/* Returns the number of entries. */
static size_t object_read_dynamic(int fd, const ElfW(Ehdr) * head, ElfW(Dyn) out[static DYNAMIC_ENTRIES_MAX])
{
    ElfW(Phdr) segment;
    if (!object_find_segment(fd, head, PT_DYNAMIC, 0, &segment))
        return 0;
    size_t count = 0;
    while (count < DYNAMIC_ENTRIES_MAX &&
           object_read(fd, segment.p_offset + count * sizeof *out, &out[count], sizeof *out) &&
           out[count].d_tag != DT_NULL)
        count++;
    return count;
}

static bool object_is_guarded(int fd)
{
    ElfW(Ehdr) head;
    ElfW(Dyn) entries[DYNAMIC_ENTRIES_MAX];
    ElfW(Phdr) segment;
    if (!object_read(fd, 0, &head, sizeof head) || memcmp(head.e_ident, ELFMAG, SELFMAG) != 0)
        return false;
    const size_t count = object_read_dynamic(fd, &head, entries);
    uint64_t strings_address = 0;
    for (size_t i = 0; i < count; i++)
        if (entries[i].d_tag == DT_STRTAB)
            strings_address = entries[i].d_un.d_ptr;
    if (!object_find_segment(fd, &head, PT_LOAD, strings_address, &segment))
        return false;
    const uint64_t strings_offset = segment.p_offset + (strings_address - segment.p_vaddr);
    for (size_t i = 0; i < count; i++) {
        char name[sizeof guarded_library - 1]; /* without the soversion */
        if (entries[i].d_tag == DT_NEEDED &&
            object_read(fd, strings_offset + entries[i].d_un.d_val, name, sizeof name) &&
            memcmp(name, guarded_library, sizeof name) == 0)
            return true;
    }
    return false;
}

/* ---- a version ---- */

/* The call does not wait for a FIFO. */
static int version_open_file(int folder, const char *version, const char *name)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", version, name);
    return openat(folder, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
}

/* A line is "HASH  NAME" or "HASH *NAME". */
static bool version_lists_guarded(int folder, const char *version, const char *line)
{
    char hash[NAME_MAX + 1], name[NAME_MAX + 1];
    if (sscanf(line, "%255s%*[ *]%255s", hash, name) != 2 || hash[0] == '#')
        return false;
    const int fd = version_open_file(folder, version, name);
    if (fd < 0)
        return false;
    const bool is_guarded = object_is_guarded(fd);
    close(fd);
    return is_guarded;
}

static bool version_is_guarded(int folder, const char *version)
{
    char sums[SUMS_MAX_BYTES + 1] = "";
    const int fd = version_open_file(folder, version, "SHA256SUMS");
    if (fd < 0)
        return false;
    (void)!pread(fd, sums, SUMS_MAX_BYTES, 0); /* after an error the text is empty */
    close(fd);
    for (char *rest = sums; rest;)
        if (version_lists_guarded(folder, version, strsep(&rest, "\n")))
            return true;
    return false;
}

bool esi_release_is_guarded(const char *folder)
{
    DIR *versions = opendir(folder);
    if (!versions)
        return false;
    bool is_guarded = false;
    for (const struct dirent *entry; !is_guarded && (entry = readdir(versions));)
        is_guarded = entry->d_name[0] != '.' && version_is_guarded(dirfd(versions), entry->d_name);
    closedir(versions);
    return is_guarded;
}
