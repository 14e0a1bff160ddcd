/* listener/handler_control.c - starts, examines and kills the processes of HTTP handlers. */
#include "listener/handler_control.h"

#include <link.h>
#include "base/shadow.h"
#include "behaviour/part.h"
#include "inspect/running.h"
#include "platform/thread.h"
#include "proc/affinity/thread_gate.h"
#include "proc/process/defer.h"
#include "proc/process/end_state.h"
#include "proc/process/handler.h"
#include "proc/process/label.h"
#include "proc/process/limit_kill.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "term/copy.h"

bool esi_handlers_are_guarded(void)
{
    return esi_shadow_is_on();
}

bool esi_handlers_are_current(const void *spec)
{
    return esi_is_current(spec);
}

static int module_has_constant(struct dl_phdr_info *module, size_t size, void *address)
{
    (void)size;
    for (const ElfW(Phdr) *segment = module->dlpi_phdr; segment < module->dlpi_phdr + module->dlpi_phnum;
         segment++) {
        const uintptr_t offset = (uintptr_t)address - (module->dlpi_addr + segment->p_vaddr);
        if (segment->p_type == PT_LOAD && !(segment->p_flags & PF_W) && offset < segment->p_memsz)
            return true;
    }
    return false;
}

bool esi_is_constant(const void *address)
{
    esi_enter(); /* no kill while it has the loader's lock */
    const bool is_constant = dl_iterate_phdr(module_has_constant, (void *)(uintptr_t)address);
    esi_leave();
    return is_constant;
}

void esi_handler_kill(es_pid pid)
{
    esi_enter();
    esi_defers_cancel(pid.id);
    esi_leave();
    es_send_exit(pid, es_am_kill);
}

void esi_handler_kill_by_limit(es_pid pid)
{
    esi_enter();
    const bool is_sent = esi_limit_kill_send(pid.id);
    esi_leave();
    if (!is_sent)
        esi_handler_kill(pid);
}

bool esi_handler_start(const void *route, const char *label, struct esi_transaction_observer *observer)
{
    struct esi_process *self = esi_enter();
    esi_handler_begin(self->id, route, observer);
    if (label && self->extra)
        self->extra->has_route_label = true;
    if (label)
        esi_label_set(self->id, label);
    esi_leave();
    return !esi_thread_gate_may_be_closed();
}

bool esi_pid_has_ended(es_pid pid)
{
    return esi_process_has_ended(pid.id);
}

bool esi_handler_is_zombie(es_pid pid)
{
    struct esi_process *p = esi_process_slot(pid.id);
    return p && esi_is_zombie(p) && esi_process_is(p, pid.id);
}

enum esi_late_state esi_handler_examine(es_pid pid)
{
    es_info info;
    if (esi_handler_is_abandoned(pid.id))
        return ESI_LATE_ABANDONED;
    if (!es_process_info(pid, &info))
        return ESI_LATE_WAITS;
    if (info.state == ES_STATE_RUNNABLE)
        return ESI_LATE_COMPUTES;
    if (info.state != ES_STATE_RUNNING)
        return ESI_LATE_WAITS;
    esi_enter(); /* no kill while it has the lock of the workers */
    const pid_t tid = esi_running_thread(pid);
    esi_leave();
    if (tid == 0) /* its time slice has just ended */
        return ESI_LATE_COMPUTES;
    return esi_thread_state_of(tid) == ESI_THREAD_RUNNABLE ? ESI_LATE_COMPUTES : ESI_LATE_BLOCKS;
}

void esi_handler_raise_memory_limit(int64_t bytes)
{
    struct esi_process *self = esi_enter();
    if (self->extra && self->extra->memory_limit_bytes && self->extra->memory_limit_bytes < INT64_MAX / 2)
        self->extra->memory_limit_bytes += (size_t)bytes;
    esi_leave();
}

/* The memory follows the bytes of the binary, which stay constant, and are too many to be copied into a message. */
void *esi_handler_share(size_t size, es_term *handle)
{
    enum { HANDLE_BYTES = 2 * ESI_BIN_INLINE_MAX };
    struct esi_process *self = esi_enter();
    struct esi_shared *shared = esi_shared_new(HANDLE_BYTES + size);
    if (!shared) {
        esi_leave();
        return NULL;
    }
    uint8_t *bytes = memset(esi_shared_bytes(shared), 0, HANDLE_BYTES);
    esi_shared_cut(shared, HANDLE_BYTES);
    esi_shared_seal(shared);
    uint64_t words[ESI_SHARED_WORDS];
    struct esi_offheap *chain = NULL;
    const es_term binary = esi_shared_box(words, shared, bytes, (uint64_t)8 * HANDLE_BYTES, &chain);
    const es_err error = esi_keep_begin(self, binary, handle);
    esi_offheap_release(chain);
    if (error == ES_OK)
        esi_keep_finish(self, *handle);
    esi_leave();
    return error == ES_OK ? bytes + HANDLE_BYTES : NULL;
}
