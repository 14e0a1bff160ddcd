/* jumps.c - proves that a jump closes the blocks that it leaves, and no others. */
#undef _FORTIFY_SOURCE /* it would make all jumps the same function */
#include "boundary.h"

/* What a fortified program calls. */
void checked_longjmp(sigjmp_buf buffer, int value) __asm__("__longjmp_chk");

static enum { BY_LONGJMP, BY_UNDERSCORE_LONGJMP, BY_SIGLONGJMP, BY_LONGJMP_CHK, KIND_COUNT } kind;
static sigjmp_buf *target;
static char trace[16]; /* the names of the defers that have run */
static void (*playing)(void);

static void jumps(void)
{
    if (kind == BY_LONGJMP)
        longjmp(*target, 1);
    if (kind == BY_UNDERSCORE_LONGJMP)
        _longjmp(*target, 1);
    if (kind == BY_SIGLONGJMP)
        siglongjmp(*target, 1);
    checked_longjmp(*target, 1);
}

/* As lua_pcall(). */
static void call_protected(void (*function)(void))
{
    sigjmp_buf buffer, *const outer = target;
    target = &buffer;
    if (kind == BY_SIGLONGJMP) {
        if (sigsetjmp(buffer, 1) == 0)
            function();
    } else if (setjmp(buffer) == 0) {
        function();
    }
    target = outer;
}

static void note(void *name)
{
    strncat(trace, name, sizeof trace - strlen(trace) - 1);
}

/* Calls below a frame of which it writes almost nothing. A dead frame in that range looks like a live one. */
static __attribute__((noinline)) void call_below(size_t size_bytes, void (*function)(void))
{
    char *gap = __builtin_alloca(size_bytes);
    function();
    __asm__ volatile("" ::"r"(gap) : "memory");
}

enum { GAP_BYTES = 10000 };

static void exits_now(void)
{
    es_exit(message);
}

static void plays_and_exits(void)
{
    es_defer(note, (void *)"a");
    playing();
    es_defer(note, (void *)"z");
    call_below((size_t)2 * GAP_BYTES, exits_now);
}

static void expect_trace(void (*function)(void), const char *expected)
{
    playing = function;
    for (kind = BY_LONGJMP; kind < KIND_COUNT; kind++) {
        trace[0] = '\0';
        EXPECT(ends_with(plays_and_exits, message));
        if (!EXPECT(strcmp(trace, expected) == 0))
            fprintf(stderr, "jump %d: \"%s\" in place of \"%s\"\n", kind, trace, expected);
    }
}

/* ---- es_defer ---- */

static void jumps_in_defer(void)
{
    es_defer(note, (void *)"!");
    jumps();
}

static void jumps_in_deep_defer(void)
{
    call_below(GAP_BYTES, jumps_in_defer);
}

static void leaves_defers(void)
{
    call_protected(jumps_in_defer);
    call_protected(jumps_in_deep_defer);
}

SERIAL_STORY(an_exit_runs_the_live_defers_and_none_that_a_jump_has_left)
{
    expect_trace(leaves_defers, "za");
}

static void catches_and_exits(void)
{
    es_defer(note, (void *)"b");
    call_protected(jumps_in_deep_defer);
    exits_now();
}

static void catches_and_jumps(void)
{
    es_defer(note, (void *)"!");
    call_protected(jumps_in_defer);
    jumps();
}

static void nests(void)
{
    call_protected(catches_and_jumps);
    call_protected(catches_and_exits);
}

SERIAL_STORY(a_jump_to_an_inner_target_keeps_the_defers_of_the_outer_one)
{
    expect_trace(nests, "ba");
}

/* ---- es_receive ---- */

static void jumps_in_clause(void)
{
    es_receive {
        es_case(ES_TUPLE(go, ES_ANY))
            jumps();
    }
}

