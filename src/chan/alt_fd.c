/* alt_fd.c - watches the descriptors of an es_alt. A ready descriptor claims the process as a partner at a
 * channel does, so that exactly one guard is chosen. */
#include "chan/alt_fd.h"

#include "port/fd.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

struct esi_watch {
    struct esi_watch *next;
    struct esi_chan_waiter *waiter;
    struct esi_fd_watch *watch;
    int index;
};

/* In any worker thread, under the descriptor's lock. */
static bool descriptor_is_ready(void *tag)
{
    struct esi_watch *watch = tag;
    struct esi_chan_waiter *waiter = watch->waiter;
    if (!esi_chan_waiter_claim(waiter))
        return true;
    esi_chan_waiter_finish(waiter, watch->index, ES_OK);
    esi_wake(waiter->process);
    return true;
}

es_err esi_alt_fd_add(struct esi_chan_waiter *waiter, int fd, uint32_t wanted, int index)
{
    struct esi_watch *watch = esi_block_alloc(sizeof *watch);
    if (!watch)
        return ES_ENOMEM;
    *watch = (struct esi_watch){.next = waiter->watches, .waiter = waiter, .index = index};
    es_err error = esi_fd_watch_begin(fd, wanted, descriptor_is_ready, watch, &watch->watch);
    if (error != ES_OK) {
        esi_block_free(watch, sizeof *watch);
        return error;
    }
    waiter->watches = watch;
    return ES_OK;
}

void esi_alt_fd_end(struct esi_chan_waiter *waiter)
{
    for (struct esi_watch *watch; (watch = waiter->watches);) {
        waiter->watches = watch->next;
        esi_fd_watch_end(watch->watch);
        esi_block_free(watch, sizeof *watch);
    }
}
