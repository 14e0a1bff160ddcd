/* os_signal.c - processes receive SIGHUP, SIGUSR1 and SIGUSR2 as messages. */
#include <engset.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include "base/log.h"
#include "story.h"

ES_ATOMS(os_signal, ready, got);

static const int numbers[] = {SIGHUP, SIGUSR1, SIGUSR2};
static _Atomic(int) drops, warnings, handled;

static void count_line(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    drops += strstr(line, "is dropped: no process has called es_os_signal_subscribe()") != NULL;
    warnings += strstr(line, "signalfd() will not get signal 1,") != NULL;
}

static bool reaches(_Atomic(int) *count, int wanted)
{
    for (int ms = 0; *count < wanted && ms < STORY_PATIENCE_MS; ms++)
        es_sleep(1);
    return *count == wanted;
}

/* Returns the number in the next message of a signal, or 0. */
static int next_signal(int64_t timeout_ms)
{
    int64_t number = 0;
    es_receive {
        es_case(ES_TUPLE(os_signal, &number)) {
        }
        es_after(timeout_ms) {
        }
    }
    return (int)number;
}

static bool arrives(int number)
{
    return kill(getpid(), number) == 0 && next_signal(STORY_PATIENCE_MS) == number;
}

static bool has_action(int number, void (*handler)(int))
{
    struct sigaction now;
    return sigaction(number, NULL, &now) == 0 && now.sa_handler == handler;
}

static void change_mask(int how, int number)
{
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, number);
    EXPECT(pthread_sigmask(how, &only, NULL) == 0);
}

#define awaits(message) awaits_term(es_lend(message))

static void awaits_term(es_term wanted)
{
    es_receive {
        es_case(wanted) {
        }
        es_after(STORY_PATIENCE_MS) {
            EXPECT(!"the message arrives");
        }
    }
}

static void forwards_hup(es_term parent)
{
    EXPECT(es_os_signal_subscribe(SIGHUP) == ES_OK);
    es_send(parent, ready);
    for (;;)
        es_send(parent, ES_TUPLE(got, es_self(), next_signal(ES_INFINITY)));
}

static es_pid start_subscriber(void)
{
    const es_pid pid = es_spawn(forwards_hup, es_self());
    awaits(ready);
    return pid;
}

static void kill_and_wait(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_kill);
    awaits(ES_TUPLE(es_am_DOWN, monitor, es_am_process, pid, es_am_killed));
}

static void gets_each_signal_once(void)
{
    for (int i = 0; i < 6; i++)
        EXPECT(es_os_signal_subscribe(numbers[i % 3]) == ES_OK);
    for (int i = 0; i < 30; i++)
        EXPECT(arrives(numbers[i % 3]));
    EXPECT(next_signal(0) == 0);
}

static int reset_counts(void **state)
{
    (void)state;
    drops = warnings = handled = 0;
    return 0;
}

FIXTURE(reset_counts, NULL)

TEST(test_a_subscriber_gets_each_signal_once_and_the_actions_come_back)
{
    play_real(gets_each_signal_once);
    for (int i = 0; i < 3; i++)
        assert_true(has_action(numbers[i], SIG_DFL));
}

REAL_STORY(each_subscriber_gets_the_signals_that_it_asked_for_until_it_ends, 1, "")
{
    const es_pid first = start_subscriber(), second = start_subscriber();
    EXPECT(es_os_signal_subscribe(SIGUSR1) == ES_OK);
    EXPECT(arrives(SIGUSR1));
    EXPECT(kill(getpid(), SIGHUP) == 0);
    awaits(ES_TUPLE(got, first, SIGHUP));
    awaits(ES_TUPLE(got, second, SIGHUP));
    kill_and_wait(first);
    EXPECT(kill(getpid(), SIGHUP) == 0);
    awaits(ES_TUPLE(got, second, SIGHUP));
    EXPECT(arrives(SIGUSR1));
    EXPECT(drops == 0);
    kill_and_wait(second);
    EXPECT(kill(getpid(), SIGHUP) == 0);
    EXPECT(reaches(&drops, 1));
}

static void subscribes_to_usr2(void)
{
    EXPECT(es_os_signal_subscribe(SIGUSR2) == ES_OK);
}

REAL_STORY(a_series_of_signals_without_a_subscriber_is_logged_once_and_ends_nothing, 1, "")
{
    es_ref monitor;
    const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor), subscribes_to_usr2);
    awaits(ES_TUPLE(es_am_DOWN, monitor, es_am_process, pid, es_am_normal));
    EXPECT(kill(getpid(), SIGUSR2) == 0);
    EXPECT(reaches(&drops, 1));
    EXPECT(es_os_signal_subscribe(SIGUSR1) == ES_OK);
    for (int i = 0; i < 10; i++) {
        EXPECT(kill(getpid(), SIGHUP) == 0);
        EXPECT(arrives(SIGUSR1));
    }
    EXPECT(reaches(&drops, 2));
}

static void counts_signal(int number)
{
    (void)number;
    handled++;
}

