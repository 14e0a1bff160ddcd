/* proc/libc/tokens.c - replaces strtok(), so that each process has its own position.
 *
 * A process that begins a string has a position of its own from then on, and so has a thread outside the
 * runtime. libc's strtok() still cuts each token, so that libc's position follows the latest call. A caller
 * without a position continues from there, and so does a module that is not redirected. */
#include "proc/libc/tokens.h"

#include <string.h>
#include "base/uninterrupted.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/results.h"
#include "proc/schedule/worker.h"

typedef char *strtok_function(char *, const char *);

static esi_function *original;

static __thread char *thread_position __attribute__((tls_model("initial-exec")));

/* The position that libc's follows, and the one whose string another caller has continued: its owner goes on
 * from libc's position too. Both are only compared. relaxed: callers that share a string order their calls. */
static _Atomic(char **) latest, shared;

/* Returns where the call after this one goes on. Reads and writes what strtok() will, so that a bad pointer or a
 * string literal faults here. */
static char *token_end(char *text, const char *delimiters)
{
    if (!*text)
        return text;
    char *start = text + strspn(text, delimiters);
    char *end = start + strcspn(start, delimiters);
    const char delimiter = *end;
    if (!delimiter)
        return end;
    *(volatile char *)end = delimiter;
    return end + 1;
}

/* `position` is NULL if the caller cannot have one. */
static char *token_next(char *text, const char *delimiters, char **position)
{
    if (position && atomic_load_explicit(&shared, memory_order_relaxed) == position) {
        atomic_store_explicit(&shared, NULL, memory_order_relaxed);
        *position = NULL;
    }
    if (!text && position)
        text = *position;
    if (text) {
        if (position)
            *position = token_end(text, delimiters);
        atomic_store_explicit(&latest, position, memory_order_relaxed);
    } else {
        char **owner = atomic_exchange_explicit(&latest, NULL, memory_order_relaxed);
        if (owner)
            atomic_store_explicit(&shared, owner, memory_order_relaxed);
    }
    return ((strtok_function *)original)(text, delimiters);
}

static char *token_strtok(char *text, const char *delimiters)
{
    if (!esi_worker_here())
        return token_next(text, delimiters, &thread_position);
    struct esi_results *own = esi_results_get();
    char **position = own ? &own->token_position : NULL;
    const enum esi_module_kind caller = esi_module_kind_of((uintptr_t)__builtin_return_address(0));
    if (esi_module_is_ours(caller) || caller == ESI_MODULE_CONTAINED)
        return token_next(text, delimiters, position);

    /* Another library may hold a lock, so a fault on its behalf must end the node. */
    const uint32_t before = esi_uninterrupted_begin();
    char *token = token_next(text, delimiters, position);
    esi_uninterrupted_end(before);
    return token;
}

static const struct esi_import token_rows[] = {
    {.name = "strtok", .replacement = (esi_function *)token_strtok, .original = &original},
    {.name = NULL},
};

const struct esi_layer esi_token_layer = {
    .purpose = "gives each process its own position",
    .scope = ESI_SCOPE_ALL,
    .rows = token_rows,
};
