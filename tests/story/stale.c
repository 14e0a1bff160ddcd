/* stale.c - a process that uses a term after the end of its memory ends, and its reason says what to do
 * instead.
 *
 * The test is compiled with and without optimization, since the library finds literals in different ways. */
#include <pthread.h>
#include "story.h"
#include "platform/sanitize.h"
#include "proc/fault/report.h"
#include "proc/mailbox/quarantine.h"
#include "os_process.h"

ES_ATOMS(direct, n);

/* Does the process of `ref` end with {What, Sentence}, and does the sentence give advice? */
static bool ends_with_advice(es_ref ref, es_atom what)
{
    es_bin why = {NULL, 0};
    bool is_told = false;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, ref, es_am_process, ES_ANY, ES_TUPLE(what, &why)))
            is_told = memmem(why.data, why.size, "es_keep", 7) != NULL;
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
    return is_told;
}

/* ---- literals ---- */

static __attribute__((noinline)) es_literal returned(int64_t number)
{
    return ES_TUPLE(direct, number, "a text", number);
}

static __attribute__((noinline)) es_term lent(int64_t number)
{
    return es_lend(ES_LIST(number, number, number));
}

static void sends_a_returned_literal(void)
{
    es_send(es_self(), returned(1));
}

static void sends_one_within_another(void)
{
    es_send(es_self(), ES_TUPLE(n, returned(1)));
}

static void sends_what_was_lent_to_its_caller(void)
{
    es_send(es_self(), lent(1));
}

static void calls_with_a_returned_literal(void)
{
    es_drop(es_call(es_self(), returned(1), 0));
}

static void spawns_with_a_returned_literal(void)
{
    es_spawn(exits, returned(1));
}

static void exits_with_a_returned_literal(void)
{
    es_exit(returned(1));
}

/* clang inlines this function when it optimizes, and gives no warning. (gcc warns: tests/compile.
 * AddressSanitizer finds the error first.) */
static es_literal small(int64_t number)
{
    return ES_TUPLE(direct, number);
}

static void sends_a_literal_of_an_inlined_function(void)
{
#if (defined(__clang__) && !ESI_ASAN) || !defined(__OPTIMIZE__)
    es_send(es_self(), small(1));
#else
    (void)small;
    es_send(es_self(), returned(1));
#endif
}

static void on_a_big_stack(void *unused)
{
    (void)unused;
    sends_a_returned_literal();
}

static void sends_a_returned_literal_from_a_big_stack(void)
{
    (void)!es_on_big_stack(1 << 20, on_a_big_stack, NULL);
}

STORY(a_process_that_uses_a_literal_of_a_function_that_has_returned_ends_and_is_told_why, "")
{
    void (*const mistakes[])(void) = {sends_a_returned_literal,
                                      sends_one_within_another,
                                      sends_what_was_lent_to_its_caller,
                                      calls_with_a_returned_literal,
                                      spawns_with_a_returned_literal,
                                      exits_with_a_returned_literal,
                                      sends_a_literal_of_an_inlined_function,
                                      sends_a_returned_literal_from_a_big_stack};
    for (unsigned i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
        es_ref ref;
        es_spawn_monitor(&ref, mistakes[i]);
        EXPECT(ends_with_advice(ref, es_am_use_after_return));
    }
}

static __attribute__((noinline)) void sends_the_box(const uint64_t *words)
{
    es_send(es_self(), (es_term){esi_word_of_box(words)});
}

/* Makes with each compiler what clang leaves of the literal of an inlined function: see esi_written().
 * AddressSanitizer could move the words off the stack. */
static __attribute__((noinline, no_sanitize("address"))) void sends_a_literal_that_is_marked_as_freed(void)
{
    const uint64_t words[2] = {ESI_FREED, ESI_FREED};
    uint64_t const *volatile box = words;
    sends_the_box(box);
}

STORY(a_freed_term_on_the_stack_is_told_as_a_literal_and_not_as_a_message, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, sends_a_literal_that_is_marked_as_freed);
    EXPECT(ends_with_advice(ref, es_am_use_after_return));
}

/* Uses a literal of the current function, which is valid, and then one of a function that has returned. */
static void *uses_literals(void *unused)
{
    (void)unused;
    if (es_is_tuple(es_lend(ES_TUPLE(direct, 1))))
        fputs("one lives\n", stderr);
    fprintf(stderr, "%llx is used\n", (unsigned long long)es_lend(returned(1)).w);
    _exit(0);
}

static void uses_literals_in_a_thread(void)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, uses_literals, NULL), 0);
    pthread_join(thread, NULL);
}

