/* stalling_disk.c - the gateway on a disk that completes no sync while the file `stall` exists. */
#include <engset.h>

static es_err stalling_sync(int fd)
{
    es_file_info info;
    while (es_file_stat("stall", &info) == ES_OK)
        es_sleep(10);
    return es_file_sync(fd);
}

#define es_file_sync stalling_sync
#include "../gateway.c" /* NOLINT(bugprone-suspicious-include) */
