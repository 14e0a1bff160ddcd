/* platform/needed.c - reads the entries DT_NEEDED of an ELF file through its program headers. */
#include "platform/needed.h"

#include <link.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

enum { DYNAMIC_ENTRIES_MAX = 1024 };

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

bool esi_needed_find(int fd, const char *prefix, char out[static ESI_SONAME_BYTES])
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
        if (entries[i].d_tag != DT_NEEDED)
            continue;
        const ssize_t size =
            pread(fd, out, ESI_SONAME_BYTES - 1, (off_t)(strings_offset + entries[i].d_un.d_val));
        if (size < 0)
            return false;
        out[size] = '\0';
        if (strncmp(out, prefix, strlen(prefix)) == 0)
            return true;
    }
    return false;
}