static void uses_literals_in_the_first_thread(void)
{
    uses_literals(NULL);
}

CASE(a_thread_that_is_no_process_ends_the_program_and_says_why, 1, "")
{
    void (*const ways[])(void) = {uses_literals_in_the_first_thread, uses_literals_in_a_thread};
    for (int i = 0; i < 2; i++) {
        char said[400] = "";
        const int status = run_os_process(ways[i], said, sizeof said);
        assert_non_null(strstr(said, "one lives"));
        assert_non_null(strstr(said, "es_keep"));
        assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    }
}

static void sends_what_it_was_lent(void *lent_term)
{
    es_send(es_self(), *(es_term *)lent_term);
    es_send(es_self(), ES_TUPLE(n, *(es_term *)lent_term));
}

static es_next sends_on_and_stops(void *state, es_term message)
{
    es_term to = es_tuple_get(message, 0);
    (void)state;
    es_send(to, message);
    sends_what_it_was_lent(&message);
    return ES_STOP;
}

static void reacts_to_one(void)
{
    es_react(sends_on_and_stops, NULL);
}

/* The terms are in the caller's frames, on another stack, and in the mailbox. */
STORY(a_term_that_lives_may_be_sent_from_wherever_it_lies, "")
{
    es_term literal = es_lend(ES_TUPLE(direct, "a text")), message;
    sends_what_it_was_lent(&literal);
    EXPECT(es_on_big_stack(1 << 20, sends_what_it_was_lent, &literal) == ES_OK);
    for (int i = 0; i < 2; i++) {
        EXPECT(got(ES_TUPLE(direct, "a text")));
        EXPECT(got(ES_TUPLE(n, ES_TUPLE(direct, "a text"))));
    }
    es_send(es_spawn(reacts_to_one), ES_TUPLE(es_self(), direct));
    es_receive {
        es_case(&message)
            es_send(es_self(), ES_TUPLE(n, message));
    }
    EXPECT(got(ES_TUPLE(n, ES_TUPLE(es_self(), direct))));
    EXPECT(is_quiet());
}

/* ---- messages ---- */

static es_term kept;

static void keeps_what_it_receives(void)
{
    es_send(es_self(), ES_TUPLE(n, ES_TUPLE(direct, ES_LIST(1, 2), "a text")));
    es_receive {
        es_case(ES_TUPLE(n, &kept)) {
        }
    }
}

static void keeps_a_list(void)
{
    es_send(es_self(), ES_LIST(1, 2));
    es_receive {
        es_case(&kept) {
        }
    }
}

static void sends_what_it_kept(void)
{
    keeps_what_it_receives();
    es_send(es_self(), kept);
}

static void sends_a_kept_list_in_a_tuple(void)
{
    keeps_a_list();
    es_send(es_self(), ES_TUPLE(n, kept));
}

static void matches_what_it_kept(void)
{
    keeps_what_it_receives();
    EXPECT(!es_match(kept, ES_TUPLE(direct, ES_ANY, ES_ANY)));
}

static void matches_a_kept_list(void)
{
    es_term head, tail;
    keeps_a_list();
    EXPECT(!es_match(kept, ES_CONS(&head, &tail)));
}

static void takes_a_kept_list_apart(void)
{
    es_term head, tail;
    keeps_a_list();
    EXPECT(!es_get_cons(kept, &head, &tail));
}

static void takes_an_element_of_what_it_kept(void)
{
    keeps_what_it_receives();
    EXPECT(es_is_none(es_tuple_get(kept, 0)));
}

static void prints_what_it_kept(void)
{
    char text[100];
    keeps_what_it_receives();
    es_print(text, sizeof text, es_lend(ES_TUPLE(n, kept)));
}

static void compares_what_it_kept(void)
{
    keeps_what_it_receives();
    EXPECT(!es_equal(kept, es_lend(ES_TUPLE(direct, 1))));
}

static void uses_what_it_dropped(void)
{
    kept = es_keep(ES_TUPLE(direct, 1));
    es_drop(kept);
    es_send(es_self(), kept);
}

static void mistakes_with_what_was_kept(void)
{
    void (*const mistakes[])(void) = {
        sends_what_it_kept,  sends_a_kept_list_in_a_tuple, matches_what_it_kept,
        matches_a_kept_list, takes_a_kept_list_apart,      takes_an_element_of_what_it_kept,
        prints_what_it_kept, compares_what_it_kept,        uses_what_it_dropped};
    for (unsigned i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
        es_ref ref;
        es_spawn_monitor(&ref, mistakes[i]);
        if (!EXPECT(ends_with_advice(ref, es_am_use_after_free)))
            printf("mistake %u was not told\n", i);
    }
}

