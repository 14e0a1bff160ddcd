/* world.c - the memory in which every run begins anew.
 *
 * Who writes says so before (world_touch): the page is copied the first time, and put back before the next run. So a run costs what it
 * touches. It covers the program's data, and the memory of the stand-ins for malloc and mmap, which give the same addresses in each run and
 * never one twice in a run: what was freed stays out of bounds. Thread-locals are the program's one block, of which each logical thread
 * has a copy.
 *
 * A run may also begin in the middle of an earlier one, at a mark. The journal holds what is needed for that: a copy of all touched pages
 * at each mark, and the old contents of what the explorer changes in its own tables. */
#include "internal.h"

#include <link.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include "world.h"

enum {
    PAGE = 4096,
    PAGES = 1 << 13,
    GRAIN = 16,
    LOCALS_MAX = 4096,
    STACK_BYTES = 256 << 10,
    FRAME_PAGES_MAX = 16,
    BELOW_FRAME_BYTES = 512, /* for a switch of stacks, which saves registers there */
    UNMAPPED_MAX = 16
};
#define HEAP_BYTES    ((size_t)256 << 20)
#define JOURNAL_BYTES ((size_t)1 << 30)
#define MAPS_BYTES    ((size_t)16 << 30)
#define MAP_ALIGN     ((size_t)256 << 10) /* what the pools ask for */

struct page {
    uintptr_t at;
    bool is_touched, is_saved;
    char saved[PAGE];
};

struct block {
    size_t bytes;
    uint64_t unused;
};

/* Stands in the journal behind the bytes that it describes. */
struct entry {
    void *at;
    size_t bytes;
};

/* How far a run has come. */
struct progress {
    int touched_count;
    size_t heap_used, maps_used;
    uint64_t now_ns;
};

static struct {
    struct page *pages; /* a hash table */
    struct page **touched;
    struct progress run, remembered;
    bool is_remembered;
    uintptr_t frame_page; /* the last one that world_touch_stack() has seen */
    char *journal;
    size_t journal_used;
    char *heap, *maps;
    uint8_t *is_freed; /* by GRAIN of the heap */
    struct {
        char *at;
        size_t bytes;
    } unmapped[UNMAPPED_MAX];
    int unmapped_count;
    char *locals, *locals_of[EXPLORE_THREADS], *locals_first;
    size_t locals_bytes;
    char *stacks;
    char *data_remembered, *memory_remembered; /* as a whole: what the runs must begin with */
} * w;

extern char __data_start[], _end[]; /* the linker's: of the program */

static size_t data_bytes(void)
{
    return (size_t)(_end - __data_start);
}

void *world_own(size_t bytes)
{
    void *memory =
        __real_mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        abort();
    return memory;
}

static int find_locals(struct dl_phdr_info *info, size_t size, void *unused)
{
    (void)size, (void)unused;
    for (int i = 0; i < info->dlpi_phnum; i++)
        if (info->dlpi_phdr[i].p_type == PT_TLS) {
            w->locals = info->dlpi_tls_data;
            w->locals_bytes = info->dlpi_phdr[i].p_memsz;
        }
    return 1; /* the program comes first, and alone is ours */
}

/* Before the program's own constructors. */
__attribute__((constructor(101))) static void world_open(void)
{
    w = world_own(sizeof *w);
    w->pages = world_own(PAGES * sizeof *w->pages);
    w->touched = world_own(PAGES * sizeof *w->touched);
    w->heap = world_own(HEAP_BYTES);
    w->is_freed = world_own(HEAP_BYTES / GRAIN);
    w->maps = (char *)(((uintptr_t)world_own(MAPS_BYTES + MAP_ALIGN) + MAP_ALIGN - 1) & ~(MAP_ALIGN - 1));
    w->stacks = world_own((size_t)EXPLORE_THREADS * STACK_BYTES);
    w->journal = world_own(JOURNAL_BYTES);
    w->run.now_ns = UINT64_C(1000000000);
    dl_iterate_phdr(find_locals, NULL);
    if (w->locals_bytes > LOCALS_MAX)
        abort();
    w->locals_first = world_own(LOCALS_MAX);
    for (int i = 0; i < EXPLORE_THREADS; i++)
        w->locals_of[i] = world_own(LOCALS_MAX);
}

/* ------------------------------------------------------------ pages */

/* False: this run has touched the page before. */
static bool touch_page(uintptr_t at)
{
    struct page *page = &w->pages[(at / PAGE * 0x9e3779b97f4a7c15u) >> 51];
    while (page->at && page->at != at)
        page = page == &w->pages[PAGES - 1] ? w->pages : page + 1;
    if (page->is_touched)
        return false;
    page->is_touched = true;
    page->at = at;
    if (!page->is_saved)
        __real_memcpy(page->saved, (void *)at, PAGE);
    page->is_saved = true;
    w->touched[w->run.touched_count++] = page;
    if (w->run.touched_count == PAGES / 2)
        violation("a run writes to more pages than are provided for");
    return true;
}

