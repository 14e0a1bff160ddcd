/* thread_rights.c - reads the privileges of a thread from /proc, in a form that can be compared. */
#include "platform/thread_rights.h"

#include <fcntl.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/bare.h"

enum { NAME_BYTES = 16, CHUNK_BYTES = 2048 };

/* The beginnings of the lines that count. */
static const struct {
    char name[NAME_BYTES];
    enum esi_rights_kind kind;
} rights_lines[] = {
    {"Uid:", ESI_RIGHTS_USER},       {"Gid:", ESI_RIGHTS_USER},
    {"Groups:", ESI_RIGHTS_USER},    {"Cap", ESI_RIGHTS_CAPABILITIES},
    {"Seccomp", ESI_RIGHTS_SECCOMP}, {"NoNewPrivs:", ESI_RIGHTS_NO_NEW_PRIVS},
};

/* The line that is being read. A list of groups can be longer than any buffer. */
struct line {
    char start[NAME_BYTES];
    size_t length;
    uint64_t hash;
};

/* One step of FNV-1a. */
static ESI_BARE uint64_t rights_hash(uint64_t hash, uint64_t value)
{
    return (hash ^ value) * UINT64_C(0x100000001b3);
}

static ESI_BARE bool line_starts_with(const struct line *line, const char *name)
{
    size_t i = 0;
    while (name[i] && i < line->length && line->start[i] == name[i])
        i++;
    return !name[i];
}

static ESI_BARE void rights_add_line(struct esi_rights *rights, const struct line *line)
{
    if (line_starts_with(line, "State:\tZ"))
        rights->is_zombie = true;
    for (size_t i = 0; i < sizeof rights_lines / sizeof *rights_lines; i++) {
        uint64_t *hash = &rights->hashes[rights_lines[i].kind];
        if (line_starts_with(line, rights_lines[i].name))
            *hash = rights_hash(*hash, line->hash);
    }
}

static ESI_BARE void rights_add_byte(struct esi_rights *rights, struct line *line, char byte)
{
    if (byte == '\n') {
        rights_add_line(rights, line);
        line->length = 0;
        line->hash = 0;
        return;
    }
    if (line->length < NAME_BYTES)
        line->start[line->length++] = byte;
    line->hash = rights_hash(line->hash, (unsigned char)byte);
}

ESI_BARE bool esi_rights_read(const char *path, struct esi_rights *out)
{
    char chunk[CHUNK_BYTES];
    struct line line = {.length = 0};
    long count;
    const int fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return false;
    *out = (struct esi_rights){.is_zombie = false};
    while ((count = syscall(SYS_read, fd, chunk, sizeof chunk)) > 0)
        for (long i = 0; i < count; i++)
            rights_add_byte(out, &line, chunk[i]);
    (void)ESI_BARE_CLOSE(fd); /* the file was only read */
    return count == 0 && out->hashes[ESI_RIGHTS_USER] != 0;
}

ESI_BARE unsigned esi_rights_compare(const struct esi_rights *a, const struct esi_rights *b)
{
    unsigned kinds = 0;
    for (unsigned kind = 0; kind < ESI_RIGHTS_KINDS; kind++)
        if (a->hashes[kind] != b->hashes[kind])
            kinds |= 1u << kind;
    return kinds;
}
