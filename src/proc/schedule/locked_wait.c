/* proc/schedule/locked_wait.c - names the process and the line of a wait under a lock. */
#include "proc/schedule/locked_wait.h"

#include "backtrace/symbol.h"
#include "base/log.h"
#include "proc/fault/panic.h"
#include "proc/fault/place.h"
#include "proc/schedule/worker.h"
#include "term/print.h"

/* False also when so many functions are known. */
static bool locked_wait_is_first(uintptr_t function)
{
    enum { KNOWN_MAX = 16 };
    static _Atomic(uintptr_t) known[KNOWN_MAX];
    for (size_t i = 0; i < KNOWN_MAX; i++) {
        uintptr_t seen = 0;
        const bool is_stored = atomic_compare_exchange_strong(&known[i], &seen, function);
        if (is_stored || seen == function)
            return is_stored;
    }
    return false;
}

__attribute__((noinline)) void esi_locked_wait_report(const struct esi_process *self)
{
    if (!locked_wait_is_first((uintptr_t)self->function))
        return;
    const uintptr_t place = esi_place_of_running(ESI_FRAME_OF_CALLER(), esi_span_of(self), self->function);
    char bytes[256];
    struct esi_text text;
    struct esi_symbol symbol;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_print_short(&text, esi_from_local_pid(self->id));
    esi_text_str(&text, " waits at ");
    esi_symbol_find_mapped(place, &symbol);
    esi_symbol_text_and_line(&symbol, place, &text);
    esi_log(ESI_LOG_WARNING,
            "process %s while it holds a lock (pthread or stdio). That lock belongs to the thread, which now "
            "runs other processes because %s: they may acquire it too, or block forever. Unlock before the "
            "wait, or use "
            "es_mutex",
            bytes,
            esi_node_has_one_thread() ? "the node has no other"
                                      : "the limit of dedicated threads is reached");
}
