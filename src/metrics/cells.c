/* cells.c - lends the arrays of cells to threads, and sums over them. */
#include "metrics/cells.h"

#include <stdbool.h>
#include <sys/mman.h>
#include "base/assert.h"
#include "base/uninterrupted.h"

/* Only the pages that a thread writes take memory. */
struct array {
    struct array *next, *next_free;
    _Atomic(double) cells[ESI_CELLS];
};

_Thread_local _Atomic(double) *esi_cells __attribute__((tls_model("initial-exec")));

/* Guards the following. No other lock of ours is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct array *arrays, *free_arrays;
static pthread_key_t key;
static bool has_key;
static double failures;

static void array_give_back(void *value)
{
    struct array *array = value;
    pthread_mutex_lock(&lock);
    esi_cells = NULL;
    array->next_free = free_arrays;
    free_arrays = array;
    pthread_mutex_unlock(&lock);
}

static void array_add_free(void)
{
    struct array *array =
        mmap(NULL, sizeof *array, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (array == MAP_FAILED)
        return;
    array->next = arrays;
    arrays = array;
    free_arrays = array;
}

_Atomic(double) *esi_cells_take(void)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (!has_key)
        has_key = pthread_key_create(&key, array_give_back) == 0;
    if (!free_arrays)
        array_add_free();
    const bool is_taken = has_key && free_arrays && pthread_setspecific(key, free_arrays) == 0;
    if (is_taken) {
        esi_cells = free_arrays->cells;
        free_arrays = free_arrays->next_free;
    } else {
        failures++;
    }
    esi_uninterrupted_unlock(&lock, before);
    return esi_cells;
}

double esi_cell_sum(uint32_t cell)
{
    esi_assert(cell < ESI_CELLS);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    double sum = cell == ESI_CELL_DROPPED ? failures : 0;
    for (struct array *array = arrays; array; array = array->next)
        sum += atomic_load_explicit(&array->cells[cell], memory_order_relaxed);
    esi_uninterrupted_unlock(&lock, before);
    return sum;
}

void esi_cell_clear(uint32_t cell)
{
    esi_assert(cell < ESI_CELLS);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    for (struct array *array = arrays; array; array = array->next)
        atomic_store_explicit(&array->cells[cell], 0, memory_order_relaxed);
    esi_uninterrupted_unlock(&lock, before);
}

/* Another thread may have held the lock at the fork. */
static void cells_reset_lock(void)
{
    pthread_mutex_init(&lock, NULL);
}

__attribute__((constructor)) static void cells_register(void)
{
    (void)pthread_atfork(NULL, NULL, cells_reset_lock); /* only a forked child that counts needs it */
}
