/* proc/fault/cxx_runtime.c - finds the C++ runtimes of the program, and moves their state out of a thread.
 *
 * The runtime that the program was linked with is found by weak references. They also work in a static link,
 * and they make the linker export these symbols from an executable that has libstdc++ in it. The runtime of a
 * module that is loaded later is found by dlsym(). */
#include "proc/fault/cxx_runtime.h"

#include <dlfcn.h>
#include <gnu/lib-names.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include "backtrace/demangle.h"
#include "base/abort.h"
#include "base/assert.h"
#include "base/log.h"
#include "base/uninterrupted.h"
#include "platform/dso.h"
#include "platform/fiber.h"
#include "platform/imports.h"

typedef void cxx_handler(void);

/* All but `globals` may be NULL: a static link has only what the program uses. */
struct runtime {
    struct esi_cxx_words *(*globals)(void);
    void *(*begin_catch)(void *exception);
    void (*end_catch)(void);
    cxx_handler *terminate;
    esi_demangler *demangle;
    cxx_handler *(*get_terminate)(void);
    cxx_handler *(*set_terminate)(cxx_handler *);
    cxx_handler *default_terminate;
    const void *std_exception;
};

#define GLOBALS           "__cxa_get_globals"
#define BEGIN_CATCH       "__cxa_begin_catch"
#define END_CATCH         "__cxa_end_catch"
#define TERMINATE         "_ZSt9terminatev"
#define DEMANGLE          "__cxa_demangle"
#define GET_TERMINATE     "_ZSt13get_terminatev"
#define SET_TERMINATE     "_ZSt13set_terminatePFvvE"
#define DEFAULT_TERMINATE "_ZN9__gnu_cxx27__verbose_terminate_handlerEv"
#define STD_EXCEPTION     "_ZTISt9exception"

#define WEAK(symbol) __asm__(symbol) __attribute__((weak, visibility("default")))
extern struct esi_cxx_words *linked_globals(void) WEAK(GLOBALS);
extern void *linked_begin_catch(void *) WEAK(BEGIN_CATCH);
extern void linked_end_catch(void) WEAK(END_CATCH);
extern cxx_handler linked_terminate WEAK(TERMINATE);
extern esi_demangler linked_demangle WEAK(DEMANGLE);
extern cxx_handler *linked_get_terminate(void) WEAK(GET_TERMINATE);
extern cxx_handler *linked_set_terminate(cxx_handler *) WEAK(SET_TERMINATE);
extern cxx_handler linked_default_terminate WEAK(DEFAULT_TERMINATE);
extern const char linked_std_exception[] WEAK(STD_EXCEPTION);

/* The lock is for writers; the loader's lock may be held when it is taken. An entry never changes after it is
 * counted. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct runtime runtimes[ESI_CXX_RUNTIMES_MAX];
_Atomic(int) esi_cxx_runtime_count;

static _Atomic(esi_cxx_terminate_hook *) terminate_hook; /* relaxed: it points to code */

static int cxx_count(void)
{
    /* acquire: pairs with the release in cxx_add(). */
    return atomic_load_explicit(&esi_cxx_runtime_count, memory_order_acquire);
}

/* ---- the words ---- */

bool esi_cxx_has_exceptions(void)
{
    for (int i = 0, count = cxx_count(); i < count; i++) {
        const struct esi_cxx_words *words = runtimes[i].globals();
        if (words->caught || words->uncaught_count)
            return true;
    }
    return false;
}

void esi_cxx_take(struct esi_cxx_state *out)
{
    out->count = cxx_count();
    for (int i = 0; i < out->count; i++) {
        struct esi_cxx_words *words = runtimes[i].globals();
        out->of[i] = *words;
        *words = (struct esi_cxx_words){0};
    }
}

void esi_cxx_put(const struct esi_cxx_state *state)
{
    for (int i = 0; i < state->count; i++)
        *runtimes[i].globals() = state->of[i];
}

void esi_cxx_discard_now(void)
{
    for (int i = 0, count = cxx_count(); i < count; i++)
        *runtimes[i].globals() = (struct esi_cxx_words){0};
}

/* ---- an exception that is thrown ---- */

/* Returns a libstdc++ for which the calling thread unwinds its stack, or NULL. */
static const struct runtime *cxx_find_thrower(void)
{
    for (int i = cxx_count() - 1; i >= 0; i--) {
        const struct runtime *r = &runtimes[i];
        if (r->default_terminate && r->begin_catch && r->terminate && r->globals()->uncaught_count)
            return r;
    }
    return NULL;
}

bool esi_cxx_is_throwing(const void **std_exception)
{
    const struct runtime *r = cxx_find_thrower();
    *std_exception = r ? r->std_exception : NULL;
    return r != NULL;
}

void esi_cxx_terminate(void *exception)
{
    const struct runtime *r = cxx_find_thrower();
    esi_assert(r);
    r->begin_catch(exception);
    r->terminate();
}

/* ---- std::terminate() ---- */

void esi_cxx_set_terminate_hook(esi_cxx_terminate_hook *hook)
{
    atomic_store_explicit(&terminate_hook, hook, memory_order_relaxed);
}

