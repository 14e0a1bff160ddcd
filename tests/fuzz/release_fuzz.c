/* release_fuzz.c - the texts of a release folder, and the list of conversions in a module. A record that is
 * read is written and read again as the same. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/alloc.h"
#include "upgrade/convert/catalog.h"
#include "upgrade/release/attempts.h"
#include "upgrade/release/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_record(const char *text, size_t size)
{
    static struct esi_record record;
    static char first[ESI_RECORD_BYTES], second[ESI_RECORD_BYTES];
    if (esi_record_parse(text, size, &record) != ES_OK)
        record = (struct esi_record){.good_count = 2, .good = {"1", "2"}};
    (void)esi_record_check_crashes(&record, text, size, size / 2, 1000);
    (void)!esi_record_parse_starts(text, size, first, 1024);
    for (int round = 0; round < 2; round++) { /* the first one drops the space at the end of a cause */
        if (esi_record_parse(first, esi_record_print(&record, first), &record) != ES_OK)
            abort();
    }
    (void)esi_record_print(&record, second);
    if (strcmp(first, second) != 0)
        abort();
}

/* Few inputs would find the first line. */
static void try_attempts(const char *lines, size_t size)
{
    static const char format[] = "engset-attempts 1\n";
    static struct esi_attempts attempts;
    static char first[ESI_ATTEMPTS_BYTES], second[ESI_ATTEMPTS_BYTES];
    char *text = malloc(sizeof format - 1 + size);
    if (!text)
        return;
    memcpy(mempcpy(text, format, sizeof format - 1), lines, size);
    esi_attempts_parse(lines, size, &attempts);
    esi_attempts_parse(text, sizeof format - 1 + size, &attempts);
    free(text);
    esi_attempts_parse(first, esi_attempts_print(&attempts, first), &attempts);
    (void)esi_attempts_print(&attempts, second);
    if (strcmp(first, second) != 0)
        abort();
}

static void try_module(const uint8_t *data, size_t size)
{
    struct esi_catalog catalog = {0};
    const int fd = memfd_create("module", 0);
    if (write(fd, data, size) != (ssize_t)size || esi_catalog_add_file(&catalog, "2", fd) != ES_OK ||
        catalog.count > size / sizeof(struct esi_conversion))
        abort();
    esi_catalog_measure(&catalog, "server", ESI_PART_FROM, "1");
    esi_free(catalog.all);
    close(fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct esi_files files;
    try_record((const char *)data, size);
    try_attempts((const char *)data, size);
    try_module(data, size);
    if (esi_files_parse((const char *)data, size, &files) == ES_OK)
        for (int i = 0; i < files.count; i++)
            if (strchr(files.all[i].name, '/') || files.all[i].name[0] == '.')
                abort();
    return 0;
}
