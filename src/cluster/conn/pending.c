/* pending.c - tracks the incoming connections whose handshake is in progress. One lock guards both lists. */
#include "cluster/conn/pending.h"

#include <engset/process.h>
#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/fnv.h"
#include "base/uninterrupted.h"
#include "proc/process/process.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct peer {
    uint64_t name; /* a hash: the name becomes an atom only after the peer has proved the cookie */
    es_pid process;
} * peers;
static size_t count, capacity;
static es_pid pending[ESI_PENDING_MAX]; /* the oldest first */
static size_t pending_count;

static uint64_t digest_of(const char *name)
{
    return esi_fnv(name, strlen(name));
}

/* Under the lock. Removes those whose process has ended. */
static struct peer *peer_of(uint64_t name)
{
    struct peer *found = NULL;
    for (size_t i = count; i-- > 0;)
        if (esi_process_has_ended(peers[i].process.id))
            peers[i] = peers[--count];
    for (size_t i = 0; i < count && !found; i++)
        if (peers[i].name == name)
            found = &peers[i];
    return found;
}

void esi_pending_name_add(const char *name)
{
    const struct peer new = {digest_of(name), es_self()};
    uint32_t before = esi_uninterrupted_lock(&lock);
    (void)peer_of(new.name);
    if (count == capacity) {
        struct peer *larger = esi_realloc(peers, (capacity + 16) * sizeof *larger);
        if (larger) {
            peers = larger;
            capacity += 16;
        }
    }
    if (count < capacity)
        peers[count++] = new;
    esi_uninterrupted_unlock(&lock, before);
}

void esi_pending_name_remove(void)
{
    const es_pid self = es_self();
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = count; i-- > 0;)
        if (es_pid_equal(peers[i].process, self))
            peers[i] = peers[--count];
    esi_uninterrupted_unlock(&lock, before);
}

es_pid esi_pending_name_find(const char *name)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct peer *peer = peer_of(digest_of(name));
    es_pid process = peer ? peer->process : ES_NO_PID;
    esi_uninterrupted_unlock(&lock, before);
    return process;
}

/* Under the lock. */
static void pending_remove_at(size_t index)
{
    esi_assert(index < pending_count);
    memmove(&pending[index], &pending[index + 1], (--pending_count - index) * sizeof *pending);
}

es_pid esi_pending_add(es_pid process)
{
    es_pid oldest = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (size_t i = pending_count; i-- > 0;)
        if (esi_process_has_ended(pending[i].id))
            pending_remove_at(i);
    if (pending_count == ESI_PENDING_MAX) {
        oldest = pending[0];
        pending_remove_at(0);
    }
    esi_assert(pending_count < ESI_PENDING_MAX);
    pending[pending_count++] = process;
    esi_uninterrupted_unlock(&lock, before);
    return oldest;
}

bool esi_pending_remove(void)
{
    const es_pid self = es_self();
    size_t index = 0;
    uint32_t before = esi_uninterrupted_lock(&lock);
    while (index < pending_count && pending[index].id != self.id)
        index++;
    const bool is_found = index < pending_count;
    if (is_found)
        pending_remove_at(index);
    esi_uninterrupted_unlock(&lock, before);
    return is_found;
}

void esi_pending_clear(void)
{
    esi_free(peers);
    peers = NULL;
    count = capacity = pending_count = 0;
}