/* libstdc++ catches an exception before it calls the handler for it. The prefix keeps this out of reports. */
void esi_cxx_on_terminate(void)
{
    esi_cxx_terminate_hook *hook = atomic_load_explicit(&terminate_hook, memory_order_relaxed);
    cxx_handler *otherwise = esi_abort_node;
    for (int i = cxx_count() - 1; i >= 0; i--) {
        const struct runtime *r = &runtimes[i];
        void *header = r->globals()->caught;
        if (!r->default_terminate)
            continue;
        otherwise = r->default_terminate;
        if (header && hook)
            hook(&(struct esi_cxx_uncaught){header, r->std_exception, r->end_catch});
        if (header)
            break;
    }
    otherwise();
}

/* The loader may bind the default of one runtime to the function of another. */
static bool cxx_is_default(cxx_handler *handler)
{
    for (int i = 0, count = cxx_count(); i < count; i++) {
        if (handler == runtimes[i].default_terminate)
            return true;
    }
    return false;
}

static bool cxx_can_set_terminate(const struct runtime *r)
{
    return r->get_terminate && r->set_terminate && r->default_terminate;
}

/* This library may be unloaded before the runtimes. */
static void __attribute__((destructor)) cxx_restore_terminate(void)
{
    for (int i = 0, count = cxx_count(); i < count; i++) {
        const struct runtime *r = &runtimes[i];
        if (cxx_can_set_terminate(r) && r->get_terminate() == esi_cxx_on_terminate)
            r->set_terminate(r->default_terminate);
    }
}

/* ---- finding runtimes ---- */

static bool cxx_is_known(const struct runtime *r)
{
    for (int i = 0, count = cxx_count(); i < count; i++) {
        if (runtimes[i].globals == r->globals)
            return true;
    }
    return false;
}

/* False: the table is full. */
static bool cxx_add(const struct runtime *r)
{
    /* The first use of a module's thread-locals takes a lock of the loader, which a switch must not need. */
    r->globals();
    uint32_t before = esi_uninterrupted_lock(&lock);
    int count = cxx_count();
    bool is_known = cxx_is_known(r), is_added = !is_known && count < ESI_CXX_RUNTIMES_MAX;
    if (is_added) {
        runtimes[count] = *r;
        atomic_store_explicit(&esi_cxx_runtime_count, count + 1, memory_order_release);
        esi_fiber_require_care();
        if (r->demangle)
            esi_demangler_set(r->demangle);
        if (cxx_can_set_terminate(r) && cxx_is_default(r->get_terminate()))
            r->set_terminate(esi_cxx_on_terminate);
    }
    esi_uninterrupted_unlock(&lock, before);
    return is_known || is_added;
}

/* Any thread may call the runtime at any time from now on. */
static void cxx_keep_loaded(const struct runtime *r)
{
    Dl_info info;
    void *module = dladdr((void *)r->globals, &info)
                       ? dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE)
                       : NULL;
    if (module)
        dlclose(module);
}

static void cxx_find_in(void *module, const char *path)
{
    struct runtime r = {.globals = dlsym(module, GLOBALS)};
    if (!r.globals || cxx_is_known(&r))
        return;
    r.begin_catch = dlsym(module, BEGIN_CATCH);
    r.end_catch = dlsym(module, END_CATCH);
    r.terminate = dlsym(module, TERMINATE);
    r.demangle = dlsym(module, DEMANGLE);
    r.get_terminate = dlsym(module, GET_TERMINATE);
    r.set_terminate = dlsym(module, SET_TERMINATE);
    r.default_terminate = dlsym(module, DEFAULT_TERMINATE);
    r.std_exception = dlsym(module, STD_EXCEPTION);
    if (cxx_add(&r))
        cxx_keep_loaded(&r);
    else
        esi_log(ESI_LOG_WARNING,
                "%s loads another C++ runtime, and the limit is %d: its code must not wait while it handles "
                "an exception. Link it without -static-libstdc++.",
                path, ESI_CXX_RUNTIMES_MAX);
}

static bool cxx_is_libgcc(const struct esi_dso *dso, void *unused)
{
    (void)unused;
    return strcmp(dso->name, LIBGCC_S_SO) == 0;
}

static int cxx_stop_backtrace(void *context, void *unused)
{
    (void)context, (void)unused;
    return 1;
}

/* libgcc_s runs the cleanups of C code, and fills a table at its first unwinding. Before that it aborts at an
 * exception from a module that has its own unwinder (-static-libgcc). */
static void cxx_prepare_unwinder(void)
{
    if (!esi_dso_find(cxx_is_libgcc, NULL, NULL))
        return;
    int (*backtrace)(int (*visit)(void *, void *), void *) =
        (__typeof__(backtrace))esi_import_definition_below(LIBGCC_S_SO, "_Unwind_Backtrace");
    if (backtrace)
        backtrace(cxx_stop_backtrace, NULL);
}

void esi_cxx_find(const char *path)
{
    const struct runtime linked = {
        .globals = linked_globals,
        .begin_catch = linked_begin_catch,
        .end_catch = linked_end_catch,
        .terminate = linked_terminate,
        .demangle = linked_demangle,
        .get_terminate = linked_get_terminate,
        .set_terminate = linked_set_terminate,
        .default_terminate = linked_default_terminate,
        .std_exception = linked_std_exception,
    };
    uint32_t before = esi_uninterrupted_begin();
    if (linked.globals && !cxx_is_known(&linked))
        cxx_add(&linked); /* the first: the table has space */
    if (path)
        cxx_prepare_unwinder();
    void *module = path && path[0] ? dlopen(path, RTLD_LAZY | RTLD_NOLOAD) : NULL;
    if (module) {
        cxx_find_in(module, path);
        dlclose(module);
    }
    esi_uninterrupted_end(before);
}
