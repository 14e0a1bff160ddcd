/* metrics/cells.h - sums to which threads add without sharing a cache line.
 *
 * Each thread has an array of cells, and a sum is that of one cell of all arrays. When a thread ends, its array
 * passes to the next new thread, with its values.
 *
 * I1  An array has one writer at a time. It passes to the next one under a lock.
 * I2  An addition takes effect with one store. relaxed: a reader concludes nothing else from a cell. */
#ifndef METRICS_CELLS_H
#define METRICS_CELLS_H

#include <stdatomic.h>
#include <stdint.h>

enum { ESI_SERIES_MAX = 20000 };

enum {
    ESI_CELL_DROPPED,
    ESI_CELL_OVERFLOWED,
    ESI_CELL_UNREAD, /* two cells for metrics that were refused */
    ESI_CELL_FIRST_FREE = ESI_CELL_UNREAD + 2,
    ESI_CELLS = ESI_CELL_FIRST_FREE + ESI_SERIES_MAX,
};

extern _Thread_local _Atomic(double) *esi_cells
    __attribute__((tls_model("initial-exec"), visibility("hidden")));

/* Gives the calling thread an array. NULL: no memory, which counts as a dropped update. */
_Atomic(double) *esi_cells_take(void);

static inline void esi_cell_add(uint32_t cell, double amount)
{
    _Atomic(double) *cells = __builtin_expect(esi_cells != 0, 1) ? esi_cells : esi_cells_take();
    if (!cells)
        return;
    const double before = atomic_load_explicit(&cells[cell], memory_order_relaxed);
    atomic_store_explicit(&cells[cell], before + amount, memory_order_relaxed);
}

/* Any thread. */
double esi_cell_sum(uint32_t cell);

/* Sets the sum to 0. Any thread. The caller's lock orders this with all additions to that cell, which keeps I1. */
void esi_cell_clear(uint32_t cell);

#endif
