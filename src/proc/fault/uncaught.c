/* proc/fault/uncaught.c - reads the type and the text of an exception of libstdc++, and ends the process.
 *
 * The layouts are those of the Itanium C++ ABI (2.2.1, 2.9.5) and of libstdc++.so.6. A method is a function
 * whose first argument is the object. */
#include "proc/fault/uncaught.h"

#include <string.h>
#include "backtrace/demangle.h"
#include "platform/personality.h"
#include "proc/fault/abrupt_end.h"
#include "proc/fault/cxx_runtime.h"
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
    uint64_t class; /* the _Unwind_Exception begins here */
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

static bool header_is_of_libstdcxx(const struct header *header)
{
    return header->class == CLASS_PRIMARY || header->class == CLASS_DEPENDENT;
}

struct description {
    const char *symbol; /* of the type */
    char type[TYPE_BYTES], what[WHAT_BYTES];
};

#define REASON_OF(description)                                                                \
    es_lend(ES_TUPLE(es_am_nocatch, es_bytes((description).type, strlen((description).type)), \
                     es_bytes((description).what, strlen((description).what))))

/* Fills all but `type`. what() is code of the process, so call it outside the runtime. */
static void uncaught_read(struct header *header, const struct type_info *std_exception,
                          struct description *out)
{
    void *object = header->class == CLASS_DEPENDENT ? header->object : header + 1;
    const struct type_info *type = ((struct header *)object - 1)->type;
    out->symbol = type->symbol + (type->symbol[0] == '*');
    uncaught_what(std_exception, type, object, out->what);
}

/* Fills `type`, and marks the process as failed. The report shows the first exception that comes here. */
static void uncaught_fail(struct esi_process *self, struct description *description)
{
    const char *what = description->what;
    esi_demangle_type(description->symbol, description->type, sizeof description->type);
    esi_end_mark_error(self);
    esi_fail(self, ES_EINVAL, "%s%s%s", description->type, what[0] ? ": " : "", what);
    esi_explain_end(self);
}

/* Step 1. The prefix of this name and the next keeps the functions out of reports. */
static __attribute__((noinline)) bool esi_uncaught_take(void *exception)
{
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    struct header *header = ESI_CONTAINER_OF(exception, struct header, class);
    const void *std_exception;
    if (!header_is_of_libstdcxx(header) || !esi_cxx_is_throwing(&std_exception) || !uncaught_may_end(at))
        return false;

    struct description description;
    uncaught_read(header, std_exception, &description);
    struct esi_process *self = esi_enter();
    esi_error_trace_note(self);
    uncaught_fail(self, &description);
    esi_abrupt_end_here(self, &at, REASON_OF(description));
    esi_leave();
    return true;
}

/* Step 3. */
static __attribute__((noinline)) void esi_uncaught_end(const struct esi_cxx_uncaught *exception)
{
    if (!header_is_of_libstdcxx(exception->header) || !uncaught_may_end(ESI_FRAME_OF_CALLER()))
        return;

    struct description description;
    uncaught_read(exception->header, exception->std_exception, &description);
    if (exception->end_catch) /* the destructor is code of the process */
        exception->end_catch();
    struct esi_process *self = esi_enter();
    esi_cxx_discard();
    esi_error_trace_note(self);
    uncaught_fail(self, &description);
    esi_end_with(self, REASON_OF(description));
}

void esi_uncaught_start(void)
{
    static const struct esi_personality_hooks hooks = {.takes = esi_uncaught_take,
                                                       .catches = esi_cxx_terminate};
    esi_cxx_set_terminate_hook(esi_uncaught_end);
    esi_personality_set_hooks(&hooks);
}
