/* tests/story/wraps.c - counters of ../counters.md at the ends of their ranges. A test sets a counter to the value
 * that days of work would give it, and then does the rest of that work. */
#include <engset.h>
#include <setjmp.h>
#include "aged_pids.h"
#include "bounds.h"
#include "entity/store/health.h"
#include "expect.h"
#include "outcome.h"
#include "port/descriptor.h"
#include "proc/process/charge.h"
#include "proc/schedule/busy_time.h"
#include "quiet.h"
#include "table/catalog.h"
#include "upgrade/canary/split.h"

ES_ATOMS(wanted, other);

#define DAY_MS  INT64_C(86400000)
#define YEAR_MS (365 * DAY_MS)
#define BITS(n) (UINT64_C(1) << (n))

static struct esi_process *process_of(es_pid pid)
{
    return esi_process_slot(pid.id);
}

static es_info info_of(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info;
}

/* ---------------------------------------------------------------- times */

static void sleeps(void)
{
    es_sleep(ES_INFINITY);
}

/* A message wakes a sleeping process, which then continues the same wait. */
SIMULATED_STORY(a_wait_of_months_or_decades_is_reported_in_full, "")
{
    static const int64_t steps_ms[] = {30 * DAY_MS, 30 * DAY_MS, YEAR_MS, 99 * YEAR_MS};
    const es_pid receiver = es_spawn(waits), sleeper = es_spawn(sleeps);
    let_all_come_to_rest();
    const int64_t receiver_ns = info_of(receiver).since_ns, sleeper_ns = info_of(sleeper).since_ns;
    for (size_t i = 0; i < sizeof steps_ms / sizeof *steps_ms; i++) {
        es_sleep(steps_ms[i]);
        es_send(sleeper, other);
        let_all_come_to_rest();
        EXPECT_INT(info_of(receiver).since_ns, receiver_ns);
        EXPECT_INT(info_of(sleeper).since_ns, sleeper_ns);
    }
}

static void busy_time_add(uint64_t time_ns)
{
    esi_busy_time_note(0, false, time_ns);
    esi_busy_time_note(0, true, 0);
}

/* One account stands for the sum of many schedulers. Prometheus takes a fall for a restart. */
SIMULATED_STORY(the_busy_time_begins_again_at_zero_after_292_years_of_all_schedulers, "")
{
    const int64_t step_ns = 100 * YEAR_MS * 1000000;
    const int64_t first_ns = esi_busy_time_ns();
    for (uint64_t i = 1; i <= 7; i++) {
        busy_time_add(step_ns);
        EXPECT_INT(esi_busy_time_ns(), (first_ns + i * step_ns) % BITS(63));
    }
    const int64_t last_ns = esi_busy_time_ns();
    busy_time_add(-1000);
    EXPECT_INT(esi_busy_time_ns(), last_ns);
}

/* A thousand entities that always wait for their store do this in 107 days. */
SIMULATED_STORY(the_time_that_entities_have_waited_for_their_store_grows_beyond_292_years, "")
{
    enum { REQUESTS = 1000 };
    struct esi_store_health health = {0};
    const int64_t begin_ns = es_now_ns();
    es_sleep(YEAR_MS);
    const int64_t time_us = (es_now_ns() - begin_ns) / 1000;
    for (int i = 0; i < REQUESTS; i++)
        esi_health_count(&health, ESI_STORE_COMMIT, begin_ns, false);
    EXPECT_INT(esi_health_time_us(&health, ESI_STORE_COMMIT), REQUESTS * time_us);

    health.figures[ESI_STORE_COMMIT].time_us = INT64_MAX;
    esi_health_count(&health, ESI_STORE_COMMIT, begin_ns, false);
    EXPECT_INT(esi_health_time_us(&health, ESI_STORE_COMMIT), time_us - 1);
}

/* ---------------------------------------------------------------- mailboxes */

enum { MESSAGES = 1000 };

static void sends_both_kinds(es_term receiver)
{
    for (int i = 0; i < MESSAGES; i++) {
        es_send(receiver, ES_TUPLE(other, i));
        es_send(receiver, ES_TUPLE(wanted, i));
    }
}

/* The other messages pile up, so the mailbox gets an index. Each flush changes its epoch. */
STORY(selective_receives_keep_the_order_while_the_counters_of_the_mailbox_wrap, "")
{
    struct esi_mailbox *mailbox = &process_of(es_self())->mailbox;
    mailbox->receives = mailbox->epoch = UINT32_MAX - MESSAGES / 2;
    es_spawn_link(sends_both_kinds, es_self());
    for (int i = 0; i < 2 * MESSAGES; i++) {
        int64_t number = -1;
        EXPECT(got(ES_TUPLE(i < MESSAGES ? wanted : other, &number)));
        EXPECT_INT(number, i % MESSAGES);
        const es_ref monitor = es_monitor(dead_pid());
        EXPECT(stays_there(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)));
        es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    }
    EXPECT_COMPARE(mailbox->receives, <, INT32_MAX);
    EXPECT_COMPARE(mailbox->epoch, <, INT32_MAX);
}

