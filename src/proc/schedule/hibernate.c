/* hibernate.c - copies a stack out, and in again. */
#include "proc/schedule/hibernate.h"

#include <sched.h>
#include <string.h>
#include "base/layout.h"
#include "base/log.h"
#include "platform/context.h"
#include "platform/stack_protect.h"
#include "platform/stack_shadow.h"
#include "platform/valgrind.h"
#include "proc/affinity/affinity.h"
#include "proc/affinity/callers.h"
#include "proc/schedule/worker.h"
#include "term/print.h"

/* With more than COPY_MAX bytes that are not zero, the copy would take about as much memory as the pages give.
 * To read more than USED_MAX would hold the scheduler too long. */
enum { COPY_MAX = 8 << 10, USED_MAX = 256 << 10 };

/* For esi_hibernate_owner_of(). All accesses are seq_cst. */
static struct {
    _Atomic(uintptr_t) low, high; /* all stacks that were ever hibernated lie between these */
    /* A hazard pointer: this process does not wake, so the descriptor of its stack stays. The search writes it and
     * then reads is_hibernated; esi_hibernate_restore() writes is_hibernated and then reads this. */
    _Atomic(const struct esi_process *) examined;
} search = {.low = UINTPTR_MAX};

#if defined(__clang__)
#define UNCHECKED __attribute__((noinline, no_sanitize("address", "thread", "undefined")))
#else
#define UNCHECKED __attribute__((noinline, no_sanitize_address, no_sanitize_thread, no_sanitize_undefined))
#endif

/* A stack while its pages are given back. p->fiber.sp points here, so that a process needs no further
 * field. Half of the words of a waiting stack are zero: these are not kept. Most others are small, or are
 * addresses near an earlier one. So a kept word is stored as its XOR with one of the BASES latest kept words: a
 * byte with `index of the base << 4 | length`, and so many bytes of the XOR, the lowest first. The bases are
 * zero at first, and kept word N replaces base N % BASES. Base number BASES stays zero.
 * src/gdb/engset_gdb/stacks.py reads this too.
 *
 * In a guarded build the copy of a stack ends with a pointer to the copy of its shadow, or with NULL. */
enum { BASES = 15 };
struct frozen {
    void *sp; /* the address of the first word */
    uint32_t word_count;
    uint32_t bytes;    /* the size of this struct */
    uint64_t packed[]; /* a bit for each word: is it kept? Then the kept words */
};

ESI_LAYOUT({"frozen.sp", offsetof(struct frozen, sp)},
           {"frozen.word_count", offsetof(struct frozen, word_count)},
           {"frozen.packed", offsetof(struct frozen, packed)}, {"frozen.bases", BASES});

static size_t bitmap_words(size_t word_count)
{
    return (word_count + 63) / 64;
}

/* Stacks are read and written word by word here. Sanitizers would report the gaps between variables. */
static UNCHECKED size_t count_kept(const uint64_t *words, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        kept += words[i] != 0;
    return kept;
}

/* Returns the index of the base that has the most leading bits in common with `word`. */
static unsigned bases_find_nearest(const uint64_t *bases, uint64_t word)
{
    unsigned nearest = BASES;
    for (unsigned i = 0; i < BASES; i++)
        if ((word ^ bases[i]) < (word ^ bases[nearest]))
            nearest = i;
    return nearest;
}

/* Returns the size of the kept words in bytes. Fills `packed`, which is zero, unless it is NULL. */
static UNCHECKED size_t pack(const uint64_t *words, size_t count, uint64_t *packed)
{
    uint64_t bases[BASES + 1] = {0};
    size_t size = 0, kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!words[i])
            continue;
        const unsigned base = bases_find_nearest(bases, words[i]);
        const uint64_t difference = words[i] ^ bases[base];
        const unsigned length = difference ? 8 - (unsigned)__builtin_clzll(difference) / 8 : 0;
        bases[kept_count++ % BASES] = words[i];
        if (packed) {
            uint8_t *out = (uint8_t *)(packed + bitmap_words(count)) + size;
            packed[i / 64] |= UINT64_C(1) << i % 64;
            *out++ = (uint8_t)(base << 4 | length);
            for (unsigned byte = 0; byte < length; byte++)
                *out++ = (uint8_t)(difference >> 8 * byte);
        }
        size += 1 + length;
    }
    return size;
}

/* Writes only the kept words: the others are zero, and pages without kept words get no memory. False: it has
 * overwritten a word that another thread wrote. relaxed: that thread does not synchronise. */
