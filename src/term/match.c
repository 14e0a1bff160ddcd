/* match.c - matches any pattern, for the cases that engset/match.h does not do inline; and sorts map
 * literals. */
#undef ESI_RUNTIME /* treated as code of a program: the memory that it reads may be freed */
#include "term/match.h"

#include "base/assert.h"
#include "term/binary.h"
#include "term/build.h"
#include "term/compare.h"
#include "term/integer.h"
#include "term/stale.h"

/* A deeper pattern can only be a term inside a pattern. Such terms are compared without recursion. */
enum { PATTERN_DEPTH_MAX = 64 };

typedef int32_t __attribute__((may_alias)) any_i32;
typedef int64_t __attribute__((may_alias)) any_i64;
typedef uint32_t __attribute__((may_alias)) any_u32;
typedef uint64_t __attribute__((may_alias)) any_u64;

/* Not inline: the other kinds would pay for its frame. */
__attribute__((noinline)) static bool bind_narrow(uint64_t word, uint64_t kind, void *variable)
{
    struct esi_integer number;
    return esi_integer_of_term(word, &number) && esi_integer_store(number, kind, variable);
}

bool esi_bind(uint64_t word, uint64_t kind, void *variable)
{
    es_term term = {word};
    int64_t i;
    uint64_t u;
    switch (kind) {
    case ESI_BIND_TERM:
        *(es_term *)variable = term;
        return true;
    case ESI_BIND_ATOM:
        return es_get_atom(term, variable);
    case ESI_BIND_PID:
        return es_get_pid(term, variable);
    case ESI_BIND_REF:
        return es_get_ref(term, variable);
    case ESI_BIND_PORT:
        return es_get_port(term, variable);
    case ESI_BIND_BIN:
        return es_get_bin(term, variable);
    case ESI_BIND_BOOL:
        return es_get_bool(term, variable);
    case ESI_BIND_DOUBLE:
        return es_get_double(term, variable);
    case ESI_BIND_I32:
        if (!es_get_int64(term, &i) || i != (int32_t)i)
            return false;
        *(any_i32 *)variable = (int32_t)i;
        return true;
    case ESI_BIND_I64:
        if (!es_get_int64(term, &i))
            return false;
        *(any_i64 *)variable = i;
        return true;
    case ESI_BIND_U32:
        if (!es_get_uint64(term, &u) || u != (uint32_t)u)
            return false;
        *(any_u32 *)variable = (uint32_t)u;
        return true;
    case ESI_BIND_U64:
        if (!es_get_uint64(term, &u))
            return false;
        *(any_u64 *)variable = u;
        return true;
    case ESI_BIND_I8:
    case ESI_BIND_U8:
    case ESI_BIND_I16:
    case ESI_BIND_U16:
        return bind_narrow(word, kind, variable);
    case ESI_BIND_SEGMENTS:
        return esi_match_any(word,
                             (uintptr_t)variable + ESI_TAG_BINDER); /* for code that 0.8.0 has compiled */
    default:
        esi_panic(__FILE__, __LINE__, "a binder is of a known kind");
    }
}

static bool match(uint64_t word, uint64_t pattern, unsigned depth, struct esi_bindings *bindings);

ESI_INLINE bool match_variable(uint64_t word, uint64_t kind, void *variable, struct esi_bindings *bindings)
{
    esi_cell *value = esi_bindings_append(bindings, variable, kind);
    return value && esi_bind_cell(word, kind, value);
}

