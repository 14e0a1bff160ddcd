/* proc/libc/aborts.c - replaces the functions by which code gives up, so that they end only their process. */
#include "proc/libc/aborts.h"

#include "base/abort.h"
#include "proc/fault/facts.h"
#include "proc/fault/fault.h"
#include "proc/fault/panic.h"

static esi_function *original_stack_chk_fail;

/* The guard above the stack has kept the damage within it. Only the branches of es_par have data there.
 * The prefix of the name keeps the function out of reports. */
static __attribute__((noinline)) void esi_stack_smashed(void)
{
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    const struct esi_process *self = esi_fault_process_of(esi_worker_self());
    const bool is_on_own_stack = self && self->fiber.stack && esi_stack_holds(self->fiber.stack, at.sp);
    if (is_on_own_stack && self->frame_refs) {
        const struct esi_dump_cause cause = {
            .text = "stack smashing", .rule = ESI_RULE_OVERRUN, .signo = SIGABRT, .at = at};
        esi_panic_write(&cause);
        esi_abort_node();
    }
    if (is_on_own_stack)
        esi_fault_raise(&at, ESI_FAULT_PROTECTOR);
    original_stack_chk_fail();
}

/* Another library comes here by a pointer, or by the stub of an executable that is not position-independent. It
 * may hold a lock. */
static __attribute__((noinline)) void esi_abort_called(void)
{
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    const enum esi_module_kind caller = esi_module_kind_of(at.pc - 1);
    if (caller == ESI_MODULE_MARKED || caller == ESI_MODULE_CONTAINED)
        esi_fault_raise(&at, ESI_FAULT_ABORT);
    esi_abort_node();
}

static const struct esi_import assert_rows[] = {
    {.name = "__assert_fail", .replacement = (esi_function *)esi_assert_failed},
    {.name = "__stack_chk_fail", .replacement = esi_stack_smashed, .original = &original_stack_chk_fail},
    {.name = NULL},
};

static const struct esi_import abort_rows[] = {
    {.name = "abort", .replacement = esi_abort_called, .original = &esi_abort_original},
    {.name = NULL},
};

const struct esi_layer esi_assert_layer = {
    .purpose = "terminates only the process",
    .scope = ESI_SCOPE_MARKED,
    .rows = assert_rows,
};

const struct esi_layer esi_abort_layer = {
    .purpose = "terminates only the process",
    .scope = ESI_SCOPE_CONTAINED,
    .rows = abort_rows,
};
