/* guarded/roots.h - reads the memory in which a program keeps pointers for long: the static variables of all modules,
 * and the live blocks. Stacks, thread-local variables and other mappings are left out. */
#ifndef GUARDED_ROOTS_H
#define GUARDED_ROOTS_H

#include <stddef.h>
#include <stdint.h>

/* It gets a copy, or memory that other threads may be writing. It must not call the loader. */
typedef void esi_words_visitor(const uintptr_t *words, size_t count);

/* Visits all that memory, and returns its size in bytes. One thread at a time, while the quarantine is held. */
size_t esi_roots_visit(esi_words_visitor *visit);

/* The same for one range that is mapped. */
void esi_roots_visit_range(uintptr_t low, uintptr_t high, esi_words_visitor *visit);

#endif
