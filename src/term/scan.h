/* term/scan.h - checks, measures and hashes a term of the program in one pass.
 *
 * It reads all memory to which the term points. Called outside the runtime, it so turns an invalid pointer into a
 * fault of the calling process, before that holds a lock. */
#ifndef TABLE_SCAN_H
#define TABLE_SCAN_H

#include <engset/term.h>

/* Writes the number of words of a copy. Errors as for esi_term_measure(). */
ES_CHECKED es_err esi_scan(es_term term, size_t *words);

/* The same, and writes the SipHash-1-3 of the term under `secret`. Terms that are es_equal() have one digest. */
ES_CHECKED es_err esi_scan_digest(es_term term, const uint64_t secret[2], size_t *words, uint64_t *digest);

#endif
