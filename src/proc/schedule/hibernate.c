/* hibernate.c - copies a stack out, and in again. */
#include "proc/schedule/hibernate.h"

#include <sys/mman.h>
#include <unistd.h>
#include "base/layout.h"
#include "platform/valgrind.h"
#include "proc/schedule/worker.h"

/* If more than this is in use, the copy would take as much memory as the pages give. Then only the unused
 * pages below are given back. */
enum { COPY_MAX = 8 << 10 };

#if defined(__clang__)
#define UNCHECKED __attribute__((noinline, no_sanitize("address", "thread", "undefined")))
#else
#define UNCHECKED __attribute__((noinline, no_sanitize_address, no_sanitize_thread, no_sanitize_undefined))
#endif

/* A stack while its pages are given back. p->fiber.sp points here, so that a process needs no further
 * field. Half of the words of a waiting stack are zero: these are not kept. */
struct frozen {
    void *sp; /* the address of the first word */
    uint32_t word_count;
    uint32_t bytes;    /* the size of this struct */
    uint64_t packed[]; /* a bit for each word: is it kept? Then the kept words */
};

ESI_LAYOUT({"frozen.sp", offsetof(struct frozen, sp)},
           {"frozen.word_count", offsetof(struct frozen, word_count)},
           {"frozen.packed", offsetof(struct frozen, packed)});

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

static UNCHECKED void pack(struct frozen *frozen, const uint64_t *words)
{
    uint64_t *kept = frozen->packed + bitmap_words(frozen->word_count);
    for (size_t i = 0; i < frozen->word_count; i++) {
        if (i % 64 == 0)
            frozen->packed[i / 64] = 0;
        if (!words[i])
            continue;
        frozen->packed[i / 64] |= UINT64_C(1) << i % 64;
        *kept++ = words[i];
    }
}

static UNCHECKED void hibernate_unpack(const struct frozen *frozen, uint64_t *words)
{
    const uint64_t *kept = frozen->packed + bitmap_words(frozen->word_count);
    for (size_t i = 0; i < frozen->word_count; i++) {
        words[i] = frozen->packed[i / 64] >> i % 64 & 1 ? *kept++ : 0;
        __asm__ volatile("" ::: "memory"); /* keeps the compiler from a call of memset() */
    }
}

/* The size of the saved part: from the stack pointer to the top. */
static UNCHECKED size_t used_bytes(struct esi_process *p)
{
    return ((size_t)(p->fiber.stack->high - (char *)p->fiber.sp) + 7) & ~(size_t)7;
}

/* Gives all pages of the stack back, also the last one. */
static void release_all(struct esi_stack *stack)
{
    uintptr_t page = (uintptr_t)getpagesize();
    uintptr_t low = (uintptr_t)stack->low;
    uintptr_t end = ((uintptr_t)stack->high + page - 1) & ~(page - 1);
    /* Fails where the program locked its memory: then the pages stay. */
    (void)madvise((void *)low, end - low, MADV_DONTNEED);
}

static uint8_t how(const struct esi_process *p)
{
    return atomic_load_explicit(&p->is_hibernated, memory_order_relaxed);
}

static struct frozen *freeze(struct esi_process *p, size_t word_count)
{
    const uint64_t *words = (const uint64_t *)(void *)p->fiber.sp;
    esi_valgrind_make_defined(words, word_count * sizeof *words);
    size_t bytes =
        sizeof(struct frozen) + (bitmap_words(word_count) + count_kept(words, word_count)) * sizeof(uint64_t);
    struct frozen *frozen = esi_block_alloc(bytes);
    if (!frozen)
        return NULL;
    *frozen =
        (struct frozen){.sp = p->fiber.sp, .word_count = (uint32_t)word_count, .bytes = (uint32_t)bytes};
    pack(frozen, words);
    return frozen;
}

void esi_hibernate_stack(struct esi_process *p)
{
    if (p->frame_refs || p->pin_count || how(p) != ESI_AWAKE)
        return;
    size_t bytes = used_bytes(p);
    if (bytes > COPY_MAX) {
        esi_stack_release_below(p->fiber.stack, p->fiber.sp);
        atomic_store_explicit(&p->is_hibernated, ESI_HIBERNATED_BELOW, memory_order_relaxed);
        return;
    }
    struct frozen *frozen = freeze(p, bytes / sizeof(uint64_t));
    if (!frozen)
        return;
    release_all(p->fiber.stack);
    p->fiber.sp = (void *)frozen;
    atomic_store_explicit(&p->is_hibernated, ESI_HIBERNATED, memory_order_relaxed);
}

void esi_hibernate_restore(struct esi_process *p)
{
    if (how(p) == ESI_AWAKE)
        return;
    if (how(p) == ESI_HIBERNATED) {
        struct frozen *frozen = (struct frozen *)(void *)p->fiber.sp;
        p->fiber.sp = frozen->sp;
        hibernate_unpack(frozen, (uint64_t *)frozen->sp);
        esi_block_free(frozen, frozen->bytes);
    }
    atomic_store_explicit(&p->is_hibernated, ESI_AWAKE, memory_order_relaxed);
}

void esi_hibernate_forget(struct esi_process *p)
{
    if (how(p) != ESI_HIBERNATED)
        return;
    struct frozen *frozen = (struct frozen *)(void *)p->fiber.sp;
    esi_block_free(frozen, frozen->bytes);
    p->fiber.sp = NULL;
}
