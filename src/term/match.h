/* term/match.h - the first half of a match, for callers that have more to decide before they write variables. */
#ifndef TERM_MATCH_H
#define TERM_MATCH_H

#include "term/bindings.h"

/* Returns whether `term` matches, and appends the new values of the variables to `bindings`. Any thread. */
bool esi_match_decide(uint64_t term, uint64_t pattern, struct esi_bindings *bindings);

/* Returns whether `term` matches, and writes no variable. It reads them, so an invalid pointer faults before the
 * caller acts on the result. Any thread. */
bool esi_match_test(uint64_t term, uint64_t pattern);

/* As esi_match_any() for two terms and their patterns: binds the variables only if both match. Any thread. */
bool esi_match_both(const uint64_t terms[2], const uint64_t patterns[2]);

/* Returns the bindings that esi_match_saving() has saved. */
static inline struct esi_binding *esi_old_bindings(struct esi_old_values *saved)
{
    return saved->count > ESI_SAVED_FEW ? saved->many : saved->few;
}

/* Returns memory of the calling process for esi_match_saving(), or ends the process. The module proc sets it once,
 * before there are threads. */
extern void *(*esi_match_allocate)(size_t bytes);

#endif