/* This sets what ES_POISON=1 in the environment sets. */
CASE(with_a_quarantine_a_process_that_uses_a_term_that_was_freed_ends_and_is_told_why, 1, "")
{
    esi_quarantine_is_on = true;
    play(mistakes_with_what_was_kept);
    esi_quarantine_is_on = false;
}

/* ---- objects that were given away ---- */

typedef struct {
    int64_t number;
    uint8_t bytes[5000];
} gift;
ES_STRUCT(gift, number, bytes);

static void takes_gifts(void)
{
    for (;;)
        es_receive {
            es_case_struct(gift, g)
                EXPECT(g->number == 7 && g->bytes[4999] == 8);
            es_case(never_sent)
                return;
        }
}

/* Hides from the compiler, which would refuse this, that it is the same memory. */
static gift *same(gift *g)
{
    __asm__("" : "+r"(g));
    return g;
}

static void gives_and_writes(es_term to)
{
    es_pid pid;
    gift *g = es_new(gift), *kept = same(g);
    g->number = 7;
    g->bytes[4999] = 8;
    EXPECT(es_get_pid(to, &pid));
    es_give(pid, g);
    kept->bytes[4999] = 9;
}

static void gives_twice(es_term to)
{
    es_pid pid;
    gift *g = es_new(gift), *kept = same(g);
    g->number = 7;
    g->bytes[4999] = 8;
    EXPECT(es_get_pid(to, &pid));
    es_give(pid, g);
    es_give(pid, kept);
}

static void frees_and_reads(es_term to)
{
    gift *g = es_new(gift), *kept = same(g);
    (void)to;
    es_free(g);
    EXPECT(kept->number != 7);
}

static void mistakes_with_gifts(void)
{
    static void (*const mistakes[])(es_term) = {gives_and_writes, gives_twice, frees_and_reads};
    es_atom expected[] = {es_am_signal, es_am_use_after_give, es_am_signal};
    es_pid taker = es_spawn(takes_gifts);
    for (int i = 0; i < 3; i++) {
        es_ref ref;
        es_term reason;
        es_spawn_monitor(&ref, mistakes[i], taker);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
                EXPECT(es_is(es_tuple_get(reason, 0), expected[i]));
    }
    EXPECT(es_is_alive(taker));
    es_send(taker, never_sent);
}

CASE(with_a_quarantine_a_process_that_touches_what_it_gave_away_has_a_fault, 1, "CHN-16")
{
    esi_quarantine_is_on = true;
    play_real(mistakes_with_gifts);
    esi_quarantine_is_on = false;
}

static char report[8192];

static void keep_report(const char *text, size_t length)
{
    snprintf(report, sizeof report, "%.*s", (int)length, text);
}

static __attribute__((noinline)) void hands_over(gift *g)
{
    EXPECT(es_give(es_self(), g) == ES_OK);
}

static __attribute__((noinline)) void writes_too_late(void)
{
    gift *g = es_new(gift);
    volatile gift *kept = same(g);
    hands_over(g);
    kept->number = 1;
}

static void one_late_write(void)
{
    es_ref ref;
    es_spawn_monitor(&ref, writes_too_late);
    EXPECT(got_down(ref, ES_ANY, ES_ANY));
}

/* Does the line of the report that begins with `field` name `function`? */
static bool is_named(const char *field, const char *function)
{
    const char *line = strstr(report, field);
    return line && memmem(line, strcspn(line + 1, "\n"), function, strlen(function));
}

CASE(the_report_of_such_a_fault_names_the_use_and_the_gift, 1, "CHN-16")
{
    esi_quarantine_is_on = true;
    esi_report_configure(); /* no report is suppressed */
    esi_report_set_sink(keep_report);
    play_real(one_late_write);
    esi_report_set_sink(NULL);
    esi_quarantine_is_on = false;
    if (!is_named("\n  at ", "writes_too_late") || !is_named("\n  given at ", "hands_over"))
        fail_msg("a place is missing in:\n%s", report);
}

CASE(a_debug_build_has_the_quarantine_unless_the_environment_says_otherwise, 1, "")
{
    assert_true(esi_quarantine_is_wanted(NULL, true) && esi_quarantine_is_wanted("", true));
    assert_true(esi_quarantine_is_wanted("1", false));
    assert_false(esi_quarantine_is_wanted(NULL, false) || esi_quarantine_is_wanted("0", true));
}