/* Data, memory of the stand-ins, or the stack of a logical thread. */
bool world_is_shared(uintptr_t at)
{
    return at - (uintptr_t)w->heap < HEAP_BYTES || at - (uintptr_t)w->maps < MAPS_BYTES ||
           at - (uintptr_t)__data_start < data_bytes() ||
           at - (uintptr_t)w->stacks < (size_t)EXPLORE_THREADS * STACK_BYTES;
}

void world_touch(uintptr_t at, size_t bytes)
{
    if (!w || !w->is_remembered || !bytes || !world_is_shared(at))
        return;
    for (uintptr_t page = at & ~(uintptr_t)(PAGE - 1); page < at + bytes; page += PAGE)
        touch_page(page);
}

/* The callers have touched the pages of their own frames, so the first touched page ends the new frame. */
void world_touch_stack(void)
{
    uintptr_t frame = (uintptr_t)__builtin_frame_address(0);
    uintptr_t page = (frame - BELOW_FRAME_BYTES) & ~(uintptr_t)(PAGE - 1);
    if (!w || page == w->frame_page || !w->is_remembered || !world_is_shared(page))
        return;
    w->frame_page = page;
    for (int i = 0; i < FRAME_PAGES_MAX && world_is_shared(page); i++, page += PAGE)
        if (!touch_page(page) && page + PAGE > frame)
            return;
}

void world_remember(void)
{
    w->is_remembered = true;
    w->remembered = w->run;
    w->journal_used = 0;
    __real_memcpy(w->locals_first, w->locals, w->locals_bytes);
    w->data_remembered = world_own(data_bytes() + 1);
    w->memory_remembered = world_own(w->run.heap_used + 1);
    __real_memcpy(w->data_remembered, __data_start, data_bytes());
    __real_memcpy(w->memory_remembered, w->heap, w->run.heap_used);
}

/* Finds the first byte that a restored world has otherwise than it was remembered: somebody wrote who did not say so. */
static void compare(const char *now, const char *before, size_t bytes)
{
    if (memcmp(now, before, bytes) == 0)
        return;
    for (size_t i = 0; i < bytes; i++)
        if (now[i] != before[i])
            violation("the explorer did not see who wrote to %p", (const void *)(now + i));
}

void world_compare(void)
{
    world_restore();
    compare(__data_start, w->data_remembered, data_bytes());
    compare(w->heap, w->memory_remembered, w->remembered.heap_used);
}

/* ------------------------------------------------------------ the journal */

static size_t whole_entries(size_t bytes)
{
    return (bytes + sizeof(struct entry) - 1) / sizeof(struct entry) * sizeof(struct entry);
}

void world_keep(void *at, size_t bytes)
{
    char *copy = w->journal + w->journal_used;
    w->journal_used += whole_entries(bytes) + sizeof(struct entry);
    if (w->journal_used > JOURNAL_BYTES)
        violation("a run changes more than the journal holds");
    __real_memcpy(copy, at, bytes);
    *(struct entry *)(void *)(copy + whole_entries(bytes)) = (struct entry){at, bytes};
}

bool world_may_mark(void)
{
    return w->unmapped_count == 0; /* unmapped pages cannot be copied */
}

struct world_mark world_mark(void (*keep_more)(void))
{
    size_t begin = w->journal_used;
    for (int i = 0; i < w->run.touched_count; i++)
        world_keep((void *)w->touched[i]->at, PAGE);
    for (int i = 0; i < EXPLORE_THREADS; i++)
        world_keep(w->locals_of[i], w->locals_bytes);
    world_keep(&w->run, sizeof w->run);
    keep_more();
    return (struct world_mark){begin, w->journal_used};
}

/* Copies the entries behind `begin` back, the newest first. */
static void journal_undo(size_t begin)
{
    for (int i = 0; i < w->unmapped_count; i++)
        mprotect(w->unmapped[i].at, w->unmapped[i].bytes, PROT_READ | PROT_WRITE);
    w->unmapped_count = 0;
    for (size_t end = w->journal_used; end > begin;) {
        const struct entry *entry = (struct entry *)(void *)(w->journal + end) - 1;
        end -= whole_entries(entry->bytes) + sizeof *entry;
        __real_memcpy(entry->at, w->journal + end, entry->bytes);
    }
}

/* Puts back the touched pages that the run, as far as it has come now, has not touched. */
static void restore_pages(int touched_count)
{
    for (int i = w->run.touched_count; i < touched_count; i++) {
        __real_memcpy((void *)w->touched[i]->at, w->touched[i]->saved, PAGE);
        w->touched[i]->is_touched = false;
    }
    w->frame_page = 0;
}

void world_go_back(struct world_mark mark)
{
    int touched_count = w->run.touched_count;
    journal_undo(mark.begin);
    w->journal_used = mark.end;
    restore_pages(touched_count);
}

