/* guarded/roots.h - reads the memory in which a program keeps pointers for long: the static variables of all modules,
 * and the live blocks. Stacks, thread-local variables and other mappings are left out. */
#ifndef GUARDED_ROOTS_H
#define GUARDED_ROOTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct esi_search {
    /* It gets a copy, or memory that other threads may be writing. It must not call the loader. */
    void (*visit)(const uintptr_t *words, size_t count);
    bool (*must_stop)(void);
    bool is_cancelled;           /* must_stop() has returned true, so some memory was left out */
    _Atomic(int64_t) work_bytes; /* the time so far, as bytes read. Any thread may read it */
};

/* One thread at a time calls the other functions, between these two. False: there is no free descriptor. */
bool esi_roots_open(void);
void esi_roots_close(void);

/* Visits all that memory. Call it while the quarantine is held. */
void esi_roots_visit(struct esi_search *search);

/* The same for one range that is mapped. */
void esi_roots_visit_range(struct esi_search *search, uintptr_t low, uintptr_t high);

#endif