/* Matches an element. The common kinds of binders are constants here, so that they need no table. */
ESI_INLINE bool match_word(uint64_t word, uint64_t pattern, unsigned depth, struct esi_bindings *bindings)
{
    if (esi_tag(pattern) != ESI_TAG_BINDER) {
        if (esi_word_is_pointer(pattern))
            return match(word, pattern, depth, bindings);
        return word == pattern || pattern == ESI_ANY_WORD;
    }
    const struct esi_wanted binder = esi_wanted(pattern);
    if (binder.kind == ESI_BIND_TERM)
        return match_variable(word, ESI_BIND_TERM, binder.variable, bindings);
    if (binder.kind == ESI_BIND_I64)
        return match_variable(word, ESI_BIND_I64, binder.variable, bindings);
    if (binder.kind == ESI_BIND_PID)
        return match_variable(word, ESI_BIND_PID, binder.variable, bindings);
    if (binder.kind == ESI_BIND_SEGMENTS)
        return esi_binary_match(word, binder.variable, bindings);
    esi_cell *value = esi_bindings_append(bindings, binder.variable, binder.kind);
    return value && esi_bind(word, binder.kind, value);
}

/* `want` must be the box of a tuple. */
ESI_INLINE bool match_tuple(uint64_t word, const uint64_t *want, unsigned depth,
                            struct esi_bindings *bindings)
{
    const uint64_t *have = esi_box(word);
    if (esi_tag(word) != ESI_TAG_BOX || word == 0)
        return false;
    if (have[0] != want[0])
        return esi_is_other(word, have[0]);
    const uint64_t count = esi_header_count(want[0]);
    for (uint64_t i = 1; i <= count; i++) {
        if (!match_word(have[i], want[i], depth, bindings))
            return false;
    }
    return true;
}

static bool match_map(uint64_t word, const uint64_t *want, unsigned depth, struct esi_bindings *bindings)
{
    es_term map = {word};
    uint64_t count = esi_header_count(want[0]);
    if (!es_is_map(map) || es_map_size(map) < count)
        return false;
    for (uint64_t i = 0; i < count; i++) {
        es_term key = {want[1 + i]}, value = es_map_get(map, key);
        if (es_is_none(value) || !match_word(value.w, want[1 + count + i], depth, bindings))
            return false;
    }
    return true;
}

static bool match_list(uint64_t word, uint64_t pattern, unsigned depth, struct esi_bindings *bindings)
{
    for (; esi_tag(pattern) == ESI_TAG_CONS; pattern = esi_cons(pattern)[1]) {
        if (esi_tag(word) != ESI_TAG_CONS)
            return false;
        if (word == pattern)
            return true;
        if (!match_word(esi_cons(word)[0], esi_cons(pattern)[0], depth + 1, bindings))
            return false;
        word = esi_cons(word)[1];
    }
    return match_word(word, pattern, depth, bindings);
}

/* `pattern` is a box or a list cell. */
static bool match(uint64_t word, uint64_t pattern, unsigned depth, struct esi_bindings *bindings)
{
    if (pattern == 0 || word == 0)
        return false;
    if (word == pattern)
        return true;
    if (depth < PATTERN_DEPTH_MAX) {
        if (esi_tag(pattern) == ESI_TAG_CONS)
            return match_list(word, pattern, depth, bindings);
        const uint64_t *want = esi_box(pattern);
        if (esi_header_kind(want[0]) == ESI_TUPLE)
            return match_tuple(word, want, depth + 1, bindings);
        if (esi_header_kind(want[0]) == ESI_MAP_LITERAL)
            return match_map(word, want, depth + 1, bindings);
    }
    return es_equal((es_term){word}, (es_term){pattern});
}

ESI_INLINE bool match_whole(uint64_t term, uint64_t pattern, struct esi_bindings *bindings)
{
    /* The pattern is nearly always a tuple. */
    if (esi_is_box(pattern, ESI_TUPLE))
        return match_tuple(term, esi_box(pattern), 1, bindings);
    if (esi_term_is_freed(term))
        return esi_is_other(term, ESI_FREED);
    return match_word(term, pattern, 0, bindings);
}

bool esi_match_decide(uint64_t term, uint64_t pattern, struct esi_bindings *bindings)
{
    return match_whole(term, pattern, bindings);
}

struct several {
    const uint64_t *terms, *patterns;
    size_t count;
    bool binds;
};

