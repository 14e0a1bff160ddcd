/* term/lending.c - finds out whether a match gives the program a pointer into the term. In a guarded build, a message
 * needs a quarantine only then. */
#include <engset/match.h>

enum { DEPTH_MAX = 32 }; /* each cell of a list counts as a level */

/* In doubt this is true. It does not ask whether the match succeeds. */
static bool match_may_lend(uint64_t term, uint64_t pattern, int depth)
{
    if (esi_tag(pattern) == ESI_TAG_BINDER)
        return esi_binder_may_lend(term, *(const uint64_t *)(uintptr_t)(pattern - ESI_TAG_BINDER));
    if (depth == DEPTH_MAX || esi_is_box(pattern, ESI_MAP_LITERAL))
        return true;
    if (esi_tag(pattern) == ESI_TAG_CONS && esi_tag(term) == ESI_TAG_CONS)
        return match_may_lend(esi_cons(term)[0], esi_cons(pattern)[0], depth + 1) ||
               match_may_lend(esi_cons(term)[1], esi_cons(pattern)[1], depth + 1);
    if (!esi_is_box(pattern, ESI_TUPLE) || !esi_is_box(term, ESI_TUPLE))
        return false;
    const uint64_t *have = esi_box(term), *want = esi_box(pattern);
    if (have[0] != want[0])
        return false;
    for (uint64_t i = esi_header_count(want[0]); i > 0; i--) {
        if (esi_word_is_pointer(have[i]) && match_may_lend(have[i], want[i], depth + 1))
            return true;
    }
    return false;
}

bool esi_match_lending(uint64_t term, uint64_t pattern, bool *has_lent)
{
    if (!*has_lent)
        *has_lent = match_may_lend(term, pattern, 0);
    return esi_match_any(term, pattern);
}
