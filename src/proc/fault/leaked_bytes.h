/* proc/fault/leaked_bytes.h - counts the bytes from malloc() that crashed or killed processes have left, until some
 * code frees them. A block names its process, so each such process has an entry while it has blocks. */
#ifndef PROC_FAULT_LEAKED_BYTES_H
#define PROC_FAULT_LEAKED_BYTES_H

#include <engset/base.h>

/* Moves the charge of an exiting process here: process/malloc_use.h. Without memory it stays uncounted. In the
 * runtime. */
void esi_leaked_bytes_adopt(uint64_t process);

/* Some code frees `bytes` for which the process has no charge any more. Any thread, as the next two. */
void esi_leaked_bytes_credit(uint64_t process, size_t bytes);

int64_t esi_leaked_bytes_of(uint64_t process);
int64_t esi_leaked_bytes_total(void);

/* Returns how much may leak before a node needs a restart: half of the memory limit of its control group, but from
 * 64 MiB to 1 GiB. A `memory_limit_bytes` of 0 is none. */
int64_t esi_leaked_bytes_max(int64_t memory_limit_bytes);

/* Has more than that leaked? It may read files. */
ES_API bool esi_leaked_bytes_are_too_many(void);

#endif