static bool several_attempt(struct esi_bindings *bindings, void *context)
{
    const struct several *several = context;
    for (size_t i = 0; i < several->count; i++) {
        if (!esi_match_decide(several->terms[i], several->patterns[i], bindings))
            return false;
    }
    if (several->binds) {
        esi_bindings_commit(bindings);
        return true;
    }
    for (const struct esi_binding *binding = bindings->first; binding < bindings->next; binding++)
        (void)*(const volatile char *)binding->variable;
    return true;
}

bool esi_match_test(uint64_t term, uint64_t pattern)
{
    return esi_bindings_try(several_attempt, &(struct several){&term, &pattern, 1, false});
}

bool esi_match_both(const uint64_t terms[2], const uint64_t patterns[2])
{
    return esi_bindings_try(several_attempt, &(struct several){terms, patterns, 2, true});
}

void *(*esi_match_allocate)(size_t bytes);

struct saving_match {
    uint64_t term, pattern;
    struct esi_old_values *saved;
};

static bool saving_attempt(struct esi_bindings *bindings, void *context)
{
    const struct saving_match *match = context;
    if (!esi_match_decide(match->term, match->pattern, bindings))
        return false;
    struct esi_old_values *saved = match->saved;
    saved->count = (size_t)(bindings->next - bindings->first);
    if (saved->count > ESI_SAVED_FEW)
        saved->many = esi_match_allocate(saved->count * sizeof *saved->many);
    struct esi_binding *old = esi_old_bindings(saved);
    for (const struct esi_binding *binding = bindings->first; binding < bindings->next; binding++, old++) {
        old->variable = binding->variable;
        old->bytes = binding->bytes;
        memcpy(&old->value, binding->variable, binding->bytes);
        esi_binding_store(binding);
    }
    return true;
}

bool esi_match_saving(uint64_t term, uint64_t pattern, struct esi_old_values *saved)
{
    return esi_bindings_try(saving_attempt, &(struct saving_match){term, pattern, saved});
}

static __attribute__((noinline, cold)) bool match_many_variables(uint64_t term, uint64_t pattern)
{
    return esi_bindings_try(several_attempt, &(struct several){&term, &pattern, 1, true});
}

bool esi_match_any(uint64_t term, uint64_t pattern)
{
    struct esi_binding few[ESI_BINDINGS_FEW];
    struct esi_bindings bindings = {few, few, few + ESI_BINDINGS_FEW, false};
    if (!match_whole(term, pattern, &bindings))
        return bindings.is_full && match_many_variables(term, pattern);
    esi_bindings_commit(&bindings);
    return true;
}

/* Sorts the pairs in place, by insertion: literals have at most 16. */
void esi_map_sort(uint64_t *words)
{
    enum { PAIRS_MAX = 16 };
    uint64_t count = esi_header_count(words[0]), keys[PAIRS_MAX], values[PAIRS_MAX], kept = 0;
    esi_assert(count <= PAIRS_MAX);
    for (uint64_t i = 0; i < count; i++) {
        es_term key = {words[1 + 2 * i]};
        uint64_t at = kept;
        int order = 1;
        while (at > 0) {
            es_term other = {keys[at - 1]};
            order = esi_compare_keys(key, other);
            if (order >= 0)
                break;
            at--;
        }
        if (at > 0 && order == 0) {
            values[at - 1] = words[2 + 2 * i];
            continue;
        }
        memmove(keys + at + 1, keys + at, (size_t)(kept - at) * sizeof *keys);
        memmove(values + at + 1, values + at, (size_t)(kept - at) * sizeof *values);
        keys[at] = key.w;
        values[at] = words[2 + 2 * i];
        kept++;
    }
    words[0] = ESI_HEADER(esi_header_kind(words[0]), kept);
    memcpy(words + 1, keys, (size_t)kept * sizeof *keys);
    memcpy(words + 1 + kept, values, (size_t)kept * sizeof *values);
}
