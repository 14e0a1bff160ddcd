/* backtrace/elf.c - opens an ELF file, checks its headers, and reads its sections into memory. */
#include "backtrace/elf.h"

#include <elf.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backtrace/inflate.h"
#include "base/alloc.h"
#include "platform/proc_self.h"

enum { SECTIONS_MAX = 4096, SECTION_BYTES_MAX = 64 << 20 };

static bool elf_read_at(const struct esi_elf *elf, uint64_t offset, void *to, size_t bytes)
{
    if (offset > elf->size || bytes > elf->size - offset)
        return false;
    for (char *at = to; bytes > 0;) {
        ssize_t got = pread(elf->fd, at, bytes, (off_t)offset);
        if (got <= 0)
            return false;
        at += got;
        offset += (uint64_t)got;
        bytes -= (size_t)got;
    }
    return true;
}

void *esi_elf_read(const struct esi_elf *elf, const ElfW(Shdr) * section)
{
    if (section->sh_type == SHT_NOBITS || section->sh_flags & SHF_COMPRESSED ||
        section->sh_size > SECTION_BYTES_MAX)
        return NULL;
    char *bytes = esi_alloc(section->sh_size + 1);
    if (bytes && !elf_read_at(elf, section->sh_offset, bytes, section->sh_size)) {
        esi_free(bytes);
        return NULL;
    }
    if (bytes)
        bytes[section->sh_size] = '\0';
    return bytes;
}

void *esi_elf_read_debug(const struct esi_elf *elf, const ElfW(Shdr) * section, size_t *size)
{
    *size = section->sh_size;
    if (!(section->sh_flags & SHF_COMPRESSED))
        return esi_elf_read(elf, section);
    ElfW(Shdr) raw = *section;
    raw.sh_flags = 0;
    ElfW(Chdr) *header = raw.sh_size > sizeof *header ? esi_elf_read(elf, &raw) : NULL;
    uint8_t *bytes = NULL;
    if (header && header->ch_type == ELFCOMPRESS_ZLIB && header->ch_size <= SECTION_BYTES_MAX) {
        *size = header->ch_size;
        bytes = esi_alloc_zeroed(*size + 1, 1);
    }
    if (bytes && !esi_inflate((const uint8_t *)(header + 1), raw.sh_size - sizeof *header, bytes, *size)) {
        esi_free(bytes);
        bytes = NULL;
    }
    esi_free(header);
    return bytes;
}

/* Is this the file that was loaded? The module may have been unloaded since. */
static bool elf_is_same(const struct esi_elf *elf, const struct esi_module *module)
{
    size_t bytes = module->phdr_count * sizeof(ElfW(Phdr));
    if (elf->header.e_phnum != module->phdr_count || elf->header.e_phentsize != sizeof(ElfW(Phdr)))
        return false;
    void *phdrs = esi_alloc(bytes);
    bool same = phdrs && elf_read_at(elf, elf->header.e_phoff, phdrs, bytes) &&
                esi_phdrs_hash(phdrs, bytes) == module->phdrs_hash;
    esi_free(phdrs);
    return same;
}

void esi_elf_close(struct esi_elf *elf)
{
    esi_free(elf->sections);
    esi_free(elf->section_names);
    close(elf->fd);
}

static bool read_sections(struct esi_elf *elf)
{
    const ElfW(Ehdr) *h = &elf->header;
    if (h->e_shentsize != sizeof(ElfW(Shdr)) || h->e_shnum == 0 || h->e_shnum > SECTIONS_MAX ||
        h->e_shstrndx >= h->e_shnum)
        return false;
    elf->sections = esi_alloc(h->e_shnum * sizeof *elf->sections);
    if (!elf->sections || !elf_read_at(elf, h->e_shoff, elf->sections, h->e_shnum * sizeof *elf->sections))
        return false;
    const ElfW(Shdr) *names = &elf->sections[h->e_shstrndx];
    elf->section_names = esi_elf_read(elf, names);
    elf->section_names_size = elf->section_names ? names->sh_size : 0;
    return elf->section_names != NULL;
}

bool esi_elf_open_path(const char *path, struct esi_elf *elf)
{
    *elf = (struct esi_elf){.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)}; /* it may be a FIFO */
    struct stat info;
    if (elf->fd < 0)
        return false;
    if (fstat(elf->fd, &info) == 0 && S_ISREG(info.st_mode)) {
        elf->size = (uint64_t)info.st_size;
        if (elf_read_at(elf, 0, &elf->header, sizeof elf->header) &&
            memcmp(elf->header.e_ident, ELFMAG, SELFMAG) == 0 &&
            elf->header.e_ident[EI_CLASS] == (sizeof(void *) == 8 ? ELFCLASS64 : ELFCLASS32) &&
            read_sections(elf))
            return true;
    }
    esi_elf_close(elf);
    return false;
}

const char *esi_elf_path_of(const struct esi_module *module)
{
    return strcmp(module->path, ESI_MODULE_EXECUTABLE) == 0 ? ESI_PROC_SELF("exe") : module->path;
}

bool esi_elf_open(const struct esi_module *module, struct esi_elf *elf)
{
    if (!esi_elf_open_path(esi_elf_path_of(module), elf))
        return false;
    if (elf_is_same(elf, module))
        return true;
    esi_elf_close(elf);
    return false;
}

const ElfW(Shdr) * esi_elf_section(const struct esi_elf *elf, const char *name)
{
    for (int i = 0; i < elf->header.e_shnum; i++) {
        uint32_t at = elf->sections[i].sh_name;
        if (at < elf->section_names_size && strcmp(elf->section_names + at, name) == 0)
            return &elf->sections[i];
    }
    return NULL;
}
