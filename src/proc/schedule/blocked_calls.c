/* proc/schedule/blocked_calls.c - counts the calls in which blocked threads lose their schedulers. */
#include "proc/schedule/blocked_calls.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include "backtrace/module.h"
#include "backtrace/search.h"
#include "proc/affinity/affinity.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/place.h"
#include "proc/node/node.h"

/* A wrapper of a system call takes up to four frames of libc, and a sanitizer adds one. With more, libc waits for
 * its own socket, as in getaddrinfo(). */
enum { WRAPPER_FRAMES_MAX = 5 };

/* Guards the list and its tallies. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list open_tallies = {&open_tallies, &open_tallies};
static _Atomic(int) open_count; /* relaxed: a hint */

/* ---- a call ---- */

static bool name_is_among(const char *name, const char *const *prefixes)
{
    for (; *prefixes; prefixes++)
        if (strncmp(name, *prefixes, strlen(*prefixes)) == 0)
            return true;
    return false;
}

static bool call_waits_for_socket(long number, int fd)
{
    static const char *const on_sockets[] = {"poll", "select", "connect", "recv", "send", NULL};
    static const char *const on_any_descriptor[] = {"read", "write", NULL};
    const char *name = esi_system_call_name(number);
    struct stat status;
    if (name && name_is_among(name, on_any_descriptor))
        return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
    return name && name_is_among(name, on_sockets);
}

static bool frame_find_caller(struct esi_frame *frame, struct esi_stack_span stack)
{
    return esi_unwind_step(frame, stack) || esi_frame_search_caller(frame, stack);
}

/* Returns the shared library that has called libc at `frame`, unless it cooperates; or "". */
static const char *call_find_library(struct esi_frame frame, struct esi_stack_span stack)
{
    for (int i = 0; i < WRAPPER_FRAMES_MAX && esi_module_kind_of(frame.pc - 1) == ESI_MODULE_LIBC; i++)
        if (!frame_find_caller(&frame, stack))
            return "";
    const struct esi_module *module = esi_module_of(frame.pc - 1);
    const enum esi_module_kind kind = esi_module_kind_of(frame.pc - 1);
    if (!module || module->cooperates || (kind != ESI_MODULE_FOREIGN && kind != ESI_MODULE_CONTAINED))
        return "";
    return strcmp(module->path, ESI_MODULE_EXECUTABLE) == 0 ? "" : module->name;
}

static const char *call_find_named_library(struct esi_frame frame, struct esi_stack_span stack)
{
    enum { FRAMES_MAX = 64 };
    for (int i = 0; i < FRAMES_MAX && frame_find_caller(&frame, stack); i++) {
        const struct esi_module *module = esi_module_of(frame.pc - 1);
        if (module && module->cooperates)
            return module->name;
    }
    return "";
}

/* Without ThreadSanitizer: the kernel has told that the thread is blocked. If it wakes, the hint is out of date. */
static __attribute__((noinline, no_sanitize("thread"))) enum esi_blocked_cause
call_find_cause(const struct esi_worker *w, const struct esi_blocked_call *call, bool is_in_openssl)
{
    if (call->system_call == SYS_futex)
        return ESI_BLOCKED_FOR_LOCK;
    if (w->use.lock_count)
        return ESI_BLOCKED_WITH_LOCK;
    if (w->use.is_rare_call)
        return ESI_BLOCKED_RARE;
    if (is_in_openssl)
        return ESI_BLOCKED_IN_OPENSSL;
    if (call->socket_library[0])
        return ESI_BLOCKED_IN_OTHER;
    return esi_is_in_blocking(w->current) ? ESI_BLOCKED_IN_SECTION : ESI_BLOCKED_NOT_REDIRECTED;
}

static void call_read_libraries(struct esi_blocked_call *call, const struct esi_worker *w, int fd,
                                struct esi_frame frame, struct esi_stack_span stack)
{
    static const char *const openssl[] = {"libssl.", "libcrypto.", NULL};
    const char *library = call_waits_for_socket(call->system_call, fd) ? call_find_library(frame, stack) : "";
    const bool is_in_openssl = name_is_among(library, openssl);
    if (!is_in_openssl)
        snprintf(call->socket_library, sizeof call->socket_library, "%s", library);
    snprintf(call->named_library, sizeof call->named_library, "%s", call_find_named_library(frame, stack));
    call->cause = call_find_cause(w, call, is_in_openssl);
}

/* The thread cannot enter the runtime meanwhile, so its process and its stack stay. */
static void call_read(struct esi_worker *w, void *argument)
{
    struct esi_blocked_call *call = argument;
    const struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!p || !p->fiber.stack)
        return;
    const struct esi_stack_span stack = {(uintptr_t)p->fiber.stack->low, (uintptr_t)p->fiber.stack->high};
    struct esi_frame frame;
    uintptr_t arguments[ESI_SYSTEM_CALL_ARGUMENTS];
    call->id = p->id;
    call->is_in_section = esi_is_in_blocking(p) && (esi_worker_is_dedicated(w) || !esi_spares_are_at_limit());
    call->name = atomic_load_explicit(&p->name, memory_order_relaxed);
    call->system_call = esi_system_call_read(w->tid, &frame, arguments);
    if (call->system_call == ESI_SYSTEM_CALL_HIDDEN)
        call->place = (uintptr_t)p->function;
    if (call->system_call < 0)
        return;
    call->place = esi_place_of_blocked(frame, stack, p->function);
    call_read_libraries(call, w, (int)arguments[0], frame, stack);
}

bool esi_blocked_call_read(struct esi_worker *w, struct esi_blocked_call *out)
{
    *out = (struct esi_blocked_call){0};
    if (!esi_worker_look_at(w, call_read, out) || !out->place)
        return false;
    esi_label_get(out->id, out->label);
    return true;
}

bool esi_blocked_call_find(struct esi_worker *w, struct esi_blocked_call *out)
{
    return atomic_load_explicit(&open_count, memory_order_relaxed) && esi_blocked_call_read(w, out);
}

/* ---- tallies ---- */

void esi_blocked_tally_open(struct esi_blocked_tally *tally)
{
    tally->place_count = 0;
    esi_list_init(&tally->in_open);
    pthread_mutex_lock(&lock);
    esi_list_push_back(&open_tallies, &tally->in_open);
    atomic_fetch_add_explicit(&open_count, 1, memory_order_relaxed);
    pthread_mutex_unlock(&lock);
}

void esi_blocked_tally_close(struct esi_blocked_tally *tally)
{
    pthread_mutex_lock(&lock);
    esi_list_remove(&tally->in_open);
    atomic_fetch_sub_explicit(&open_count, 1, memory_order_relaxed);
    pthread_mutex_unlock(&lock);
}

static void tally_add(struct esi_blocked_tally *tally, const struct esi_blocked_call *call)
{
    size_t i = 0;
    while (i < tally->place_count && tally->places[i].call.place != call->place)
        i++;
    if (i == ESI_BLOCKED_PLACES_MAX)
        return;
    if (i == tally->place_count)
        tally->places[tally->place_count++] = (struct esi_blocked_place){.call = *call};
    else if (call->socket_library[0] ||
             call->named_library[0]) /* an earlier thread may have woken meanwhile */
        tally->places[i].call = *call;
    tally->places[i].count++;
}

void esi_blocked_call_count(const struct esi_blocked_call *call)
{
    pthread_mutex_lock(&lock);
    ESI_LIST_EACH(it, &open_tallies)
    {
        tally_add(ESI_CONTAINER_OF(it, struct esi_blocked_tally, in_open), call);
    }
    pthread_mutex_unlock(&lock);
}
