/* closed.c - remembers the addresses of the modules that dlclose() has unmapped.
 *
 * There is one entry for each address range that a closed module had. A module that is loaded again mostly
 * gets the same range. */
#include "behaviour/closed.h"

#include <engset/behaviour.h>
#include <engset/link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include "base/alloc.h"
#include "base/log.h"
#include "base/uninterrupted.h"
#include "platform/dso.h"
#include "proc/node/hooks.h"

static struct esi_closed_list *lists; /* complete before main() */

void esi_closed_keep_clean(struct esi_closed_list *list)
{
    list->next = lists;
    lists = list;
}

/* The links have the type of their entries, so they are read and written as bytes. */
static void list_forget(const struct esi_closed_list *list, uintptr_t start, uintptr_t end)
{
    uint32_t before = esi_uninterrupted_lock(list->lock);
    char *link = list->first, *entry;
    while (memcpy((void *)&entry, link, sizeof entry), entry) {
        if ((uintptr_t)entry >= start && (uintptr_t)entry < end)
            memcpy(link, entry + list->link_offset, sizeof(void *));
        else
            link = entry + list->link_offset;
    }
    esi_uninterrupted_unlock(list->lock, before);
}

void esi_closed_lists_forget(uintptr_t start, uintptr_t end)
{
    for (const struct esi_closed_list *list = lists; list; list = list->next)
        list_forget(list, start, end);
}

/* A module that is being closed. */
struct module {
    uintptr_t address; /* an address inside it */
    uintptr_t start, end;
    /* How many modules were unloaded before. The number does not change while one module is closed. */
    unsigned long long unloads;
    char name[64];
};

struct piece {
    uintptr_t start, end;
    uint64_t stamp; /* when it was last closed */
};

/* The lock guards all of these except the last two. The loader's lock is held while destructors run. So no
 * code takes the loader's lock while it holds this one. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct piece *pieces;
static int piece_count, piece_room;
static struct module last; /* the module that was closed last */
static _Atomic(uint64_t) stamp_now;
static _Atomic(bool) is_exiting;

uint64_t esi_closed_stamp(void)
{
    /* relaxed: a thread that closes a module has finished with it, and has told the other users. */
    return atomic_load_explicit(&stamp_now, memory_order_relaxed);
}

bool esi_closed_since(const void *data, uint64_t stamp)
{
    uintptr_t address = (uintptr_t)data;
    bool is_closed = false;
    if (stamp == esi_closed_stamp())
        return false;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (int i = 0; i < piece_count && !is_closed; i++)
        is_closed = address >= pieces[i].start && address < pieces[i].end && pieces[i].stamp > stamp;
    esi_uninterrupted_unlock(&lock, before);
    return is_closed;
}

/* ------------------------------------------------------------ a module is closed */

static bool find_module(struct module *module)
{
    struct esi_dso dso;
    if (!esi_dso_at((const void *)module->address, &dso))
        return false;
    module->start = dso.start;
    module->end = dso.end;
    module->unloads = dso.unload_count;
    strncpy(module->name, dso.name, sizeof module->name - 1);
    return true;
}

/* Returns the entry for `module`. NULL: no memory. Call with the lock held. */
static struct piece *piece_for(const struct module *module)
{
    for (int i = 0; i < piece_count; i++)
        if (module->start <= pieces[i].start && pieces[i].end <= module->end)
            return &pieces[i];
    if (piece_count == piece_room) {
        int room = piece_room ? 2 * piece_room : 8;
        struct piece *more = esi_realloc(pieces, (size_t)room * sizeof *more);
        if (!more)
            return NULL;
        pieces = more;
        piece_room = room;
    }
    return &pieces[piece_count++];
}

/* True: this is the first call for this closing. */
static bool closed_note(const struct module *module)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    bool is_first = last.start != module->start || last.unloads != module->unloads;
    last = *module;
    uint64_t stamp = esi_closed_stamp() + 1;
    struct piece *piece = piece_for(module);
    if (piece)
        *piece = (struct piece){module->start, module->end, stamp};
    atomic_store_explicit(&stamp_now, stamp, memory_order_relaxed);
    esi_uninterrupted_unlock(&lock, before);
    return is_first;
}

/* Processes whose main function lies in the module. They would return to unmapped code, which ends the
 * node. */
struct users {
    int64_t count;
    es_pid pids[];
};

/* NULL: there are none, or no memory to count them. The caller frees the result with esi_free(). */
static struct users *users_of(const struct module *module)
{
    int64_t most = es_processes(NULL, 0);
    struct users *users = esi_alloc(sizeof *users + (size_t)most * sizeof *users->pids);
    int64_t all = users ? es_processes(users->pids, most) : 0;
    es_info info;
    if (users)
        users->count = 0;
    for (int64_t i = 0; i < all && i < most; i++)
        if (es_process_info(users->pids[i], &info) && (uintptr_t)info.function >= module->start &&
            (uintptr_t)info.function < module->end)
            users->pids[users->count++] = users->pids[i];
    if (users && users->count)
        return users;
    esi_free(users);
    return NULL;
}

/* Ends these processes, except the one that closes the module: it holds the loader's lock. */
static void end_users(struct users *users)
{
    for (int64_t i = 0; i < users->count; i++)
        if (!es_pid_equal(users->pids[i], es_self()))
            es_send_exit(users->pids[i], es_am_kill);
    esi_free(users);
}

static void say_used(const struct module *module, const struct users *users)
{
    char first[48];
    es_print(first, sizeof first, es_lend(users->pids[0]));
    esi_log(ESI_LOG_ERROR,
            "%s is closed while processes run its code (%lld, %s first): they are killed; stop them before "
            "dlclose()",
            module->name, (long long)users->count, first);
}

void esi_closes(const void *place)
{
    struct module module = {.address = (uintptr_t)place};
    struct users *users = NULL;
    /* relaxed: the functions that exit() calls run in one thread. */
    if (atomic_load_explicit(&is_exiting, memory_order_relaxed))
        return;
    /* The process stays on its thread, which holds the loader's lock. */
    uint32_t before = esi_uninterrupted_begin();
    if (find_module(&module) && closed_note(&module)) {
        esi_closed_lists_forget(module.start, module.end);
        users = users_of(&module);
        if (users)
            say_used(&module, users);
    }
    esi_uninterrupted_end(before);
    if (users)
        end_users(users);
}

static void exits(void)
{
    atomic_store_explicit(&is_exiting, true, memory_order_relaxed);
}

static void closed_register_exit(void)
{
    (void)!atexit(exits); /* a program that starts has memory for it */
}

static void closed_node_started(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, closed_register_exit);
}

/* When the program ends, a destructor does not mean that a module is closed. exit() runs an atexit() function
 * before the destructors only if it was registered after the shared libraries were initialised. */
__attribute__((constructor(150))) static void closed_register(void)
{
    static struct esi_node_hooks hooks = {.started = closed_node_started};
    closed_register_exit();
    esi_node_hooks_add(&hooks);
}
