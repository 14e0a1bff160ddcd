/* platform/thread_rights.h - reads the rights of a thread from /proc, in a form that can be compared. */
#ifndef PLATFORM_THREAD_RIGHTS_H
#define PLATFORM_THREAD_RIGHTS_H

#include <stdbool.h>
#include <stdint.h>

enum esi_rights_kind {
    ESI_RIGHTS_USER, /* with the groups */
    ESI_RIGHTS_CAPABILITIES,
    ESI_RIGHTS_SECCOMP, /* the mode, and since Linux 5.9 the number of filters */
    ESI_RIGHTS_NO_NEW_PRIVS,
    ESI_RIGHTS_KINDS
};

struct esi_rights {
    uint64_t hashes[ESI_RIGHTS_KINDS];
    bool is_zombie; /* a first thread that has ended shows the rights that it had last */
};

/* Reads the file `status` of a thread at `path`. False: it cannot be read. Both functions are bare (bare.h). */
bool esi_rights_read(const char *path, struct esi_rights *out);

/* Returns the kinds in which the two differ: bit n stands for kind n. */
unsigned esi_rights_compare(const struct esi_rights *a, const struct esi_rights *b);

#endif
