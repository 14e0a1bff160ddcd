/* proc/fault/cxx_call.c - unwinds the frames of the shared libstdc++. */
#include "proc/fault/cxx_call.h"

#include "backtrace/module.h"
#include "proc/fault/cxx_runtime.h"
#include "proc/fault/module_kind.h"

enum { FRAMES_MAX = 64 }; /* damaged frames may form a cycle */

static bool frame_is_of_libstdcxx(const struct esi_frame *frame)
{
    const struct esi_module *module = esi_module_of(frame->pc - frame->is_call);
    return module && esi_library_has_name(module->name, "libstdc++");
}

/* The terminate handler lies between two frames of the library, and says nothing about their caller. */
static bool frame_is_of_handler(const struct esi_frame *frame)
{
    uintptr_t start, end;
    return esi_function_bounds(frame->pc - frame->is_call, &start, &end) &&
           start == (uintptr_t)esi_cxx_on_terminate;
}

bool esi_cxx_caller_find(struct esi_frame at, struct esi_stack_span stack, struct esi_frame *caller)
{
    if (!frame_is_of_libstdcxx(&at))
        return false;
    for (int i = 0; i < FRAMES_MAX; i++) {
        if (!esi_unwind_step(&at, stack))
            return false;
        if (!frame_is_of_libstdcxx(&at) && !frame_is_of_handler(&at)) {
            *caller = at;
            return true;
        }
    }
    return false;
}
