/* tests/surroundings/own_malloc.c - a static program may have its own allocator, with no more than the four
 * functions that glibc requires. The whole library is linked in, so any reference that pulls in glibc's allocator
 * is a second definition of malloc(). With -DWITH_GLIBC: a static program without one still trims glibc's.
 * Without cmocka, which has no static library. */
#include <engset.h>
#include <dirent.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include "platform/arenas.h"

enum { MIB = 1 << 20 };

#ifdef WITH_GLIBC
static const bool has_trim = true;
#else
static const bool has_trim = false;

enum { HEADER_BYTES = 16 };
static _Alignas(HEADER_BYTES) char heap[64 * MIB];
static _Atomic(size_t) heap_used;

static void *heap_take(size_t size)
{
    const size_t bytes = (size + 2 * HEADER_BYTES - 1) / HEADER_BYTES * HEADER_BYTES;
    const size_t offset = atomic_fetch_add(&heap_used, bytes);
    if (offset + bytes > sizeof heap)
        return NULL;
    memcpy(heap + offset, &size, sizeof size);
    return heap + offset + HEADER_BYTES;
}

void *malloc(size_t size)
{
    return heap_take(size);
}

void *calloc(size_t count, size_t size)
{
    return heap_take(count * size);
}

void *realloc(void *old, size_t size)
{
    void *block = heap_take(size);
    size_t old_size;
    if (!block || !old)
        return block;
    memcpy(&old_size, (char *)old - HEADER_BYTES, sizeof old_size);
    return memcpy(block, old, old_size < size ? old_size : size);
}

void free(void *block)
{
    (void)block;
}
#endif

static int count_threads(void)
{
    int count = 0;
    DIR *threads = opendir("/proc/self/task");
    while (readdir(threads))
        count++;
    closedir(threads);
    return count;
}

/* Only a program that has been large is trimmed. */
static bool starts_to_trim(void)
{
    const size_t bytes = 40 * MIB;
    memset(mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), 1, bytes);
    const int before = count_threads();
    esi_arenas_trim(true);
    const bool has_thread = count_threads() > before;
    esi_arenas_stop();
    return has_thread;
}

/* A table is the one object that needs more alignment than malloc() gives. */
static void uses_a_table(void *unused)
{
    (void)unused;
    es_table table;
    if (es_table_new(NULL, &table) != ES_OK)
        es_exit(es_am_error);
}

int main(void)
{
    if (starts_to_trim() != has_trim) {
        puts(has_trim ? "glibc's allocator is not trimmed" : "a thread trims an allocator that is not there");
        return 1;
    }
    return es_run(uses_a_table, NULL, NULL);
}