static UNCHECKED bool hibernate_unpack(const struct frozen *frozen)
{
    const uint8_t *in = (const uint8_t *)(frozen->packed + bitmap_words(frozen->word_count));
    uint64_t bases[BASES + 1] = {0};
    size_t kept_count = 0;
    uint64_t *words = frozen->sp;
    bool was_untouched = true;
    for (size_t i = 0; i < frozen->word_count; i++) {
        if (!(frozen->packed[i / 64] >> i % 64 & 1))
            continue;
        const unsigned head = *in++;
        uint64_t word = bases[head >> 4];
        for (unsigned byte = 0; byte < (head & 15); byte++)
            word ^= (uint64_t)*in++ << 8 * byte;
        bases[kept_count++ % BASES] = word;
        const uint64_t found = __atomic_exchange_n(&words[i], word, __ATOMIC_RELAXED);
        was_untouched &= found == 0 || found == word;
    }
    return was_untouched;
}

/* The size of the saved part: from the stack pointer to the top. */
static UNCHECKED size_t used_bytes(struct esi_process *p)
{
    return ((size_t)(p->fiber.stack->high - (char *)p->fiber.sp) + 7) & ~(size_t)7;
}

static uint8_t how(const struct esi_process *p)
{
    return atomic_load_explicit(&p->is_hibernated, memory_order_relaxed);
}

/* The copy ends with `spare_bytes` of zeros. NULL: it would be too large, or there is no memory. */
static struct frozen *freeze(void *start, size_t word_count, size_t spare_bytes)
{
    const uint64_t *words = start;
    esi_valgrind_make_defined(words, word_count * sizeof *words);
    const size_t kept_count = count_kept(words, word_count);
    if (kept_count * sizeof *words > COPY_MAX)
        return NULL;
    const size_t bytes = sizeof(struct frozen) + bitmap_words(word_count) * sizeof *words +
                         pack(words, word_count, NULL) + spare_bytes;
    struct frozen *frozen = esi_block_alloc_zeroed(bytes);
    if (!frozen)
        return NULL;
    *frozen = (struct frozen){.sp = start, .word_count = (uint32_t)word_count, .bytes = (uint32_t)bytes};
    pack(words, word_count, frozen->packed);
    return frozen;
}

static __attribute__((noinline, cold)) void hibernate_log_lost_write(const struct esi_process *p)
{
    char bytes[ESI_DETAIL_BYTES];
    struct esi_text hint;
    esi_text_init(&hint, bytes, sizeof bytes);
    esi_hibernate_hint_append(&hint, p->id);
    esi_log(ESI_LOG_ERROR, "a write through a pointer is lost: %s", hint.bytes);
}

/* Pages that this thread can fill are open to all threads. So an access at this moment does not fault. */
static void frozen_put_back(const struct esi_process *p, struct frozen *frozen)
{
    if (!hibernate_unpack(frozen))
        hibernate_log_lost_write(p);
    esi_block_free(frozen, frozen->bytes);
}

/* The shadow of a discarded stack would keep a page, and is not needed: each access to the stack faults. */
static void shadow_freeze(const struct esi_stack *stack, struct frozen *frozen)
{
    const uintptr_t low = (uintptr_t)esi_shadow_of((uintptr_t)frozen->sp) & ~(sizeof(uint64_t) - 1);
    const uintptr_t high = (uintptr_t)esi_shadow_of((uintptr_t)stack->high);
    esi_assert(high % sizeof(uint64_t) == 0);
    const void *copy = freeze((void *)low, (high - low) / sizeof(uint64_t), 0);
    memcpy((char *)frozen + frozen->bytes - sizeof copy, (const void *)&copy, sizeof copy);
    if (copy)
        esi_stack_shadow_release(stack, stack);
}

static void shadow_put_back(const struct esi_process *p, const struct frozen *frozen)
{
    void *copy;
    memcpy((void *)&copy, (const char *)frozen + frozen->bytes - sizeof copy, sizeof copy);
    if (copy)
        frozen_put_back(p, copy);
}

static void search_include(const struct esi_stack *stack)
{
    uintptr_t low = search.low, high = search.high;
    while (low > (uintptr_t)stack->low &&
           !atomic_compare_exchange_weak(&search.low, &low, (uintptr_t)stack->low))
        continue;
    while (high < (uintptr_t)stack->high &&
           !atomic_compare_exchange_weak(&search.high, &high, (uintptr_t)stack->high))
        continue;
}