REAL_STORY(a_handler_of_the_program_stays_and_other_signals_are_refused, 1, "")
{
    signal(SIGHUP, counts_signal);
    EXPECT(es_os_signal_subscribe(SIGHUP) == ES_EEXIST);
    EXPECT(strstr(es_last_detail(), "SIGHUP: the program has a handler") != NULL);
    EXPECT(kill(getpid(), SIGHUP) == 0);
    EXPECT(reaches(&handled, 1));
    signal(SIGHUP, SIG_DFL);
    EXPECT(es_os_signal_subscribe(SIGHUP) == ES_OK);
    EXPECT(arrives(SIGHUP));
    EXPECT(es_os_signal_subscribe(SIGTERM) == ES_EINVAL);
    EXPECT(es_os_signal_subscribe(-1) == ES_EINVAL);
    signal(SIGHUP, SIG_DFL);
}

TEST(test_a_signal_arrives_that_the_program_had_ignored_or_blocked)
{
    signal(SIGHUP, SIG_IGN);
    change_mask(SIG_BLOCK, SIGUSR2);
    play_real(gets_each_signal_once);
    change_mask(SIG_UNBLOCK, SIGUSR2);
    assert_true(has_action(SIGHUP, SIG_IGN));
    signal(SIGHUP, SIG_DFL);
}

static int ends[2];

static void polls(es_term parent)
{
    EXPECT(es_os_signal_subscribe(SIGHUP) == ES_OK);
    es_send(parent, ready);
    EXPECT(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, STORY_PATIENCE_MS) == 1);
    es_send(parent, ready);
}

static void signals_and_writes(void)
{
    EXPECT(es_os_signal_subscribe(SIGHUP) == ES_OK);
    for (int i = 0; i < 50; i++)
        EXPECT(arrives(SIGHUP));
    EXPECT(write(ends[1], "x", 1) == 1);
}

REAL_STORY(a_signal_interrupts_no_call_of_a_process, 1, "")
{
    EXPECT(es_pipe(ends) == ES_OK);
    es_spawn(polls, es_self());
    awaits(ready);
    signals_and_writes();
    awaits(ready);
}

/* The loop's thread blocks the signal. */
static void serve_beside_a_loop(bool is_driven)
{
    story_begin(NULL);
    assert_int_equal(pipe(ends), 0);
    change_mask(SIG_BLOCK, SIGHUP);
    assert_int_equal(es_node_start(&(es_options){.is_driven = is_driven}), ES_OK);
    es_spawn(signals_and_writes);
    struct pollfd fds[] = {{ends[0], POLLIN, 0}, {is_driven ? es_loop_fd() : -1, POLLIN, 0}};
    while (!fds[0].revents) {
        assert_true(poll(fds, 2, STORY_PATIENCE_MS) > 0);
        if (is_driven)
            es_loop_step(0);
    }
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    change_mask(SIG_UNBLOCK, SIGHUP);
    close(ends[0]);
    close(ends[1]);
    assert_int_equal(story_notes.failures, 0);
    assert_true(has_action(SIGHUP, SIG_DFL));
}

TEST(test_a_node_beside_the_threads_of_a_program_gets_signals)
{
    assert_int_equal(es_os_signal_subscribe(SIGHUP), ES_ENOPROC);
    serve_beside_a_loop(false);
    serve_beside_a_loop(true);
}

SIMULATED_STORY(in_a_simulated_world_a_test_sends_the_message_itself, "")
{
    const es_pid pid = start_subscriber();
    EXPECT(has_action(SIGHUP, SIG_DFL));
    es_send(pid, ES_TUPLE(os_signal, SIGHUP));
    awaits(ES_TUPLE(got, pid, SIGHUP));
}

static int open_signalfd(void)
{
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, SIGHUP);
    change_mask(SIG_BLOCK, SIGHUP);
    const int fd = signalfd(-1, &only, SFD_NONBLOCK);
    EXPECT(es_own_fd(fd) == ES_OK);
    EXPECT(kill(getpid(), SIGHUP) == 0);
    return fd;
}

static void loses_its_signal(void)
{
    open_signalfd();
    EXPECT(warnings == 1);
    EXPECT(reaches(&drops, 1));
}

static void reads_signalfd(void)
{
    struct signalfd_siginfo info;
    EXPECT(read(open_signalfd(), &info, sizeof info) == sizeof info);
}

TEST(test_signalfd_gets_a_signal_that_was_blocked_before_the_start)
{
    change_mask(SIG_BLOCK, SIGHUP);
    play_real(reads_signalfd);
    change_mask(SIG_UNBLOCK, SIGHUP);
    assert_int_equal(warnings, 0);
}

CASE(the_log_says_that_signalfd_in_a_process_loses_its_signal, 1, "")
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines signalfd() in the program, so the call is not redirected");
    play_real(loses_its_signal);
}

int main(void)
{
    for (int i = 0; i < 3; i++)
        signal(numbers[i], SIG_DFL); /* nohup ignores SIGHUP */
    esi_log_set_sink(count_line);
    esi_log_set_level(ESI_LOG_NOTICE);
    return run_all_tests(NULL, NULL);
}
