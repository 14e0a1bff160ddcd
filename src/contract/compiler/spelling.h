/* contract/compiler/spelling.h - the edit distance, by which an error suggests a known word. */
#ifndef CONTRACT_COMPILER_SPELLING_H
#define CONTRACT_COMPILER_SPELLING_H

/* Returns how many letters must be changed, removed, added or exchanged to turn `a` into `b`; 99 if one of
 * them has more than 63. */
int esi_spelling_distance(const char *a, const char *b);

/* Is `known` probably what was meant by `written`? */
int esi_spelling_is_near(const char *written, const char *known);

#endif
