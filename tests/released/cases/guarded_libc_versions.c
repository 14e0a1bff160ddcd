/* guarded_libc_versions.c - a guarded binary gets the current versions of the functions that glibc has twice.
 *
 * Packages: engset-guarded */
#include "support/check.h"

ES_MAIN(args)
{
    char *path = realpath("/", NULL);
    CHECK(path && strcmp(path, "/") == 0);
    free(path);

    /* The older fmemopen() rejects this seek. */
    char bytes[] = {'a', 'b', 'c'};
    FILE *stream = fmemopen(bytes, sizeof bytes, "rb");
    CHECK(stream && fseek(stream, -1, SEEK_END) == 0 && fgetc(stream) == 'c');
    CHECK(fclose(stream) == 0);
    pass();
}
