/* alt_fd.c - see alt_fd.h. A descriptor that becomes ready is a partner as one at a channel is: it claims the
 * process, so that exactly one guard is chosen. */
#include "chan/alt_fd.h"

#include "port/fd.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

struct esi_watch {
    struct esi_watch *next;
    struct esi_chooser *chooser;
    struct esi_fd_watch *watch;
    int index;
};

/* In any worker thread, under the descriptor's lock. */
static bool descriptor_is_ready(void *tag)
{
    struct esi_watch *watch = tag;
    struct esi_chooser *chooser = watch->chooser;
    if (!esi_chooser_claim(chooser))
        return true;
    esi_chooser_finish(chooser, watch->index, ES_OK);
    esi_wake(chooser->process);
    return true;
}

es_err esi_ready_add(struct esi_chooser *chooser, int fd, uint32_t wanted, int index)
{
    struct esi_watch *watch = esi_block_alloc(sizeof *watch);
    if (!watch)
        return ES_ENOMEM;
    *watch = (struct esi_watch){.next = chooser->watches, .chooser = chooser, .index = index};
    es_err error = esi_fd_watch_begin(fd, wanted, descriptor_is_ready, watch, &watch->watch);
    if (error != ES_OK) {
        esi_block_free(watch, sizeof *watch);
        return error;
    }
    chooser->watches = watch;
    return ES_OK;
}

void esi_ready_end(struct esi_chooser *chooser)
{
    for (struct esi_watch *watch; (watch = chooser->watches);) {
        chooser->watches = watch->next;
        esi_fd_watch_end(watch->watch);
        esi_block_free(watch, sizeof *watch);
    }
}
