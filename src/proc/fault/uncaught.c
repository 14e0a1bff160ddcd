/* proc/fault/uncaught.c - reads the type and the text of an exception of libstdc++, and ends the process.
 *
 * The layouts are those of the Itanium C++ ABI (2.2.1, 2.9.5) and of libstdc++.so.6. A method is a function
 * whose first argument is the object. */
#include "proc/fault/uncaught.h"

#include <string.h>
#include "backtrace/demangle.h"
#include "proc/fault/error_trace.h"
#include "proc/fault/loader.h"
#include "proc/fault/panic.h"
#include "proc/process/end.h"
#include "proc/process/end_change.h"
#include "proc/schedule/schedule.h"

enum { TYPE_BYTES = 200, WHAT_BYTES = 512 };

struct type_info {
    const struct {
        void *before[4];
        /* Would a handler for `self` catch `thrown`? Then `*object` becomes the address of that base. */
        bool (*catches)(const struct type_info *self, const struct type_info *thrown, void **object,
                        unsigned depth);
    } * methods;
    const char *symbol; /* begins with '*' if the type is local to its file */
};

struct std_exception {
    const struct {
        void *destructors[2];
        const char *(*what)(const struct std_exception *self);
    } * methods;
};

/* __cxa_exception. The object that was thrown lies behind it. */
struct header {
    union {
        const struct type_info *type;
        void *object; /* of a dependent exception, which std::rethrow_exception() throws */
    };
    void *of_libstdcxx[9];
    uint64_t class;
    void *of_unwinder[3];
};

/* "GNUCC++", then 0 for an exception that has an object, and 1 for a dependent one. */
#define CLASS_PRIMARY   UINT64_C(0x474e5543432b2b00)
#define CLASS_DEPENDENT (CLASS_PRIMARY + 1)

static void uncaught_what(const struct type_info *base, const struct type_info *type, void *object,
                          char what[WHAT_BYTES])
{
    const char *text = NULL;
    if (base && base->methods->catches(base, type, &object, 1)) {
        const struct std_exception *exception = object;
        text = exception->methods->what(exception);
    }
    size_t length = text ? strnlen(text, WHAT_BYTES - 1) : 0;
    memcpy(what, text ? text : "", length);
    what[length] = '\0';
}

static bool uncaught_may_end(struct esi_frame at)
{
    struct esi_worker *w = esi_worker_self();
    /* relaxed: this thread's own. */
    struct esi_process *p = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    return p && !atomic_load_explicit(&w->in_runtime, memory_order_relaxed) &&
           !esi_loader_calls(at, esi_span_of(p));
}

__attribute__((noinline)) void esi_uncaught_end(const struct esi_cxx_uncaught *exception)
{
    struct header *header = exception->header;
    if ((header->class != CLASS_PRIMARY && header->class != CLASS_DEPENDENT) ||
        !uncaught_may_end(ESI_FRAME_OF_CALLER()))
        return;
    void *object = header->class == CLASS_DEPENDENT ? header->object : header + 1;
    const struct type_info *type = ((struct header *)object - 1)->type;
    char name[TYPE_BYTES], what[WHAT_BYTES];
    /* what() and the destructor are code of the process: they run outside the runtime. */
    uncaught_what(exception->std_exception, type, object, what);
    if (exception->end_catch)
        exception->end_catch();
    struct esi_process *self = esi_enter();
    esi_cxx_discard();
    esi_demangle(type->symbol + (type->symbol[0] == '*'), name, sizeof name);
    esi_end_mark_error(self);
    esi_error_trace_note(self);
    esi_fail(self, ES_EINVAL, "%s%s%s", name, what[0] ? ": " : "", what);
    esi_explain_end(self);
    esi_end_with(
        self, es_lend(ES_TUPLE(es_am_nocatch, es_bytes(name, strlen(name)), es_bytes(what, strlen(what)))));
}