static int64_t memory_bytes(void)
{
    es_info info = {0};
    es_yield();
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

static void leaves_clauses(void)
{
    enum { JUMP_COUNT = 1000, MESSAGE_MIN_BYTES = 16 };
    const int64_t before = memory_bytes();
    for (int i = 0; i < JUMP_COUNT; i++) {
        es_send(es_self(), ES_TUPLE(go, i));
        call_protected(jumps_in_clause);
    }
    EXPECT(!there_is(ES_ANY));
    EXPECT(memory_bytes() - before < (int64_t)JUMP_COUNT * MESSAGE_MIN_BYTES);
}

static void leaves_clauses_in_clause(void)
{
    es_term kept;
    es_send(es_self(), ES_TUPLE(message, ES_TUPLE(1, 2)));
    es_receive {
        es_case(ES_TUPLE(message, &kept)) {
            leaves_clauses();
            es_send(es_self(), ES_TUPLE(message, ES_TUPLE(3, 4))); /* it would get the freed memory */
            EXPECT(es_match(kept, ES_TUPLE(1, 2)));
        }
    }
}

SERIAL_STORY(a_jump_out_of_a_clause_frees_its_message_and_no_other)
{
    expect_trace(leaves_clauses_in_clause, "za");
}

/* It must not wait for the next receive, whose fast path frees only blocks of the pool. */
static void leaves_clause_of_large_message(void)
{
    enum { ITEM_COUNT = 1000 };
    es_info before = {0}, after = {0};
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    for (int i = 0; i < ITEM_COUNT; i++)
        es_build(b, i);
    es_build_end(b);
    const es_term large = es_builder_finish(b);
    EXPECT(es_process_info(es_self(), &before));
    es_send(es_self(), ES_TUPLE(go, large));
    call_protected(jumps_in_clause);
    EXPECT(es_process_info(es_self(), &after));
    EXPECT(after.memory_bytes - before.memory_bytes < ITEM_COUNT);
}

SERIAL_STORY(a_jump_out_of_the_clause_of_a_large_message_frees_it_at_once)
{
    expect_trace(leaves_clause_of_large_message, "za");
}

static void jumps_in_guard(void)
{
    es_receive {
        es_case_when(go, (jumps(), true))
            note((void *)"!");
    }
}

static void leaves_guards(void)
{
    es_send(es_self(), go);
    call_protected(jumps_in_guard);
    EXPECT(there_is(go));

    es_send(es_self(), message); /* now it is not the first one */
    es_send(es_self(), go);
    call_protected(jumps_in_guard);
    EXPECT(there_is(go));
    EXPECT(there_is(message));
}

SERIAL_STORY(a_jump_out_of_a_guard_leaves_the_message_in_the_mailbox)
{
    expect_trace(leaves_guards, "za");
}

/* ---- es_par ---- */

static _Atomic(int) branch_count;

static void branch_uncount(void *unused)
{
    (void)unused;
    branch_count--;
}

static void branches(void)
{
    EXPECT(es_own(trace, branch_uncount) == ES_OK);
    branch_count++;
    waits();
}

static void jumps_in_par(void)
{
    es_par {
        es_branch(branches);
        EXPECT_SOON(branch_count == 2);
        jumps();
    }
}

static void leaves_par(void)
{
    es_par {
        es_branch(branches);
        call_protected(jumps_in_par);
        EXPECT(branch_count == 1);
        break;
    }
    EXPECT(branch_count == 0);
}

SERIAL_STORY(a_jump_out_of_a_par_ends_its_branches_and_no_others)
{
    expect_trace(leaves_par, "za");
}

/* ---- ES_BLOCKING ---- */

static bool is_pinned(void)
{
    es_info info = {0};
    es_yield();
    EXPECT(es_process_info(es_self(), &info));
    return info.pinned;
}

static void jumps_in_section(void)
{
    ES_BLOCKING {
        jumps();
    }
}

static void leaves_sections(void)
{
    call_protected(jumps_in_section);
    EXPECT(!is_pinned());
    ES_BLOCKING {
        call_protected(jumps_in_section);
        EXPECT(is_pinned());
    }
    EXPECT(!is_pinned());
}

SERIAL_STORY(a_jump_ends_a_blocking_section_only_if_it_leaves_it)
{
    expect_trace(leaves_sections, "za");
}

/* ---- one buffer for all ---- */

static void borrows_the_buffer(void)
{
    es_defer(note, (void *)"!");
    sigjmp_buf saved;
    memcpy(saved, *target, sizeof saved);
    if (sigsetjmp(*target, 0) == 0)
        memcpy(*target, saved, sizeof saved);
    jumps();
}

static void borrows_in_deep_frame(void)
{
    call_below(GAP_BYTES, borrows_the_buffer);
}

static void lends_the_buffer(void)
{
    call_protected(borrows_in_deep_frame);
}

SERIAL_STORY(a_buffer_that_was_saved_and_restored_leads_to_its_first_target)
{
    expect_trace(lends_the_buffer, "za");
}