static _Atomic(const struct esi_stack *) held_off; /* seq_cst */

void esi_hibernate_hold_off(const struct esi_stack *stack)
{
    held_off = stack;
}

void esi_hibernate_await_watchdog(const struct esi_stack *stack)
{
    while (held_off == stack)
        sched_yield();
}

/* A runtime that switches by ucontext cannot unwind a waiting process. It finds only a coroutine on another
 * stack, and a target of longjmp(). */
static bool process_may_have_coroutine(const struct esi_process *p)
{
    if (esi_context_outermost_pc)
        return !esi_callers_end_at_sp(p);
    return !esi_stack_holds(p->fiber.stack, (uintptr_t)p->fiber.sp) || (p->extra && p->extra->jump_targets);
}

void esi_hibernate_stack(struct esi_process *p)
{
    if (p->frame_refs || (p->affinity & ~ESI_AFFINITY_ERRNO) || how(p) != ESI_AWAKE)
        return;
    if (process_may_have_coroutine(p))
        return;
    struct esi_stack *stack = p->fiber.stack;
    const void *sp = p->fiber.sp;
    esi_hibernate_await_watchdog(stack);
    esi_stack_release_below(stack, sp);
    search_include(stack);
    /* release, here and below: pairs with search_examine(), which then reads the stack's descriptor. */
    atomic_store_explicit(&p->is_hibernated, ESI_HIBERNATED_BELOW, memory_order_release);
    const size_t bytes = used_bytes(p);
    if (bytes > USED_MAX)
        return;
    /* Otherwise a write of another thread between the copy and the guard would be lost. */
    if (!esi_stack_forbid_writes(stack, sp))
        return;
    struct frozen *frozen =
        freeze(p->fiber.sp, bytes / sizeof(uint64_t), esi_shadow_is_on() ? sizeof(void *) : 0);
    if (!frozen) {
        esi_stack_allow_writes(stack, sp);
        return;
    }
    if (!esi_stack_discard(stack, sp)) {
        frozen_put_back(p, frozen);
        return;
    }
    if (esi_shadow_is_on())
        shadow_freeze(stack, frozen);
    p->fiber.sp = (void *)frozen;
    atomic_store_explicit(&p->is_hibernated, ESI_HIBERNATED, memory_order_release);
}

/* Not inlined: the check for a process that is awake then saves no registers. */
static __attribute__((noinline)) void hibernate_wake(struct esi_process *p)
{
    if (how(p) == ESI_HIBERNATED) {
        struct frozen *frozen = (struct frozen *)(void *)p->fiber.sp;
        p->fiber.sp = frozen->sp;
        if (esi_shadow_is_on())
            shadow_put_back(p, frozen);
        esi_stack_reopen(p->fiber.stack, frozen->sp);
        frozen_put_back(p, frozen);
    }
    atomic_store_explicit(&p->is_hibernated, ESI_AWAKE, memory_order_seq_cst);
    while (search.examined == p)
        sched_yield();
}

void esi_hibernate_restore(struct esi_process *p)
{
    if (how(p) != ESI_AWAKE)
        hibernate_wake(p);
}

/* Returns the id of `p` if it hibernates and its stack holds `address`, or else 0. */
static uint64_t search_examine(const struct esi_process *p, uintptr_t address)
{
    for (const struct esi_process *none = NULL; !atomic_compare_exchange_strong(&search.examined, &none, p);
         none = NULL)
        sched_yield();
    const bool holds = p->is_hibernated != ESI_AWAKE && esi_stack_holds(p->fiber.stack, address);
    const uint64_t id = holds ? p->id : 0;
    search.examined = NULL;
    return id;
}

uint64_t esi_hibernate_owner_of(uintptr_t address)
{
    if (address < search.low || address >= search.high)
        return 0;
    uint64_t owner = 0, index = 0;
    for (const struct esi_process *p; !owner && (p = esi_table_next(&index));)
        if (how(p) != ESI_AWAKE)
            owner = search_examine(p, address);
    return owner;
}

void esi_hibernate_hint_append(struct esi_text *text, uint64_t owner)
{
    esi_text_str(text, "the address is in the stack of ");
    esi_print_short(text, esi_from_local_pid(owner));
    esi_text_str(text,
                 ", which hibernates: make the variable static or allocate it with es_new(); or spawn that "
                 "process with .hibernate_after_ms = ES_INFINITY, and do not call es_hibernate() in it");
}
