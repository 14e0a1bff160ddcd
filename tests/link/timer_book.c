/* timer_book.c - proves the book of a wheel's timers: random changes, compared with a plain list. */
#include <string.h>
#include "story.h"
#include "base/random.h"
#include "link/timer_book.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

enum { MOST = 5000 };

static struct esi_timer_book book;
static struct esi_message *in[MOST]; /* the timers that the book should hold */
static int in_count;

static void add(uint64_t reference, uint64_t receiver)
{
    struct esi_message *block = esi_message_new(sizeof(struct esi_timer));
    if (!EXPECT(block))
        return;
    block->timer = reference;
    block->to = receiver;
    EXPECT(esi_book_add(&book, block));
    in[in_count++] = block;
}

static void take(int index)
{
    struct esi_message *p = in[index];
    esi_book_remove(&book, p);
    EXPECT(esi_book_find(&book, esi_timer_of(p)->slot, p->timer) == NULL);
    in[index] = in[--in_count];
    esi_message_free(p);
}

/* The book finds each timer by its reference and by no other, and has the expected number of timers for
 * each receiver. */
static void check(uint64_t receivers)
{
    static int expected[2 * MOST], seen[2 * MOST];
    memset(expected, 0, sizeof expected);
    memset(seen, 0, sizeof seen);
    for (int i = 0; i < in_count; i++) {
        struct esi_message *p = in[i];
        EXPECT(esi_book_find(&book, esi_timer_of(p)->slot, p->timer) == p);
        EXPECT(esi_book_find(&book, esi_timer_of(p)->slot, p->timer + 1) == NULL);
        expected[p->to]++;
    }
    uint32_t slot = 0, count = 0;
    for (struct esi_message *p; (p = esi_book_next(&book, &slot)); count++)
        seen[p->to]++;
    EXPECT(count == (uint32_t)in_count);
    EXPECT(esi_book_find(&book, slot, 1) == NULL && esi_book_find(&book, UINT32_MAX, 1) == NULL);
    for (uint64_t receiver = 0; receiver < receivers; receiver++) {
        struct esi_message *p = receiver ? esi_book_find_for(&book, receiver) : NULL;
        EXPECT(seen[receiver] == expected[receiver]);
        EXPECT(!receiver || (p != NULL) == (expected[receiver] > 0));
        EXPECT(!p || p->to == receiver);
    }
}

/* The book grows to `most` timers and shrinks to none, three times. The second time it is trimmed between
 * the changes. */
static void lives(uint64_t seed, int most, uint64_t receivers)
{
    struct esi_random random;
    uint64_t reference = 1;
    esi_random_seed(&random, seed);
    for (int time = 0; time < 3; time++) {
        for (int grows = 1; grows >= 0; grows--)
            for (int step = 0; grows ? in_count < most : in_count > 0; step++) {
                bool is_more = esi_random_below(&random, 4) < (grows ? 3 : 1);
                if (in_count == 0 || (is_more && in_count < most))
                    add(reference++, esi_random_below(&random, receivers));
                else
                    take((int)esi_random_below(&random, (uint64_t)in_count));
                if (time == 1 && step % 7 == 0)
                    esi_book_trim(&book);
                if (step % 997 == 0)
                    check(receivers);
            }
        check(receivers);
    }
    esi_book_clear(&book);
    check(receivers);
}

/* The calls are made inside the runtime, since blocks come from its pools. */
static void lives_with_few_and_with_many_receivers(void)
{
    esi_enter();
    lives(1, 100, 2);
    lives(2, MOST, 5);
    lives(3, MOST, 2 * MOST);
    esi_leave();
}

static void a_book_finds_what_is_in_it_by_reference_and_by_receiver(void **state)
{
    (void)state;
    play_real(lives_with_few_and_with_many_receivers);
}

static void ends_receivers(void)
{
    esi_enter();
    for (uint64_t i = 0; i < 3000; i++)
        add(i + 1, i % 1000 + 1);
    for (uint64_t receiver = 1; receiver <= 1000; receiver++) {
        int count = 0;
        for (struct esi_message *p; (p = esi_book_find_for(&book, receiver)); count++) {
            esi_book_remove(&book, p);
            esi_message_free(p);
        }
        EXPECT(count == 3);
    }
    uint32_t slot = 0;
    EXPECT(esi_book_next(&book, &slot) == NULL);
    in_count = 0;
    esi_book_clear(&book);
    esi_leave();
}

static void a_receivers_timers_can_be_taken_one_after_the_other(void **state)
{
    (void)state;
    play_real(ends_receivers);
}

static void trims_around_a_survivor(void)
{
    esi_enter();
    for (int round = 0; round < 2; round++) {
        while (in_count < MOST)
            add((uint64_t)in_count + 1, (uint64_t)in_count + 1);
        EXPECT(book.slots.count == MOST / 512 + 1);
        while (in_count > 1)
            take(in_count - 2);
        while (esi_book_trim(&book))
            check(MOST + 1);
        uint32_t pages = book.buckets.count;
        for (uint32_t i = 0; i < book.slots.count; i++)
            pages += book.slots.pages[i] != NULL;
        EXPECT(pages <= 3); /* the buckets, the survivor's slot, and the slots that were never used */
    }
    take(0);
    esi_book_clear(&book);
    esi_leave();
}

static void a_trim_frees_the_pages_without_timers(void **state)
{
    (void)state;
    play_real(trims_around_a_survivor);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_book_finds_what_is_in_it_by_reference_and_by_receiver),
        cmocka_unit_test(a_trim_frees_the_pages_without_timers),
        cmocka_unit_test(a_receivers_timers_can_be_taken_one_after_the_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
