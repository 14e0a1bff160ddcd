/* proc/libc/ctype_cells.h - gives each process its own pointers to the tables of ctype.h.
 *
 * isdigit() and its relatives read a table through a cell that belongs to the thread. libc declares the functions
 * that return these cells as `const`, so compiled code keeps the address of one across a wait. The replacements return
 * a cell of the process's stack instead, which is valid on every thread. */
#ifndef PROC_LIBC_CTYPE_CELLS_H
#define PROC_LIBC_CTYPE_CELLS_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_ctype_layer;

/* Updates the cells after the calling process has changed its locale. Any thread, outside the runtime. */
void esi_ctype_cells_update(void);

#endif