static void skip_receives(uint32_t count)
{
    process_of(es_self())->mailbox.receives += count;
}

static int64_t own_memory_bytes(void)
{
    (void)there_is(never_sent); /* frees the last message */
    return info_of(es_self()).memory_bytes;
}

static __attribute__((noinline)) void jump_out_of_a_clause(uint32_t receives_after_setjmp)
{
    jmp_buf target;
    if (setjmp(target))
        return;
    skip_receives(receives_after_setjmp);
    es_send(es_self(), ES_TUPLE(wanted, 1));
    es_receive
        es_case(ES_TUPLE(wanted, ES_ANY))
            longjmp(target, 1);
}

static void jumps_to_an_old_target(void)
{
    jump_out_of_a_clause(0);
    const int64_t before_bytes = own_memory_bytes();
    for (int i = 0; i < 8; i++)
        jump_out_of_a_clause(3 * BITS(30));
    EXPECT_INT(own_memory_bytes(), before_bytes);
}

static void jumps_within_an_old_clause(void)
{
    es_term kept;
    es_send(es_self(), ES_TUPLE(other, ES_TUPLE(1, 2)));
    es_receive {
        es_case(ES_TUPLE(other, &kept)) {
            const int64_t before_bytes = own_memory_bytes();
            for (int i = 0; i < 8; i++) {
                skip_receives(BITS(30));
                jump_out_of_a_clause(0);
                EXPECT_INT(own_memory_bytes(), before_bytes);
            }
            EXPECT_EQUAL(kept, ES_TUPLE(1, 2));
        }
    }
}

static void play_with_jumps(void (*body)(void))
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer may define longjmp() in the program, where the runtime cannot redirect it");
    play_real(body);
}

TEST(a_jump_frees_the_message_of_the_clause_that_it_leaves_also_billions_of_receives_after_setjmp)
{
    play_with_jumps(jumps_to_an_old_target);
}

TEST(a_jump_keeps_the_message_of_an_outer_clause_that_began_billions_of_receives_ago)
{
    play_with_jumps(jumps_within_an_old_clause);
}

static void floods(es_term receiver)
{
    for (int i = 0; i < MESSAGES; i++)
        es_send(receiver, other);
}

STORY(the_count_of_dropped_messages_stays_at_its_maximum, "")
{
    const es_pid full =
        es_spawn_opt(ES_WITH(.message_limit = 1, .message_limit_policy = ES_LIMIT_DROP_NEWEST), waits);
    process_of(full)->dropped = UINT32_MAX - MESSAGES;
    const es_pid senders[] = {es_spawn(floods, full), es_spawn(floods, full)};
    wait_for_end(senders[0]);
    wait_for_end(senders[1]);
    EXPECT_INT(info_of(full).messages_dropped, UINT32_MAX);
}

/* ---------------------------------------------------------------- charges */

/* The word of a charge has 24 bits of the generation. Memory of malloc() may stay charged after an exit. */
TEST(a_process_does_not_inherit_the_charges_of_one_that_had_its_block_16_million_processes_earlier)
{
    play_real(returns);
    for (enum esi_charge_kind kind = 0; kind < ESI_CHARGE_STORED_KINDS; kind++) {
        struct esi_process *block = esi_table_take();
        const uint64_t generation = block->id >> PID_INDEX_BITS;
        if (kind == ESI_CHARGE_TIMERS)
            esi_memory_charge_self(block, kind, 1000);
        else
            esi_memory_charge(block->id, kind, 1000);
        assert_int_equal(esi_charged_bytes(block->id, kind), 1000);
        give_block_at(block, generation | (BITS(24) - 1));
        assert_ptr_equal(esi_table_take(), block);
        give_block_at(block, generation + BITS(24) - 1);
        assert_ptr_equal(esi_table_take(), block);
        assert_int_equal(esi_charged_bytes(block->id, kind), 0);
        esi_table_give(block);
    }
}

STORY(the_charge_for_timers_is_right_while_its_two_sums_wrap, "")
{
    struct esi_process *self = process_of(es_self());
    const int64_t earlier_bytes = BITS(40) - 10 * MESSAGES;
    esi_memory_charge_self(self, ESI_CHARGE_TIMERS, earlier_bytes);
    esi_memory_credit_timer(self->id, earlier_bytes);
    es_send_after(DAY_MS, es_self(), other);
    const int64_t timer_bytes = esi_charged_bytes(self->id, ESI_CHARGE_TIMERS);
    EXPECT_COMPARE(timer_bytes, >, 10);
    for (int i = 0; i < MESSAGES; i++)
        es_send_after(i % 5, es_self(), wanted);
    for (int i = 0; i < MESSAGES; i++)
        EXPECT(got(wanted));
    EXPECT_INT(esi_charged_bytes(self->id, ESI_CHARGE_TIMERS), timer_bytes);
}

/* ---------------------------------------------------------------- tables */

