/* link/partition.h - divides a table of the node, so that processes that share no key seldom share a lock.
 *
 * A table is a static array of partitions. It begins as zeros, which are also free mutexes, so a node pays
 * only for the pages that it uses. */
#ifndef LINK_PARTITION_H
#define LINK_PARTITION_H

#include <stdint.h>

#ifdef ESI_EXPLORED
enum { ESI_PARTITION_BITS = 1 }; /* the explorer restores all memory before each run */
#else
enum { ESI_PARTITION_BITS = 8 };
#endif
enum { ESI_PARTITIONS = 1 << ESI_PARTITION_BITS };

/* Returns the partition of a hash, an atom or a process id. Source: Knuth's Fibonacci hashing. */
static inline unsigned esi_partition_of(uint64_t number)
{
    return (unsigned)(number * UINT64_C(0x9e3779b97f4a7c15) >> (64 - ESI_PARTITION_BITS));
}

#endif
