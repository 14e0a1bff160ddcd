/* tests/proc/runq.c - the queue of runnable processes by itself: who is taken when. */
#include "case.h"
#include "proc/schedule/runq.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker.h"

enum { MANY = 8 };

static struct esi_process processes[MANY];
static struct esi_runq queue;

static int set_up(void **state)
{
    (void)state;
    esi_runq_init(&queue);
    for (int i = 0; i < MANY; i++) {
        processes[i] = (struct esi_process){.priority = ES_PRIORITY_NORMAL};
        esi_list_init(&processes[i].in_queue);
        atomic_store(&processes[i].since, esi_since_now());
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    memset(&queue, 0, sizeof queue);
    return 0;
}

static void put(int number)
{
    esi_runq_put(&queue, &processes[number]);
}

static void put_child(int number, uint64_t parent)
{
    processes[number].parent = parent;
    esi_runq_put_young(&queue, &processes[number]);
}

/* -1: nobody */
static int take(bool goes_on, bool *went_on)
{
    *went_on = goes_on;
    struct esi_process *p = esi_runq_take(&queue, went_on);
    return p ? (int)(p - processes) : -1;
}

static int take_relative(void)
{
    bool went_on;
    int number = take(true, &went_on);
    assert_true(went_on || number < 0);
    return number;
}

static int take_turn(void)
{
    bool went_on;
    int number = take(false, &went_on);
    assert_false(went_on);
    return number;
}

static void siblings_come_in_the_order_of_their_birth_and_before_who_was_born_earlier(void **state)
{
    (void)state;
    put_child(0, 100);
    put_child(1, 100);
    put_child(2, 100);
    assert_int_equal(take_relative(), 0);
    put_child(3, 200);
    put_child(4, 200);
    put_child(5, 100); /* one more of the first parent, which ran again */
    put_child(6, 100);
    const int expected[] = {5, 6, 3, 4, 1, 2};
    for (int i = 0; i < 6; i++)
        assert_int_equal(take_relative(), expected[i]);
    assert_int_equal(take_relative(), -1);
}

static void a_sibling_comes_in_front_when_the_last_born_has_been_taken(void **state)
{
    (void)state;
    put_child(0, 100);
    assert_int_equal(take_relative(), 0);
    put_child(1, 100);
    put_child(2, 100);
    assert_int_equal(take_relative(), 1);
    assert_int_equal(take_relative(), 2);
}

static void turns_begin_with_the_young_and_the_line_alternately(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        put(i);
    for (int i = 3; i < 6; i++)
        put_child(i, 100);
    const int expected[] = {3, 0, 4, 1, 5, 2};
    for (int i = 0; i < 6; i++)
        assert_int_equal(take_turn(), expected[i]);
    assert_int_equal(take_turn(), -1);
}

static void of_the_lines_the_young_go_on_only_while_nobody_higher_waits(void **state)
{
    (void)state;
    processes[0].priority = ES_PRIORITY_HIGH;
    put_child(1, 100);
    put(0);
    bool went_on;
    assert_int_equal(take(true, &went_on), 0);
    assert_false(went_on);
    assert_int_equal(take_relative(), 1);
    processes[0].priority = ES_PRIORITY_MAX;
    put_child(1, 100);
    put(0);
    assert_int_equal(take_turn(), 0);
    assert_int_equal(take_turn(), 1);
}

static void who_was_young_for_long_gets_into_the_line(void **state)
{
    (void)state;
    put(0);
    put_child(1, 100);
    atomic_store(&processes[1].since, esi_since_now() - 4);
    put_child(2, 200);
    put_child(3, 200);
    assert_int_equal(take_turn(), 2);
    assert_int_equal(take_turn(), 0);
    assert_int_equal(take_turn(), 3);
    put_child(4, 300);
    assert_int_equal(take_turn(), 1); /* it was the line's turn */
    assert_int_equal(take_turn(), 4);
}

static void a_thief_takes_half_from_the_line_first_and_then_the_oldest_of_the_young(void **state)
{
    (void)state;
    put(0);
    put_child(1, 100);
    put_child(2, 100);
    put_child(3, 200);
    put_child(4, 200);
    struct esi_list loot;
    esi_list_init(&loot);
    assert_int_equal(esi_runq_steal(&queue, &loot, 64), 3);
    const int expected[] = {0, 2, 1};
    for (int i = 0; i < 3; i++)
        assert_ptr_equal(esi_list_pop_front(&loot), &processes[expected[i]].in_queue);
    put_child(5, 200); /* others were taken meanwhile: perhaps its last sibling, so it comes in front */
    assert_int_equal(take_relative(), 5);
    assert_int_equal(take_relative(), 3);
    assert_int_equal(take_relative(), 4);
    assert_int_equal(esi_runq_steal(&queue, &loot, 64), 0);
}

static void test_processes_that_are_put_together_keep_their_order_and_priorities(void **state)
{
    (void)state;
    struct esi_list list;
    int32_t count;
    esi_list_init(&list);
    put(0);
    processes[2].priority = ES_PRIORITY_HIGH;
    for (int i = 1; i <= 3; i++)
        esi_list_push_back(&list, &processes[i].in_queue);
    assert_int_equal(esi_runq_put_all(&queue, &list, &count), 4);
    assert_int_equal(count, 3);
    assert_true(esi_list_is_empty(&list));
    assert_false(esi_runq_has_no_higher(&queue));
    const int expected[] = {2, 0, 1, 3, -1};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(take_turn(), expected[i]);
}

static void put_event(int number)
{
    struct esi_list list;
    int32_t count;
    const int32_t before = queue.length;
    esi_list_init(&list);
    esi_list_push_back(&list, &processes[number].in_queue);
    assert_int_equal(esi_runq_put_events(&queue, &list, &count), before + 1);
    assert_int_equal(count, 1);
}

/* Each digit is the number of a process. The queue is empty afterwards. */
static void expect_turns(const char *numbers)
{
    for (; *numbers; numbers++)
        assert_int_equal(take_turn(), *numbers - '0');
    assert_int_equal(take_turn(), -1);
    assert_true(esi_runq_is_counted(&queue));
}

/* An event wakes process `number` before each turn. Returns how many turns it gets before `other`. */
static int count_events_before(int number, int other)
{
    int count = 0;
    for (int taken; (taken = take_turn()) != other && count <= 100; count++) {
        assert_int_equal(taken, number);
        put_event(number);
    }
    return count;
}

static void test_events_and_the_line_take_rounds(void **state)
{
    (void)state;
    put(0);
    put(1);
    for (int i = 2; i < 6; i++)
        put_event(i);
    assert_int_equal(take_turn(), 2);
    put_event(6);
    expect_turns("345016");
}

static void test_one_round_of_events_goes_before_each_used_up_turn(void **state)
{
    (void)state;
    static struct esi_worker worker;
    for (int i = 0; i < 3; i++) {
        processes[i].last_worker = &worker;
        processes[i].budget = i == 2;
        put(i);
    }
    put_event(3);
    assert_int_equal(count_events_before(3, 0), 1);
    assert_int_equal(count_events_before(3, 1), 1);
    assert_int_equal(count_events_before(3, 2), 0);
}

static void test_events_keep_their_priorities(void **state)
{
    (void)state;
    processes[1].priority = ES_PRIORITY_LOW;
    processes[3].priority = ES_PRIORITY_HIGH;
    put(0);
    for (int i = 1; i <= 3; i++)
        put_event(i);
    expect_turns("3201");
}

static void test_events_count_as_normal_processes_beside_a_low_one(void **state)
{
    (void)state;
    processes[0].priority = ES_PRIORITY_LOW;
    put(0);
    put_event(1);
    assert_int_equal(count_events_before(1, 0), 7);
}

static void test_an_event_can_be_stolen_or_removed(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++)
        put_event(i);
    int64_t steps = MANY;
    assert_true(esi_runq_remove(&queue, &processes[1], &steps));
    struct esi_list loot;
    esi_list_init(&loot);
    assert_int_equal(esi_runq_steal(&queue, &loot, 64), 1);
    assert_ptr_equal(esi_list_pop_front(&loot), &processes[0].in_queue);
    assert_true(esi_runq_has_no_higher(&queue));
    expect_turns("2");
}

