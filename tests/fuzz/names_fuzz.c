/* names_fuzz.c - any bytes of a store are no record of names, or one that a version can join for good. */
#include <engset/memory.h>
#include <stdlib.h>
#include <string.h>
#include "entity/names.h"

static const char own[] =
    "engset names 1\n+ status\n+ status.OPEN 0\n+ status.PAID 1\n+ item\n+ item.cents\n";

/* These stand for the runtime, so that the sanitizer sees each block. */
void *es_alloc(size_t size_bytes)
{
    return calloc(1, size_bytes);
}

void es_free(void *block)
{
    free(block);
}

es_err es_fail(es_err error, const char *format, ...)
{
    (void)format;
    return error;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *next = NULL, *again = NULL;
    const bool is_accepted = esi_names_check(es_bytes(data, size), own, "tip status.HELD") == ES_OK;
    if (esi_names_merge(es_bytes(data, size), own, &next) != ES_OK) {
        if (is_accepted)
            abort();
        return 0;
    }
    const es_bin record = es_bytes(next, strlen(next));
    if (esi_names_check(record, own, NULL) != ES_OK)
        abort();
    if (esi_names_merge(record, own, &again) != ES_OK || strcmp(next, again) != 0)
        abort();
    es_free(again);
    es_free(next);
    return 0;
}