STORY(the_handle_of_a_table_does_not_come_back_after_its_last_generation, "")
{
    es_table old, table;
    uint64_t id;
    EXPECT_INT(es_table_new(NULL, &old), ES_OK);
    struct esi_term_table *memory = esi_catalog_find(old, &id);
    es_table_free(old);
    memory->last_id = BITS(60) - 3 * ESI_TABLES_MAX + id % ESI_TABLES_MAX;
    int reuse_count = 0;
    for (int i = 0; i < 100; i++) {
        EXPECT_INT(es_table_new(NULL, &table), ES_OK);
        reuse_count += esi_catalog_find(table, &id) == memory;
        EXPECT_INT(es_table_insert(table, i, i), ES_OK);
        EXPECT_INT(es_table_size(table), 1);
        es_table_free(table);
    }
    EXPECT_INT(reuse_count, 2);
}

/* ---------------------------------------------------------------- descriptors */

static void connect_pair(int pair[2])
{
    es_address address;
    EXPECT_INT(es_address_parse("127.0.0.1:0", &address), ES_OK);
    const int listener = (int)es_listen(&address, NULL);
    EXPECT_INT(es_local_address(listener, &address), ES_OK);
    pair[0] = (int)es_connect(&address, ES_INFINITY);
    pair[1] = (int)es_accept(listener, NULL, ES_INFINITY);
    EXPECT_INT(es_close(listener), ES_OK);
}

static void echoes(const int *fd)
{
    for (char byte; es_read(*fd, &byte, 1, ES_INFINITY) == 1;)
        EXPECT_INT(es_write(*fd, &byte, 1, ES_INFINITY), 1);
}

static void ask_for_echoes(int fd, size_t buffer_bytes, int count)
{
    for (int i = 0; i < count; i++) {
        char buffer[2];
        const int64_t deadline_ns = es_deadline_in_ms(patience_ms());
        EXPECT_INT(es_write(fd, "x", 1, deadline_ns), 1);
        es_sleep(1); /* the event comes before the read */
        EXPECT_INT(es_read(fd, buffer, buffer_bytes, deadline_ns), 1);
        EXPECT_COMPARE(es_now_ns(), <, deadline_ns);
    }
}

/* Only a read that leaves space in its buffer shows that the socket is empty. */
SIMULATED_STORY(a_socket_that_was_empty_billions_of_events_ago_is_read_again, "")
{
    static int pair[2];
    connect_pair(pair);
    es_spawn(echoes, &pair[1]);
    struct esi_descriptor *descriptor = esi_descriptor_find(pair[0]);
    ask_for_echoes(pair[0], 1, 1);
    EXPECT_INT(es_read(pair[0], &(char){0}, 1, es_deadline_in_ms(1)),
               ES_ETIMEOUT); /* the poller has it now */
    ask_for_echoes(pair[0], 2, 1);
    ask_for_echoes(pair[0], 1, 10);
    descriptor->edges[ESI_IN] += UINT32_MAX - 20;
    ask_for_echoes(pair[0], 1, 40);
}

static void waits_for_the_close(const int *fd)
{
    es_exit(es_read(*fd, &(char){0}, 1, ES_INFINITY));
}

SIMULATED_STORY(a_reader_learns_of_the_close_while_the_generation_of_its_descriptor_wraps, "")
{
    static int pair[2];
    for (uint32_t generation = UINT32_MAX - 1; generation != 2; generation++) {
        es_ref monitor;
        connect_pair(pair);
        struct esi_descriptor *descriptor = esi_descriptor_find(pair[0]);
        descriptor->generation = descriptor->edges[ESI_IN] = generation;
        es_spawn_monitor(&monitor, waits_for_the_close, &pair[0]);
        let_all_come_to_rest();
        EXPECT_INT(es_close(pair[0]), ES_OK);
        EXPECT(got_down(monitor, ES_ANY, ES_ECLOSED));
        EXPECT_INT(es_close(pair[1]), ES_OK);
    }
}

/* ---------------------------------------------------------------- canaries */

/* Returns the crashes of the new version that the canary counts after that client's. */
static int64_t crashes_after(struct esi_split_client client)
{
    struct esi_tally_figures figures[ESI_SPLIT_KINDS];
    esi_split_hooks.report(&client, ESI_SPLIT_CRASH);
    esi_split_read(figures);
    int64_t count = 0;
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        count += figures[kind].total[ESI_NEW].crashes.count;
    return count;
}

REAL_STORY(a_connection_counts_only_for_its_own_canary_among_hundreds, 1, "")
{
    static const es_listener_spec spec;
    struct esi_split_client client;
    for (int i = 0; i < 600; i++) {
        const struct esi_split_options options = {.specs = {&spec, &spec}, .versions = {"1", "2"}};
        EXPECT_INT(esi_split_open(&options), ES_OK);
        esi_split_begin_step(ESI_SPLIT_ALL);
        if (i == 0)
            esi_split_hooks.choose((es_bin){0}, NULL, &client);
        EXPECT_INT(crashes_after(client), i == 0);
        esi_split_close();
    }
}