/* Puts process 0 first in the normal line, with a stack. */
static void put_plain(void)
{
    static struct esi_stack stack;
    processes[0].fiber.stack = &stack;
    put(0);
}

static void test_only_a_ready_process_with_a_stack_is_taken_without_the_loop(void **state)
{
    (void)state;
    assert_null(esi_runq_take_plain(&queue));
    put_plain();
    put(1);
    processes[0].suspend_count = 1;
    assert_null(esi_runq_take_plain(&queue));
    processes[0].suspend_count = 0;
    assert_ptr_equal(esi_runq_take_plain(&queue), &processes[0]);
    assert_null(esi_runq_take_plain(&queue));
    expect_turns("1");
}

static void test_no_process_is_taken_without_the_loop_while_another_line_waits(void **state)
{
    (void)state;
    processes[1].priority = ES_PRIORITY_HIGH;
    processes[2].priority = ES_PRIORITY_LOW;
    for (int other = 1; other <= 4; other++) {
        put_plain();
        if (other == 3)
            put_child(other, 100);
        else if (other == 4)
            put_event(other);
        else
            put(other);
        assert_null(esi_runq_take_plain(&queue));
        expect_turns(other == 2 ? "02" : (char[]){(char)('0' + other), '0', '\0'});
    }
}

static void test_a_long_queue_stays_cold_until_its_last_process_has_run(void **state)
{
    (void)state;
    enum { LONG = 1000 };
    static struct esi_process crowd[LONG];
    for (int i = 0; i < LONG; i++) {
        crowd[i].priority = ES_PRIORITY_NORMAL;
        esi_list_init(&crowd[i].in_queue);
        esi_runq_put(&queue, &crowd[i]);
    }
    for (int i = 0; i < LONG; i++) {
        bool goes_on = false;
        assert_ptr_equal(esi_runq_take(&queue, &goes_on), &crowd[i]);
        assert_int_equal(queue.cold_count > 0, i < LONG - 1);
    }

    static struct esi_stack stack;
    for (int i = 0; i < LONG; i++) {
        crowd[i].fiber.stack = &stack;
        esi_runq_put(&queue, &crowd[i]);
    }
    for (int i = 0; i < LONG; i++) {
        assert_ptr_equal(esi_runq_take_plain(&queue), &crowd[i]);
        assert_int_equal(queue.cold_count > 0, i < LONG - 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_a_ready_process_with_a_stack_is_taken_without_the_loop,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_no_process_is_taken_without_the_loop_while_another_line_waits,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_long_queue_stays_cold_until_its_last_process_has_run, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(
            siblings_come_in_the_order_of_their_birth_and_before_who_was_born_earlier, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_sibling_comes_in_front_when_the_last_born_has_been_taken, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(turns_begin_with_the_young_and_the_line_alternately, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(of_the_lines_the_young_go_on_only_while_nobody_higher_waits, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(who_was_young_for_long_gets_into_the_line, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_thief_takes_half_from_the_line_first_and_then_the_oldest_of_the_young, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_processes_that_are_put_together_keep_their_order_and_priorities,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_events_and_the_line_take_rounds, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_one_round_of_events_goes_before_each_used_up_turn, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_events_keep_their_priorities, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_events_count_as_normal_processes_beside_a_low_one, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_an_event_can_be_stolen_or_removed, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
