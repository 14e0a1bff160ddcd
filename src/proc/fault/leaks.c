/* proc/fault/leaks.c - keeps the sums of leaks.h in a fixed table, for the life of the OS process. */
#include "proc/fault/leaks.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include "backtrace/symbol.h"
#include "base/shadow.h"
#include "proc/fault/leaked_bytes.h"
#include "proc/process/charge.h"
#include "proc/process/fd_claim.h"
#include "proc/process/label.h"
#include "proc/schedule/worker.h"

static struct {
    pthread_mutex_t lock; /* guards the rest. No other lock is taken under it */
    int count;            /* of the entries after the first */
    struct leak_entry {
        struct esi_leak_source source;
        uintptr_t function; /* the last one that had this name, which saves a search for its symbol; or 0 */
    } entries[ESI_LEAK_SOURCES];
} leaks = {.lock = PTHREAD_MUTEX_INITIALIZER};

int64_t esi_leaks_pending_bytes(const struct esi_process *p)
{
    if (!esi_shadow_is_on())
        return 0;
    return esi_charged_bytes(p->id, ESI_CHARGE_UNOWNED) + esi_leaked_bytes_of(p->id);
}

/* An exit closes a descriptor that has a claim. Those of a simulated world are not the kernel's. */
int64_t esi_leaks_pending_descriptors(const struct esi_process *p)
{
    if (!esi_shadow_is_on() || esi_node.is_sim)
        return 0;
    int64_t count = 0;
    for (int fd = esi_shadow.next_opened(p->id, 0); fd >= 0; fd = esi_shadow.next_opened(p->id, fd + 1)) {
        if (!esi_fd_is_claimed(fd) && fcntl(fd, F_GETFD) >= 0)
            count++;
    }
    return count;
}

/* Writes the name of a function's symbol. */
static void leaks_name_function(uintptr_t function, char out[ESI_LEAK_NAME_BYTES])
{
    out[0] = '\0';
    pthread_mutex_lock(&leaks.lock);
    for (int i = 1; i <= leaks.count; i++)
        if (leaks.entries[i].function == function)
            memcpy(out, leaks.entries[i].source.name, ESI_LEAK_NAME_BYTES);
    pthread_mutex_unlock(&leaks.lock);
    if (out[0])
        return;
    struct esi_symbol symbol;
    esi_symbol_find(function, false, &symbol);
    const char *name = symbol.function[0] ? symbol.function : "(unknown)";
    (void)snprintf(out, ESI_LEAK_NAME_BYTES, "%.*s", ESI_LEAK_NAME_BYTES - 1, name); /* it may be truncated */
}

/* The lock is held. */
static struct leak_entry *leaks_find_or_add(const char name[ESI_LEAK_NAME_BYTES])
{
    for (int i = 1; i <= leaks.count; i++)
        if (strcmp(leaks.entries[i].source.name, name) == 0)
            return &leaks.entries[i];
    if (leaks.count == ESI_LEAK_SOURCES - 1)
        return &leaks.entries[0];
    struct leak_entry *entry = &leaks.entries[++leaks.count];
    memcpy(entry->source.name, name, ESI_LEAK_NAME_BYTES);
    return entry;
}

void esi_leaks_add(const struct esi_process *p, int64_t bytes)
{
    esi_assert(bytes > 0);
    esi_leaked_bytes_adopt(p->id);
    char name[ESI_LEAK_NAME_BYTES] = "";
    const bool is_route = p->extra && p->extra->has_route_label;
    if (is_route)
        esi_label_get(p->id, name);
    else
        leaks_name_function((uintptr_t)p->function, name);
    pthread_mutex_lock(&leaks.lock);
    struct leak_entry *entry = leaks_find_or_add(name);
    entry->function = is_route ? 0 : (uintptr_t)p->function;
    entry->source.bytes += bytes;
    entry->source.exit_count++;
    pthread_mutex_unlock(&leaks.lock);
}

bool esi_leaks_get(int index, struct esi_leak_source *out)
{
    pthread_mutex_lock(&leaks.lock);
    const bool exists = index <= leaks.count;
    if (exists)
        *out = leaks.entries[index].source;
    pthread_mutex_unlock(&leaks.lock);
    if (index == 0)
        memcpy(out->name, "(other)", sizeof "(other)");
    return exists;
}
