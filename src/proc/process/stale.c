/* stale.c - ends a process that uses a term whose memory is freed, or an invalid ES_BINARY(). The exit
 * reason says what to do instead. */
#include "proc/process/stale.h"

#include <pthread.h>
#include <stdlib.h>
#include "base/abort.h"
#include "base/last_message.h"
#include "proc/fault/error_trace.h"
#include "proc/process/end_change.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "term/binary.h"
#include "term/stale.h"

static ES_NORETURN void end_user(es_atom what, const char *why)
{
    struct esi_process *self = esi_enter();
    if (!self) {
        esi_last_printf("engset: %s in a thread outside the runtime: %s\n", es_atom_text(what), why);
        esi_abort_node();
    }
    esi_end_mark_error(self);
    esi_error_trace_note(self);
    esi_end_with(self, es_lend(ES_TUPLE(what, why)));
}

/* Returns the calling process, which may be outside the runtime; NULL in a thread that is not a process. */
static struct esi_process *who_runs(void)
{
    struct esi_worker *worker = esi_worker_self();
    /* relaxed: this thread's own. */
    return worker ? atomic_load_explicit(&worker->current, memory_order_relaxed) : NULL;
}

/* Is `address` on the calling thread's original stack? */
static bool is_on_stack_of_thread(uintptr_t address)
{
    pthread_attr_t attributes;
    void *low;
    size_t size;
    if (pthread_getattr_np(pthread_self(), &attributes) != 0)
        return false;
    bool is_known = pthread_attr_getstack(&attributes, &low, &size) == 0;
    pthread_attr_destroy(&attributes);
    return is_known && address - (uintptr_t)low < size;
}

static bool is_on_own_stack(uintptr_t address)
{
    const struct esi_process *self = who_runs();
    if (!self)
        return is_on_stack_of_thread(address);
    return self->fiber.stack && esi_stack_holds(self->fiber.stack, address);
}

static ES_NORETURN void end_user_of_literal(void)
{
    end_user(es_am_use_after_return,
             "the literal's function has returned: it must return es_keep(...), which makes a copy");
}

/* Ends the caller if `word` points below the caller's frame on the stack that the caller runs on: only
 * functions that have returned had memory there. */
static void check_literal(uint64_t word, uintptr_t frame)
{
    bool is_pointer = esi_tag(word) == ESI_TAG_BOX || esi_tag(word) == ESI_TAG_CONS;
    if (is_pointer && word < frame && is_on_own_stack((uintptr_t)word) && is_on_own_stack(frame - 1))
        end_user_of_literal();
}

/* A freed term on a stack belongs to a literal (esi_written() in engset/match.h), elsewhere to a message. */
static void freed(uint64_t word)
{
    if (is_on_own_stack((uintptr_t)word))
        end_user_of_literal();
    end_user(es_am_use_after_free, "the term was freed with its message at the end of the receive block: "
                                   "es_keep() makes a lasting copy");
}

static void binary_misused(const char *reason)
{
    end_user(es_am_badarg, reason);
}

void esi_stale_register(void)
{
    esi_stale_literal = check_literal;
    esi_stale_freed = freed;
    esi_binary_misused = binary_misused;
}
