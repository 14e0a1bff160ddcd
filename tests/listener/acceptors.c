/* acceptors.c - many clients arrive at once, and the listener leaves them to its acceptors. */
#include "client.h"

enum { CROWD = 100, LIMIT = 45, DIALERS = 12, DIALS = 25 };

static _Atomic(int) serving_count, serving_max, foreign_parent_count;
static es_pid the_listener;

static es_answer counted_init(session *self, es_term args)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    foreign_parent_count += !es_pid_equal(info.parent, the_listener);
    const int count = ++serving_count;
    int seen = serving_max;
    while (seen < count && !atomic_compare_exchange_weak(&serving_max, &seen, count))
        continue;
    return session_init(self, args);
}

static void counted_terminate(session *self, es_term reason)
{
    serving_count--;
    session_terminate(self, reason);
}

static es_answer counted_drain(session *self)
{
    (void)self;
    return es_stop(es_am_normal);
}

ES_SERVER(counted, session, .framing = ES_PACKET_LINE, .init = counted_init, .packet = session_packet,
          .call = session_call, .continued = session_continued, .timeout = session_timeout,
          .drain = counted_drain, .terminate = counted_terminate);
ES_LISTENER(wide, .server = &counted, LOOPBACK, .drain_ms = ES_INFINITY, .linger_ms = 1);
ES_LISTENER(narrow, .server = &counted, LOOPBACK, .max_connections = LIMIT);
ES_LISTENER(tight, .server = &counted, LOOPBACK, .max_connections = DIALERS - 2);

static int fds[CROWD];

static void begin(const es_behaviour *listener, es_literal args)
{
    serving_count = serving_max = foreign_parent_count = 0;
    the_listener = es_start(listener, args);
    EXPECT_INT(es_listener_suspend(the_listener), ES_OK);
}

/* They wait in the backlog, and each has sent a line. */
static void crowd_arrives(void)
{
    for (int i = 0; i < CROWD; i++) {
        fds[i] = dial(the_listener);
        say(fds[i], "a\n");
    }
    EXPECT_INT(es_listener_resume(the_listener), ES_OK);
}

static void crowd_leaves(void)
{
    for (int i = 0; i < CROWD; i++)
        es_close(fds[i]);
}

static int64_t children(void)
{
    es_child_counts counts = {0};
    EXPECT_INT(es_count_children(the_listener, &counts), ES_OK);
    return counts.active;
}

static es_info listener_info(void)
{
    es_info info = {0};
    EXPECT(es_process_info(the_listener, &info));
    return info;
}

STORY(each_connection_of_a_crowd_is_a_child_before_it_answers, "")
{
    const int64_t accepted = esi_listeners_accepted();
    begin(&wide, ES_T(es_self()));
    crowd_arrives();
    for (int i = 0; i < CROWD; i++)
        EXPECT_READ(fds[i], "a\n");
    EXPECT_INT(children(), CROWD);
    EXPECT_INT(foreign_parent_count, 0);
    EXPECT_INT(esi_listeners_accepted() - accepted, CROWD);
    for (int i = 0; i < CROWD; i++)
        EXPECT_INT(es_terminate_child(the_listener, next_server()), ES_OK);
    EXPECT_INT(children(), 0);
}

/* A spawn alone counts for 20 reductions. */
SIMULATED_STORY(the_listener_starts_few_connections_of_a_crowd_itself, "")
{
    begin(&wide, ES_T(0));
    for (int i = 0; i < CROWD; i++)
        fds[i] = dial(the_listener);
    const int64_t before = listener_info().reductions;
    EXPECT_INT(es_listener_resume(the_listener), ES_OK);
    await_connections(CROWD);
    EXPECT_COMPARE(listener_info().reductions - before, <, INT64_C(10) * CROWD);
}

STORY(a_crowd_fills_the_limit_exactly_and_the_rest_follows, "")
{
    begin(&narrow, ES_T(0));
    crowd_arrives();
    for (int i = 0; i < LIMIT; i++)
        EXPECT_READ(fds[i], "a\n");
    EXPECT_INT(children(), LIMIT);
    for (int i = LIMIT; i < CROWD; i++) {
        es_close(fds[i - LIMIT]);
        EXPECT_READ(fds[i], "a\n");
    }
    EXPECT_INT(serving_max, LIMIT);
}

STORY(no_connection_starts_after_a_suspend_in_a_crowd, "")
{
    begin(&wide, ES_T(0));
    crowd_arrives();
    EXPECT_INT(es_listener_suspend(the_listener), ES_OK);
    const int64_t count = children();
    es_sleep(STORY_QUIET_MS);
    EXPECT_INT(children(), count);
    EXPECT_INT(es_listener_resume(the_listener), ES_OK);
    for (int i = 0; i < CROWD; i++)
        EXPECT_READ(fds[i], "a\n");
}

/* It would wait for ever for a connection that gets no `drain`. */
STORY(a_stop_in_a_crowd_drains_each_connection, "")
{
    for (int turns = 0; turns < 4; turns++) {
        begin(&wide, ES_T(0));
        crowd_arrives();
        REPEAT_UNTIL(serving_count >= 10 * turns, es_yield());
        EXPECT_INT(es_stop_process(the_listener, es_am_shutdown, patience_ms()), ES_OK);
        EXPECT_INT(serving_count, 0);
        crowd_leaves();
    }
}

STORY(a_kill_in_a_crowd_ends_each_connection, "")
{
    for (int turns = 0; turns < 4; turns++) {
        begin(&wide, ES_T(0));
        crowd_arrives();
        REPEAT_UNTIL(serving_count >= 10 * turns, es_yield());
        es_send_exit(the_listener, es_am_kill);
        for (int i = 0; i < CROWD; i++)
            EXPECT_COMPARE(rest_of(fds[i]), >=, 0);
        EXPECT_GONE(the_listener);
    }
}

static void dialer_main(es_term test)
{
    for (int i = 0; i < DIALS; i++) {
        const int fd = dial(the_listener);
        EXPECT_ECHO(fd, "a\n");
        es_close(fd);
    }
    es_send(test, ended);
}

STORY(clients_race_with_suspends_and_reloads_and_stay_within_the_limit, "")
{
    begin(&tight, ES_T(0));
    for (int i = 0; i < DIALERS; i++)
        es_spawn_link(dialer_main, es_self());
    for (int done = 0; done < DIALERS && !story_notes.failures;) {
        EXPECT_INT(es_listener_resume(the_listener), ES_OK);
        done += got_within(ended, 1);
        EXPECT_INT(es_listener_reload(the_listener), ES_OK);
        EXPECT_INT(es_listener_suspend(the_listener), ES_OK);
        es_sleep(1);
    }
    EXPECT_COMPARE(serving_max, <=, DIALERS - 2);
    await_connections(0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
