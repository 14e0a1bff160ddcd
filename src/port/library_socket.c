/* library_socket.c - waits for a socket that a library owns as edge.h does for a tracked one.
 *
 * The library may close the socket unnoticed. Until esi_unwatch_fd() the record then claims that the poller
 * has the number. So whatever finds that claim in an untracked record asks the poller (descriptor_watch()),
 * and the generation changes if the claim was wrong.
 *
 * A mark holds a struct esi_edge: the generation in its upper half. */
#include <engset/stream.h>
#include "base/uninterrupted.h"
#include "port/edge.h"
#include "proc/schedule/schedule.h"

enum { HALF_BITS = 32 };

static uint64_t mark_of(struct esi_edge edge)
{
    return (uint64_t)edge.generation << HALF_BITS | edge.seen;
}

static struct esi_edge mark_read(uint64_t mark)
{
    return (struct esi_edge){.seen = (uint32_t)mark, .generation = (uint32_t)(mark >> HALF_BITS)};
}

/* The poller reports input that has arrived before. */
static es_err socket_watch(struct esi_descriptor *d, uint64_t *mark)
{
    esi_descriptor_closing(d->fd); /* the record may be that of an earlier file */
    const struct esi_edge edge = esi_edge_look(d, ESI_IN);
    const es_err error = esi_edge_watch(d);
    *mark = error == ES_OK ? mark_of(edge) : 0;
    return error;
}

static es_err socket_wait(struct esi_process *self, int fd, uint64_t *mark, int64_t deadline_ns)
{
    struct esi_descriptor *d;
    es_err error = esi_descriptor_make(fd, &d);
    if (error != ES_OK)
        return error;
    if (!*mark || mark_read(*mark).generation != esi_edge_look(d, ESI_IN).generation)
        error = socket_watch(d, mark);
    if (error != ES_OK)
        return error;
    struct esi_edge edge = mark_read(*mark);
    /* relaxed: edge_ready() raises `edges` afterwards. */
    const bool has_event = esi_edge_look(d, ESI_IN).seen != edge.seen ||
                           atomic_load_explicit(&d->is_ended, memory_order_relaxed);
    error = has_event ? ES_OK : esi_edge_wait_untracked(self, d, edge, deadline_ns);
    if (error != ES_OK)
        return error;
    edge.seen = esi_edge_look(d, ESI_IN).seen;
    *mark = mark_of(edge);
    return ES_OK;
}

es_err esi_wait_fd_input(int fd, uint64_t *mark, int64_t deadline_ns)
{
    struct esi_process *self = esi_enter();
    const es_err error = socket_wait(self, fd, mark, deadline_ns);
    esi_leave();
    return error;
}

void esi_unwatch_fd(int fd, uint64_t mark)
{
    struct esi_descriptor *d = mark ? esi_descriptor_find(fd) : NULL;
    if (!d)
        return;
    const uint32_t before = esi_uninterrupted_begin();
    esi_descriptor_unwatch(d, mark_read(mark).generation);
    esi_uninterrupted_end(before);
}
