/* message_copy.c - proves which terms take the fast paths of the copy, and that all paths give the same term. */
#include <math.h>
#include <engset/binary.h>
#include "proc/mailbox/block.h"
#include "term/simple.h"
#include "watch.h"

enum { WORDS_MAX = 128, UNWRITTEN = 0xa5 };

static const uint8_t bytes[ESI_BIN_INLINE_MAX + 1] =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+/";
static const es_ref ref = {.id = 8, .pid = 16, .first = 24, .word_count = 5};

/* Checks a term alone, and at each place of a tuple. */
static void each_form(void (*check)(es_term), es_literal part)
{
    check(es_lend(part));
    check(es_lend(ES_TUPLE(part)));
    check(es_lend(ES_TUPLE(part, 1)));
    check(es_lend(ES_TUPLE(es_am_ok, part)));
    check(es_lend(ES_TUPLE(es_am_ok, ES_TUPLE(0.5, part), ES_NIL, part, "end")));
}

static void each_simple(void (*check)(es_term))
{
    const uint32_t node = (uint32_t)(es_am_ok.w >> 3);
    const es_pid remote = {.id = 8, .node = node, .creation = 3};
    const es_port port = {.id = 16, .node = node, .creation = 3};
    const uint64_t three_bits[] = {ESI_HEADER(ESI_BIN, 1), 3, 0xa0};
    const uint64_t huge[] = {ESI_HEADER(ESI_BIG_PLUS, 3), 8, 0, 16};
    each_form(check, ES_T(1.5));
    each_form(check, ES_T(-0.0));
    each_form(check, ES_T(INT64_MIN));
    each_form(check, ES_T(UINT64_MAX));
    each_form(check, (es_literal){esi_word_of_box(huge)});
    each_form(check, ES_T(ref));
    each_form(check, ES_T(remote));
    each_form(check, ES_T(port));
    each_form(check, ES_TUPLE());
    each_form(check, ES_TUPLE(es_am_ok, 1, ES_NIL));
    each_form(check, ES_TUPLE(1, ES_TUPLE(2.5)));
    each_form(check, (es_literal){esi_word_of_box(three_bits)});
    each_form(check, ES_BINARY(ES_UINT(8, 1), ES_UINT(16, 515)));
    for (size_t size = 0; size <= ESI_BIN_INLINE_MAX; size++)
        each_form(check, ES_T(es_bytes(bytes, size)));
}

static void each_other(void (*check)(es_term))
{
    each_form(check, ES_LIST(1, 2.5));
    each_form(check, ES_MAP(es_am_ok, 2.5));
    each_form(check, ES_T(es_bytes(bytes, sizeof bytes)));
    const es_literal inner = ES_TUPLE(ES_TUPLE(1));
    each_form(check, ES_TUPLE(ES_TUPLE(ES_TUPLE(inner))));
}

static void each_invalid(void (*check)(es_term))
{
    int variable;
    each_form(check, ES_T(INFINITY));
    each_form(check, ES_T(NAN));
    each_form(check, ES_ANY);
    each_form(check, ES_T(&variable));
    each_form(check, ES_T(es_none()));
}

static void check_simple(es_term term)
{
    uint64_t first[WORDS_MAX], second[WORDS_MAX];
    size_t words = 0;
    assert_int_equal(esi_term_measure(term, &words), ES_OK);
    assert_int_equal(esi_simple_words(term), words);
    memset(first, UNWRITTEN, sizeof first);
    assert_ptr_equal(esi_simple_copy(term, first), first + words);
    assert_int_equal(first[words], first[WORDS_MAX - 1]);
    /* No byte of the copy is left from before. */
    memcpy(second, first, sizeof second);
    memset(first, 0, sizeof first);
    esi_simple_copy(term, first);
    assert_memory_equal(first, second, words * sizeof *first);
    /* The second copy outlives its source. */
    esi_simple_copy((es_term){esi_word_of_box(first)}, second);
    memset(first, UNWRITTEN, sizeof first);
    assert_true(es_equal((es_term){esi_word_of_box(second)}, term));
}

static void check_not_simple(es_term term)
{
    assert_int_equal(esi_simple_words(term), 0);
}

TEST(test_numbers_references_short_binaries_and_their_tuples_are_simple)
{
    each_simple(check_simple);
}

TEST(test_other_terms_and_freed_memory_are_left_to_the_general_copy)
{
    const uint64_t freed[] = {ESI_FREED, ESI_FREED};
    each_other(check_not_simple);
    each_invalid(check_not_simple);
    each_form(check_not_simple, (es_literal){esi_word_of_box(freed)});
}

/* ---- in a process, which has a pool cache ---- */

/* What was wrong, and with which term. cmocka cannot leave the stack of a process. */
static char failure[300];

static void require(bool condition, const char *what, es_term term)
{
    if (condition)
        return;
    const int length = snprintf(failure, sizeof failure, "%s: ", what);
    es_print(failure + length, sizeof failure - (size_t)length, term);
    es_exit(es_am_normal);
}

static void check_block(es_term term)
{
    size_t words = 0;
    require(esi_term_measure(term, &words) == ES_OK, "measure", term);
    for (size_t payload = 0; payload <= 3; payload++) {
        struct esi_message *block = NULL;
        esi_enter();
        const es_err error = esi_message_copy_behind_here(8 * payload, term, &block);
        esi_leave();
        require(error == ES_OK, "copy", term);
        memset(block->words, UNWRITTEN, 8 * payload);
        require(es_equal(block->term, term), "term", term);
        require(block->tag == esi_term_tag(term), "tag", term);
        require(esi_message_block_bytes(block) == sizeof *block + 8 * (payload + words), "size", term);
        esi_enter();
        esi_message_free(block);
        esi_leave();
    }
}

static void check_refused(es_term term)
{
    struct esi_message *block;
    esi_enter();
    const es_err error = esi_message_copy(term, &block);
    esi_leave();
    require(error == ES_EINVAL, "not refused", term);
}

static void copies_all(void *unused)
{
    (void)unused;
    each_form(check_block, ES_T(7));
    each_form(check_block, ES_T(es_am_ok));
    each_form(check_block, ES_T(es_self()));
    each_form(check_block, ES_NIL);
    uint64_t flat[WORDS_MAX];
    for (int arity = 1; arity < WORDS_MAX; arity++) {
        flat[0] = ESI_HEADER(ESI_TUPLE, arity);
        flat[arity] = arity == 1 ? es_am_ok.w : esi_word_of_small(arity);
        check_block((es_term){esi_word_of_box(flat)});
    }
    each_simple(check_block);
    each_other(check_block);
    each_invalid(check_refused);
}

TEST(test_each_path_gives_a_block_with_the_term_its_tag_and_its_size)
{
    assert_int_equal(es_run(copies_all, NULL, &(es_options){.schedulers = 1}), 0);
    assert_string_equal(failure, "");
}
