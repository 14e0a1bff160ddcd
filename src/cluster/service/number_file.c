/* number_file.c - stores the highest number for which a node has voted. */
#include "cluster/service/number_file.h"

#include <engset/file.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/service/lease.h"

#define HEADER "engset service number 1\n"
enum { FILE_BYTES = 64 };

static es_bin number_file_format(char text[FILE_BYTES], int64_t number)
{
    return es_bytes(text, (size_t)snprintf(text, FILE_BYTES, HEADER "%lld\n", (long long)number));
}

es_err esi_number_file_read(const char *path, int64_t *out)
{
    char text[FILE_BYTES] = "", expected[FILE_BYTES];
    *out = 0;
    const int fd = (int)es_file_open(path, O_RDONLY, 0);
    if (fd < 0)
        return fd == ES_ENOTFOUND ? ES_OK : (es_err)fd;
    const int64_t size = es_file_read(fd, text, sizeof text - 1);
    es_close(fd);
    if (size < 0)
        return (es_err)size;
    const int64_t number = strtoll(text + strlen(HEADER), NULL, 10);
    if (number < 0 || number >= ESI_LEASE_VALUE_MAX ||
        number_file_format(expected, number).size != (size_t)size || strcmp(text, expected) != 0)
        return es_fail(ES_ESYNTAX, "%s is damaged, or has a later format: copy it from the last holder",
                       path);
    *out = number;
    return ES_OK;
}

es_err esi_number_file_write(const char *path, int64_t number)
{
    char text[FILE_BYTES];
    return es_file_write_all(path, number_file_format(text, number));
}
