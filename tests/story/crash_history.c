/* tests/story/crash_history.c - a reader of the crash history gets the text that the reason had at the crash. */
#include "proc/fault/crash_history.h"
#include <engset/binary.h>
#include <string.h>
#include "expect.h"
#include "proc/schedule/schedule.h"
#include "term/copy.h"
#include "term/print.h"

static struct esi_crash crashes[ESI_CRASHES_KEPT];
static char expected[sizeof crashes->reason];

static void record(es_term reason, bool is_reported)
{
    struct esi_text text;
    esi_text_init(&text, expected, sizeof expected);
    esi_print_short(&text, reason);
    esi_crash_history_add(esi_enter(), reason, NULL, is_reported);
    esi_leave();
}

static void expect_newest(void)
{
    int64_t total;
    for (int reading = 0; reading < 2; reading++) {
        EXPECT(esi_crash_history_read(crashes, &total) > 0);
        EXPECT_TEXT(crashes[0].reason, expected);
    }
}

/* As a literal, and as a copy that is freed before the reading. */
static void expect_kept(es_term reason)
{
    record(reason, false);
    expect_newest();
    const es_term copy = es_keep(reason);
    record(copy, true);
    es_drop(copy);
    expect_newest();
}

REAL_STORY(each_kind_of_reason_is_read_as_it_was, 1, "")
{
    const es_pid remote = {.id = 7, .node = 3};
    expect_kept(es_lend(es_am_timeout));
    expect_kept(es_lend(ES_TUPLE(-1, 2.5, INT64_MIN, UINT64_MAX, es_self(), remote, es_make_ref())));
    expect_kept(es_lend(ES_LIST(ES_MAP(1, "one", 2, ES_TUPLE("")), es_nil(), "\033[2J")));
    expect_kept(es_lend(ES_TUPLE(ES_BINARY("a", ES_UINT(16, 2)))));
}

/* Such bytes may be those of a module that is unloaded. */
REAL_STORY(the_history_refers_to_no_bytes_of_a_reason_of_any_size, 1, "")
{
    const int64_t binaries = esi_shared_live();
    char bytes[600];
    for (size_t size = 0; size <= sizeof bytes; size++) {
        memset(bytes, 'a' + (int)(size % 26), sizeof bytes);
        expect_kept(es_lend(ES_TUPLE(size, es_bytes(bytes, size), ES_LIST(1))));
        record(es_lend(ES_TUPLE(es_bytes(bytes, size))), false);
        memset(bytes, 0, sizeof bytes);
        EXPECT_INT(esi_shared_live(), binaries);
        expect_newest();
    }
}

REAL_STORY(a_large_reason_replaces_a_small_one_that_nobody_has_read, 1, "")
{
    static const char large[1000];
    for (int i = 0; i < ESI_CRASHES_KEPT; i++)
        record(es_lend(ES_TUPLE(i)), false);
    record(es_lend(es_bytes(large, sizeof large)), false);
    expect_newest();
    EXPECT_TEXT(crashes[1].reason, "{255}");
    EXPECT_TEXT(crashes[2].reason, "{254}");
}

/* The levels share their elements: a walk through all 32^8 would not end. */
REAL_STORY(a_huge_reason_is_printed_only_as_far_as_it_is_kept, 1, "")
{
    enum { DEPTH = 8, WIDTH = 32 };
    uint64_t levels[DEPTH][1 + WIDTH];
    es_term reason = es_nil();
    for (int level = 0; level < DEPTH; level++) {
        levels[level][0] = ESI_HEADER(ESI_TUPLE, WIDTH);
        for (int i = 1; i <= WIDTH; i++)
            levels[level][i] = reason.w;
        reason.w = esi_word_of_box(levels[level]);
    }
    record(reason, false);
    expect_newest();
    EXPECT_INT(strlen(expected), sizeof expected - 1);
}
