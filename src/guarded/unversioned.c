/* guarded/unversioned.c - gives the guarded binaries of Engset 0.8.0 today's realpath() and fmemopen().
 *
 * That release's library defined both, so its binaries import them without a symbol version. The loader binds such an
 * import to the oldest version of a name. In glibc that is a realpath() that rejects a NULL buffer, and an fmemopen()
 * with other rules for positions. So this library defines both under a hidden version, which only such an import finds.
 * A new link sees libc's functions. */
#include <stdio.h>
#include <stdlib.h>

__attribute__((visibility("default"))) char *esi_unversioned_realpath(const char *path, char *resolved);
__attribute__((visibility("default"))) FILE *esi_unversioned_fmemopen(void *buffer, size_t size,
                                                                      const char *mode);
__asm__(".symver esi_unversioned_realpath, realpath@ENGSET_0.8");
__asm__(".symver esi_unversioned_fmemopen, fmemopen@ENGSET_0.8");

char *esi_unversioned_realpath(const char *path, char *resolved)
{
    return realpath(path, resolved);
}

FILE *esi_unversioned_fmemopen(void *buffer, size_t size, const char *mode)
{
    return fmemopen(buffer, size, mode);
}
