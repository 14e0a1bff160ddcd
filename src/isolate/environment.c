/* environment.c - chooses the variables of the node that a confined child gets. Any other may hold a secret.
 *
 * The list has whole names, since a prefix also matches the variables of other software: ES_PASSWORD is a
 * common name for the password of Elasticsearch. */
#include "isolate/isolate.h"

#include <string.h>
#include <unistd.h>

static const char *const names[] = {
    /* the loader */
    "GLIBC_TUNABLES", "LD_LIBRARY_PATH", "LD_PRELOAD",
    /* the locale and the time zone */
    "LANG", "LC_ALL", "LC_COLLATE", "LC_CTYPE", "LC_MESSAGES", "LC_MONETARY", "LC_NUMERIC", "LC_TIME", "TZ",
    /* the child's own node */
    "ES_BLOCKING_THREADS", "ES_CONTAIN_AUDITED", "ES_DEBUG_FILES", "ES_DEDICATED_THREADS", "ES_DUMP",
    "ES_HIBERNATE_AFTER_MS", "ES_LOG", "ES_LOG_LEVEL", "ES_POISON", "ES_POOL", "ES_PROCESS_LIMIT",
    "ES_QUARANTINE_MB", "ES_REPORTS", "ES_SCHEDULERS", "ES_SPARE_THREADS", "ES_SPREAD", "ES_STOP_MS",
    /* instrumented builds */
    "ASAN_OPTIONS", "LLVM_PROFILE_FILE", "LSAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS"};

_Static_assert(sizeof names / sizeof *names <= ESI_CONFINED_VARIABLES_MAX, "each name needs a slot");

/* Returns "NAME=value", or NULL. */
static const char *environment_find(const char *name)
{
    const size_t length = strlen(name);
    for (char **entry = environ; entry && *entry; entry++) {
        if (strncmp(*entry, name, length) == 0 && (*entry)[length] == '=')
            return *entry;
    }
    return NULL;
}

size_t esi_confined_environment(const char *out[static ESI_CONFINED_VARIABLES_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *entry = environment_find(names[i]);
        if (entry)
            out[count++] = entry;
    }
    return count;
}
