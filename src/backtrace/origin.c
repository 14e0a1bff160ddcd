/* backtrace/origin.c - gives a module that is loaded from a descriptor the name of its file.
 *
 * A debugger opens the names in the loader's list, also those in a core file. The path of a descriptor means
 * nothing after the descriptor is closed, so the file's path replaces it there. The loader frees that name.
 * For this reason, and since entries outlive the node, the memory comes from malloc(). */
#include "backtrace/origin.h"

#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "platform/dso.h"
#include "platform/proc_self.h"

static struct esi_origin *_Atomic origins, *_Atomic loading;

static struct esi_origin *origin_find_free(void)
{
    struct esi_origin *origin = origins;
    while (origin && origin->file)
        origin = origin->next;
    if (origin)
        return origin;
    origin = calloc(1, sizeof *origin);
    if (!origin)
        return NULL;
    origin->next = origins;
    origin->number = origin->next ? origin->next->number + 1 : 0;
    origins = origin;
    return origin;
}

/* For a path that it knows, the loader returns the earlier module, although the descriptor is another file by
 * now. So each entry spells the path in its own way: "./" and "/" are the binary digits of its number.
 * The path has no "self", which a debugger would take for itself. */
static void origin_set_load_path(struct esi_origin *origin, const char *pid, int fd)
{
    char digits[64] = "", *at = digits;
    for (int rest = origin->number; rest > 0; rest /= 2)
        at = stpcpy(at, rest % 2 ? "./" : "/");
    snprintf(origin->load_path, sizeof origin->load_path, "/proc/%s/fd/%s%d", pid, digits, fd);
}

struct esi_origin *esi_origin_new(int *fd, const char *file, const char *name, bool wants_named_copy)
{
    char pid[16] = ""; /* in a PID namespace, /proc may have another number than getpid() */
    struct esi_origin *origin = origin_find_free();
    if (!origin || readlink("/proc/self", pid, sizeof pid - 1) <= 0)
        return NULL;
    origin->file = strdup(file);
    if (!origin->file)
        return NULL;
    const int copy =
        wants_named_copy ? esi_named_copy_open(*fd, origin->number, name, origin->copy_path) : -1;
    if (copy >= 0) {
        close(*fd);
        *fd = copy;
    }
    snprintf(origin->name, sizeof origin->name, "%s", name);
    origin_set_load_path(origin, esi_proc_self_has_ended() ? "thread-self" : pid, *fd);
    origin->has_descriptor = true;
    loading = origin;
    return origin;
}

/* The old name stays allocated: a caller of dladdr() may have it. */
static void origin_rename(struct esi_origin *origin)
{
    if (!origin->loader_name)
        origin->loader_name = __atomic_exchange_n(&origin->map->l_name, origin->file, __ATOMIC_SEQ_CST);
}

void esi_origin_set_loaded(struct esi_origin *origin, struct link_map *map, uintptr_t start, uintptr_t end)
{
    origin->map = map;
    origin->base = map->l_addr;
    origin->start = start;
    origin->end = end;
    loading = NULL; /* after `end` (I3) */
    /* A debugger that has seen the first name takes a new one for another module, and loses its breakpoints. */
    if (!esi_proc_is_traced())
        origin_rename(origin);
}

/* A caller of esi_origin_find() holds the lock of the loader's list. */
static void origin_await_readers(void)
{
    esi_dso_executable();
}

void esi_origin_detach(struct esi_origin *origin)
{
    origin_rename(origin);
    origin_await_readers(); /* one may still have the old name (I3) */
    origin->has_descriptor = false;
}

void esi_origin_free(struct esi_origin *origin)
{
    loading = NULL;
    origin->end = 0;
    origin->is_retired = false;
    origin->generation++;   /* I4 */
    origin_await_readers(); /* I2 */
    if (*origin->copy_path)
        (void)unlink(origin->copy_path); /* otherwise it goes with its directory */
    free(origin->loader_name ? origin->loader_name : origin->file);
    origin->file = origin->loader_name = NULL;
    *origin->copy_path = '\0';
}

const struct esi_origin *esi_origin_find(uintptr_t base, const char *loader_name)
{
    const struct esi_origin *origin = loading;
    if (origin && strcmp(origin->load_path, loader_name) == 0)
        return origin;
    for (origin = origins; origin; origin = origin->next)
        if (origin->end && origin->base == base && (origin->has_descriptor || origin->file == loader_name))
            break;
    return origin;
}

/* Takes effect when it reads `is_retired`. */
static bool origin_is_retired_at(const struct esi_origin *origin, uintptr_t address)
{
    const unsigned generation = origin->generation;
    return origin->is_retired && address < origin->end && address >= origin->start &&
           origin->generation == generation;
}

const struct esi_origin *esi_origin_retired_at(uintptr_t address)
{
    const struct esi_origin *origin = origins;
    while (origin && !origin_is_retired_at(origin, address))
        origin = origin->next;
    return origin;
}