void world_restore(void)
{
    int touched_count = w->run.touched_count;
    journal_undo(0);
    w->journal_used = 0;
    w->run = w->remembered;
    restore_pages(touched_count);
    for (int i = 0; i < EXPLORE_THREADS; i++)
        __real_memcpy(w->locals_of[i], w->locals_first, w->locals_bytes);
    __real_memcpy(w->locals, w->locals_first, w->locals_bytes);
}

/* ------------------------------------------------------------ threads and the clock */

void world_load_locals(int thread)
{
    __real_memcpy(w->locals, thread == NOBODY ? w->locals_first : w->locals_of[thread], w->locals_bytes);
}

void world_save_locals(int thread)
{
    if (thread != NOBODY)
        __real_memcpy(w->locals_of[thread], w->locals, w->locals_bytes);
}

void *world_stack_low(int thread)
{
    return w->stacks + (size_t)thread * STACK_BYTES;
}

void *world_stack_top(int thread)
{
    return w->stacks + (size_t)(thread + 1) * STACK_BYTES;
}

uint64_t world_now_ns(void)
{
    return w->run.now_ns;
}

void world_set_now_ns(uint64_t now_ns)
{
    w->run.now_ns = now_ns;
}

/* ------------------------------------------------------------ malloc's stand-in */

bool world_is_freed(uintptr_t at)
{
    uintptr_t heap = (uintptr_t)w->heap;
    return at >= heap && at < heap + HEAP_BYTES && w->is_freed[(at - heap) / GRAIN];
}

static struct block *block_of(void *memory)
{
    return (struct block *)memory - 1;
}

void *__wrap_aligned_alloc(size_t alignment, size_t bytes)
{
    size_t from = (w->run.heap_used + sizeof(struct block) + alignment - 1) & ~(alignment - 1);
    if (from + bytes > HEAP_BYTES)
        violation("a run allocates without end");
    w->run.heap_used = (from + bytes + GRAIN - 1) & ~(size_t)(GRAIN - 1);
    char *memory = w->heap + from;
    world_touch((uintptr_t)block_of(memory), sizeof(struct block) + bytes);
    block_of(memory)->bytes = bytes;
    return memory;
}

void *__wrap_malloc(size_t bytes)
{
    return __wrap_aligned_alloc(GRAIN, bytes);
}

void *__wrap_calloc(size_t count, size_t bytes)
{
    return __wrap_malloc(count * bytes); /* no memory is given twice: it is all zero */
}

void __wrap_free(void *memory)
{
    if ((uintptr_t)memory - (uintptr_t)w->heap >= HEAP_BYTES)
        return; /* NULL, or libc's own */
    size_t first = (size_t)((char *)memory - w->heap) / GRAIN,
           count = (block_of(memory)->bytes + GRAIN - 1) / GRAIN;
    if (count && w->is_freed[first])
        violation("memory is freed twice");
    world_freeing(memory, block_of(memory)->bytes);
    world_keep(w->is_freed + first, count);
    __real_memset(w->is_freed + first, 1, count);
}

void *__wrap_realloc(void *memory, size_t bytes)
{
    void *moved = __wrap_malloc(bytes);
    if (memory)
        __real_memcpy(moved, memory, block_of(memory)->bytes < bytes ? block_of(memory)->bytes : bytes);
    __wrap_free(memory);
    return moved;
}

/* ------------------------------------------------------------ mmap's stand-in */

void *__wrap_mmap(void *hint, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    if (!w || fd != -1)
        return __real_mmap(hint, bytes, protection, flags, fd, offset);
    char *memory = w->maps + w->run.maps_used;
    w->run.maps_used += (bytes + MAP_ALIGN - 1) & ~(MAP_ALIGN - 1);
    if (w->run.maps_used > MAPS_BYTES)
        return MAP_FAILED;
    return memory;
}

/* Its name where a file's offset has 64 bits. */
void *__wrap_mmap64(void *hint, size_t bytes, int protection, int flags, int fd, off_t offset)
{
    return __wrap_mmap(hint, bytes, protection, flags, fd, offset);
}

/* What touches it from now on is a fault. */
int __wrap_munmap(void *memory, size_t bytes)
{
    if (w->unmapped_count == UNMAPPED_MAX)
        violation("a run unmaps more than is provided for");
    w->unmapped[w->unmapped_count].at = memory;
    w->unmapped[w->unmapped_count++].bytes = bytes;
    return mprotect(memory, bytes, PROT_NONE);
}

/* The journal must read and write the pages of a stack. So it fails, as when the kernel has no mapping left. */
bool __wrap_esi_stack_discard(const void *stack, const void *sp)
{
    (void)stack, (void)sp;
    return false;
}

int __wrap_madvise(void *memory, size_t bytes, int advice)
{
    if (advice != MADV_DONTNEED || !world_is_shared((uintptr_t)memory))
        return 0;
    world_touch((uintptr_t)memory, bytes);
    __real_memset(memory, 0, bytes);
    return 0;
}
