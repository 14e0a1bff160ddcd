/* proc/fault/leaks.h - sums up the blocks of malloc() that processes have left allocated when they crashed or were
 * killed, for the metrics and doctor. Other code may still use such a block, so nothing is freed. Only a guarded
 * build knows them: process/malloc_use.h. */
#ifndef PROC_FAULT_LEAKS_H
#define PROC_FAULT_LEAKS_H

#include "proc/process/process.h"

enum { ESI_LEAK_SOURCES = 32, ESI_LEAK_NAME_BYTES = 128 };

#define ESI_LEAK_ADVICE "A crash frees only memory from es_alloc(), and what was passed to es_own()"

struct esi_leak_source {
    char name[ESI_LEAK_NAME_BYTES]; /* the route of a request, or the function of another process */
    int64_t bytes, exit_count;
};

/* Return the bytes and the number of descriptors that `p` would leave if it crashed now. On behalf of `p`. */
int64_t esi_leaks_pending_bytes(const struct esi_process *p);
int64_t esi_leaks_pending_descriptors(const struct esi_process *p);

/* Adds the `bytes` that the exit of `p` leaves. In the runtime, on behalf of `p`. */
void esi_leaks_add(const struct esi_process *p, int64_t bytes);

/* Copies the source with this index. The first one is "(other)", for those that find no space. False: there are
 * no more. Any thread. */
bool esi_leaks_get(int index, struct esi_leak_source *out);

#endif
