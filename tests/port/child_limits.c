/* child_limits.c - proves the options, signals and statuses of child programs one by one. */
#include <engset/child.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include "base/fail.h"
#include "port/child_inherit.h"
#include "streams.h"
#include "procfs.h"

#define COUNT_OF(array)     (sizeof(array) / sizeof *(array))
#define ARGUMENTS(...)      ((const char *const[]){__VA_ARGS__, NULL})
#define OPTIONS(name_, ...) (&(const es_child_options){.program = (name_), __VA_ARGS__})
#define SHELL(command, ...) \
    OPTIONS("sh", .arguments = ARGUMENTS("-c", command), .output = ES_CHILD_PIPE, __VA_ARGS__)

ES_ATOMS(result);

static es_child start(const es_child_options *options)
{
    es_child child = {.input = -1, .output = -1, .error = -1};
    EXPECT(es_child_start(options, &child) == ES_OK);
    return child;
}

static int status_of(es_child child)
{
    int status = -1;
    EXPECT(es_child_wait(child, soon(), &status) == ES_OK);
    return status;
}

/* Is `text` all that still comes from `fd`? */
static bool rest_is(int fd, const char *text)
{
    char all[128] = "";
    return es_read_exactly(fd, all, sizeof all - 1, soon()) != ES_ETIMEOUT && strcmp(all, text) == 0;
}

static void until_it_writes(es_child child)
{
    char byte;
    EXPECT(es_read(child.output, &byte, 1, soon()) == 1);
}

/* ---------------------------------------------------------------- real children */

REAL_STORY(output_and_error_have_a_pipe_each_and_the_status_has_8_bits, 1, "")
{
    es_child child = start(SHELL("echo $0; echo two >&2; exit 255", .error = ES_CHILD_PIPE, .name = "other"));
    EXPECT(child.input == -1 && status_of(child) == 255);
    EXPECT(rest_is(child.output, "other\n") && rest_is(child.error, "two\n"));
}

REAL_STORY(the_null_device_can_be_read_and_written, 1, "")
{
    EXPECT(status_of(start(SHELL("cat && echo >&2", .input = ES_CHILD_NULL, .error = ES_CHILD_NULL))) == 0);
}

REAL_STORY(descriptor_0_can_be_given_to_a_child, 1, "")
{
    int fds[2], saved = fcntl(0, F_DUPFD_CLOEXEC, 3);
    EXPECT(es_pipe(fds) == ES_OK && dup2(fds[1], 0) == 0 && es_close(fds[1]) == ES_OK);
    es_child child = start(SHELL("echo zero >&2", .input = ES_CHILD_NULL, .error = ES_CHILD_FD(0)));
    EXPECT(dup2(saved, 0) == 0 && close(saved) == 0);
    EXPECT(status_of(child) == 0 && rest_is(fds[0], "zero\n"));
}

REAL_STORY(a_change_of_one_variable_leaves_those_with_a_longer_or_shorter_name, 1, "")
{
    EXPECT(setenv("ES_T", "1", 1) == 0 && setenv("ES_TT", "2", 1) == 0 && setenv("ES_TTT", "3", 1) == 0);
    EXPECT(
        rest_is(start(SHELL("echo $ES_T.${ES_TT-none}.$ES_TTT", .environment = ARGUMENTS("ES_TT="))).output,
                "1..3\n"));
}

REAL_STORY(the_greatest_umask_and_nice_value_and_each_limit_reach_a_child, 1, "")
{
    const es_child_limit limits[] = {{RLIMIT_CPU, 50, 60}, {RLIMIT_NOFILE, 40, 40}, {RLIM_NLIMITS - 1, 0, 0}};
    es_child child = start(SHELL("umask; nice; ulimit -St; ulimit -Ht; ulimit -n", .umask = &(mode_t){0777},
                                 .nice = &(int){19}, .limits = limits, .limit_count = 3));
    EXPECT(rest_is(child.output, "0777\n19\n50\n60\n40\n"));
    EXPECT(rest_is(start(SHELL("umask", .umask = &(mode_t){0})).output, "0000\n"));
}

REAL_STORY(a_child_gets_the_socket_of_systemd_only_from_its_options, 1, "")
{
    static const char prints[] = "echo ${NOTIFY_SOCKET-none}";
    EXPECT(setenv("NOTIFY_SOCKET", "/inherited", 1) == 0);
    EXPECT(rest_is(start(SHELL(prints, .environment = NULL)).output, "none\n"));
    EXPECT(rest_is(start(SHELL(prints, .environment = ARGUMENTS("NOTIFY_SOCKET=/set"))).output, "/set\n"));
    EXPECT(unsetenv("NOTIFY_SOCKET") == 0);
}

REAL_STORY(another_user_needs_groups, 1, "")
{
    es_child child;
    EXPECT(es_child_start(OPTIONS("true", .user = &(uid_t){geteuid() + 1}), &child) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "set .groups") != NULL);
    EXPECT(status_of(start(OPTIONS("true", .user = &(uid_t){geteuid()}))) == 0);
}

REAL_STORY(with_own_group_a_signal_reaches_the_whole_group, 1, "")
{
    es_child leader = start(SHELL("(echo; exec sleep 1000) & wait", .own_group = true));
    EXPECT(getpgid((pid_t)leader.os_pid) == leader.os_pid);
    until_it_writes(leader);
    EXPECT(es_child_kill(leader, SIGKILL) == ES_OK && rest_is(leader.output, ""));
}

/* The grandchild echoes its input. */
#define ECHOES(traps) "exec 3<&0; (" traps "; echo; cat <&3) & "

static void expect_echo(es_child child)
{
    EXPECT(es_write(child.input, "alive", 5, soon()) == 5);
    EXPECT(es_close(child.input) == ES_OK);
    EXPECT(rest_is(child.output, "alive"));
}

REAL_STORY(neither_a_kill_nor_an_exit_of_a_child_takes_its_descendants_along, 1, "")
{
    es_child killed = start(SHELL(ECHOES(":") "wait", .input = ES_CHILD_PIPE));
    es_child exited = start(SHELL(ECHOES(":"), .input = ES_CHILD_PIPE));
    until_it_writes(killed);
    until_it_writes(exited);
    EXPECT(es_child_kill(killed, SIGKILL) == ES_OK);
    EXPECT(status_of(killed) == ES_CHILD_SIGNALED(SIGKILL));
    EXPECT(status_of(exited) == 0);
    expect_echo(killed);
    expect_echo(exited);
}

/* By default a child has a group only if the node has no terminal, and this test may run at one. */
static bool has_terminal(void)
{
    const int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
    return fd >= 0 && close(fd) == 0;
}

static es_child start_and_stop(const char *command, int64_t grace_ms)
{
    es_child child =
        start(SHELL(command, .input = ES_CHILD_PIPE, .grace_ms = grace_ms, .own_group = has_terminal()));
    until_it_writes(child);
    EXPECT(es_child_stop(child) == ES_OK);
    EXPECT(status_of(child) != 0);
    return child;
}

REAL_STORY(a_stop_reaches_the_descendants_and_they_keep_their_grace_time, 1, "")
{
    enum { LONG_MS = 1000000 };
    EXPECT(rest_is(start_and_stop("exec 3<&0; (echo; exec cat <&3) & wait", LONG_MS).output, ""));
    EXPECT(rest_is(start_and_stop(ECHOES("trap '' TERM") "wait", 200).output, ""));
    expect_echo(start_and_stop(ECHOES("trap '' TERM") "wait", LONG_MS));
}

REAL_STORY(a_child_that_is_suspended_still_gets_its_stop_signal, 1, "")
{
    es_child child = start(SHELL("exec sleep 1000", .grace_ms = ES_INFINITY));
    EXPECT(es_child_kill(child, SIGSTOP) == ES_OK);
    for (int64_t until_ns = soon(); procfs_stat_of(child.os_pid).state != 'T' && es_now_ns() < until_ns;)
        es_sleep(1); /* no event tells it */
    EXPECT(es_child_stop(child) == ES_OK);
    if (!EXPECT(status_of(child) == ES_CHILD_SIGNALED(SIGTERM)))
        es_child_kill(child, SIGKILL);
}

REAL_STORY(a_child_with_a_short_grace_time_does_not_wait_for_one_with_a_long_time, 1, "")
{
    static const int64_t times_ms[] = {1000000, -2, 5, 1000000};
    es_child children[4];
    for (int i = 0; i < 4; i++)
        children[i] = start(SHELL("trap '' TERM; echo; exec sleep 1000", .grace_ms = times_ms[i]));
    for (int i = 0; i < 4; i++)
        until_it_writes(children[i]);
    EXPECT(es_child_stop(children[0]) == ES_OK && es_child_stop(children[3]) == ES_OK);
    for (int i = 1; i <= 2; i++)
        EXPECT(es_child_stop(children[i]) == ES_OK && status_of(children[i]) == ES_CHILD_SIGNALED(SIGKILL));
    for (int i = 0; i < 4; i += 3)
        EXPECT(es_child_wait(children[i], 0, NULL) == ES_ETIMEOUT &&
               es_child_kill(children[i], SIGKILL) == ES_OK);
}

REAL_STORY(a_signal_for_a_child_that_has_just_ended_is_no_error_and_leaves_nothing, 1, "")
{
    es_child child = start(SHELL("exit 3", .input = ES_CHILD_NULL));
    int before = descriptors_open();
    EXPECT(es_child_kill(child, SIGCONT) == ES_OK && rest_is(child.output, ""));
    EXPECT(es_child_kill(child, SIGCONT) == ES_OK && descriptors_open() == before);
    EXPECT(status_of(child) == 3 && es_child_stop(child) == ES_ENOTFOUND);
}

/* {Owner, OsPid}: lets the server of children continue when the owner waits for it. */
static void continues_the_server(es_term argument)
{
    es_pid owner = ES_NO_PID;
    int server = 0;
    if (!EXPECT(es_match(argument, ES_TUPLE(&owner, &server))))
        return;
    until_it_waits(owner);
    EXPECT(kill(server, SIGCONT) == 0);
}

/* The server learns of the end first, and closes the child's line with the signal in it. */
REAL_STORY(a_signal_that_crosses_the_end_of_a_child_does_not_change_its_status, 1, "")
{
    for (int has_message = 0; has_message <= 1; has_message++) {
        char text[16] = "";
        es_child child =
            start(SHELL("echo $PPID; read x; exit 3", .input = ES_CHILD_PIPE, .exit_message = has_message));
        EXPECT(es_read(child.output, text, sizeof text - 1, soon()) > 0);
        int server = (int)strtol(text, NULL, 10),
            pidfd = (int)syscall(SYS_pidfd_open, (pid_t)child.os_pid, 0);
        if (!EXPECT(server > 1 && server != getpid() && kill(server, SIGSTOP) == 0))
            return;
        EXPECT(es_close(child.input) == ES_OK && es_wait_fd(pidfd, POLLIN, soon()) > 0 && close(pidfd) == 0);
        es_spawn(continues_the_server, ES_TUPLE(es_self(), server));
        EXPECT(es_child_kill(child, SIGTERM) == ES_OK);
        EXPECT(has_message ? got(ES_TUPLE(es_am_child_exit, child.ref, 3)) : status_of(child) == 3);
    }
}

/* ---------------------------------------------------------------- simulated children */

static int stays(const es_simulated_child *child)
{
    (void)child;
    waits();
    return 0;
}

/* Writes the number of each signal that it gets. */
static int tells_signals(const es_simulated_child *child)
{
    int number = 0;
    es_trap_exit(true);
    while (es_write(child->output, &(char){(char)number}, 1, ES_INFINITY) == 1)
        es_receive {
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_TUPLE(es_am_signal, &number))) {
            }
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_TUPLE(es_am_signal, es_am_sigterm)))
                number = 'T';
        }
    return 1;
}

static es_term next_reason; /* an integer: the program returns it */

static int ends_as_told(const es_simulated_child *child)
{
    int status = 0;
    (void)child;
    if (!es_match(next_reason, &status))
        es_exit(next_reason);
    return status;
}

/* Returns the number of bytes of its input. */
static int counts_input(const es_simulated_child *child)
{
    char buffer[8];
    EXPECT(child->argument_count == 1 && strcmp(child->arguments[0], "other") == 0 && !child->arguments[1]);
    EXPECT(strcmp(child->environment[0], "A=1") == 0 && !child->environment[1]);
    return (int)es_read(child->input, buffer, sizeof buffer, soon());
}

SIMULATED_STORY(each_way_to_end_has_the_status_of_a_real_program, "")
{
    const struct {
        es_term reason;
        int status;
    } ends[] = {{es_lend(0), 0},
                {es_lend(255), 255},
                {es_lend(258), 2},
                {es_lend(-1), 255},
                {es_lend(es_am_normal), 0},
                {es_lend(es_am_shutdown), 1},
                {es_lend(ES_TUPLE(es_am_signal, 5)), 1},
                {es_lend(ES_TUPLE(es_am_signal, es_am_sigsegv, 0)), ES_CHILD_SIGNALED(SIGSEGV)},
                {es_lend(ES_TUPLE(es_am_signal, es_am_sigbus, 0)), ES_CHILD_SIGNALED(SIGBUS)},
                {es_lend(ES_TUPLE(es_am_signal, es_am_sigfpe, 0)), ES_CHILD_SIGNALED(SIGFPE)},
                {es_lend(ES_TUPLE(es_am_signal, es_am_sigill, 0)), ES_CHILD_SIGNALED(SIGILL)},
                {es_lend(ES_TUPLE(es_am_signal, es_am_sigtrap, 0)), ES_CHILD_SIGNALED(SIGTRAP)}};
    EXPECT(es_simulate_program("ends", ends_as_told) == ES_OK);
    for (size_t i = 0; i < COUNT_OF(ends); i++) {
        next_reason = ends[i].reason;
        EXPECT(status_of(start(OPTIONS("ends", .input = ES_CHILD_NULL))) == ends[i].status);
    }
}

SIMULATED_STORY(signals_that_end_no_program_have_no_effect, "")
{
    static const int numbers[] = {SIGCHLD, SIGCONT, SIGURG, SIGWINCH, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU};
    EXPECT(es_simulate_program("stays", stays) == ES_OK);
    for (int last = 1; last <= SIGRTMAX; last += SIGRTMAX - 1) {
        es_child child = start(OPTIONS("stays", .input = ES_CHILD_NULL));
        for (size_t i = 0; i < COUNT_OF(numbers); i++)
            EXPECT(es_child_kill(child, numbers[i]) == ES_OK &&
                   es_child_wait(child, in_ms(100), NULL) == ES_ETIMEOUT);
        EXPECT(es_child_kill(child, SIGRTMAX + 1) == ES_EINVAL && es_child_kill(child, last) == ES_OK);
        EXPECT(status_of(child) == ES_CHILD_SIGNALED(last));
    }
}

SIMULATED_STORY(a_child_gets_its_stop_signal_once_and_the_kill_after_its_grace_time, "")
{
    static const struct {
        int64_t grace_ms, wait_ms;
        int stop_signal;
        const char *told;
    } stops[] = {{0, 5000, 0, "T"}, {2000, 2000, SIGHUP, "\1"}, {-2, 0, 0, ""}};
    EXPECT(es_simulate_program("tells", tells_signals) == ES_OK);
    for (size_t i = 0; i < COUNT_OF(stops); i++) {
        es_child child = start(OPTIONS("tells", .output = ES_CHILD_PIPE, .grace_ms = stops[i].grace_ms,
                                       .stop_signal = stops[i].stop_signal));
        until_it_writes(child);
        int64_t due_ns = in_ms(stops[i].wait_ms);
        EXPECT(es_child_stop(child) == ES_OK);
        es_sleep(stops[i].wait_ms / 2);
        EXPECT(es_child_stop(child) == ES_OK && status_of(child) == ES_CHILD_SIGNALED(SIGKILL));
        EXPECT(es_now_ns() >= due_ns && es_now_ns() < due_ns + 500000000);
        EXPECT(rest_is(child.output, stops[i].told));
    }
}

SIMULATED_STORY(a_program_is_found_by_its_path_or_by_the_last_part_of_it, "")
{
    static const char *const others[] = {"/bin/tool", "bin/tool", "too", "ool", "/tool"};
    es_child child;
    next_reason = es_lend(7);
    EXPECT(es_simulate_program("/opt/bin/tool", stays) == ES_OK &&
           es_simulate_program("/opt/bin/tool", ends_as_told) == ES_OK);
    EXPECT(es_simulate_program("tool", NULL) == ES_OK && es_simulate_program("/gone/tool", NULL) == ES_OK);
    EXPECT(status_of(start(OPTIONS("tool", .input = ES_CHILD_NULL))) == 7);
    EXPECT(status_of(start(OPTIONS("/opt/bin/tool", .input = ES_CHILD_NULL))) == 7);
    for (size_t i = 0; i < COUNT_OF(others); i++)
        EXPECT(es_child_start(OPTIONS(others[i], .input = ES_CHILD_NULL), &child) == ES_ENOTFOUND);
}

SIMULATED_STORY(a_program_has_its_name_its_environment_and_an_empty_input, "")
{
    EXPECT(es_simulate_program("c", counts_input) == ES_OK);
    EXPECT(status_of(start(OPTIONS("c", .name = "other", .clear_environment = true,
                                   .environment = ARGUMENTS("A=1")))) == 0);
}

SIMULATED_STORY(a_number_just_beyond_its_range_is_refused, "")
{
    const es_child_options wrong[] = {
        {.nice = &(int){20}},
        {.nice = &(int){-21}},
        {.group_count = -1},
        {.limit_count = -1},
        {.groups = &(gid_t){(gid_t)-1}, .group_count = 1},
        {.limits = &(es_child_limit){-1, 0, 0}, .limit_count = 1},
        {.limits = (es_child_limit[]){{0, 0, 0}, {RLIM_NLIMITS, 0, 0}}, .limit_count = 2},
        {.input = ES_CHILD_AS_OUTPUT},
        {.error = -1}};
    es_child child = {.os_pid = 77};
    EXPECT(es_simulate_program("stays", stays) == ES_OK);
    for (size_t i = 0; i < COUNT_OF(wrong); i++) {
        es_child_options options = wrong[i];
        options.program = "stays";
        EXPECT(es_child_start(&options, &child) == ES_EINVAL && child.os_pid == 77);
    }
    start(OPTIONS("stays", .nice = &(int){-20}));
}

static es_child lent;

static void uses_the_child_of_another(es_term parent)
{
    EXPECT(es_child_wait(lent, 0, NULL) == ES_ENOTFOUND && es_child_kill(lent, SIGKILL) == ES_ENOTFOUND);
    EXPECT(es_child_stop(lent) == ES_ENOTFOUND);
    es_send(parent, result);
}

SIMULATED_STORY(a_wait_that_timed_out_or_of_another_process_does_not_take_the_message, "")
{
    int status = 77;
    EXPECT(es_simulate_program("stays", stays) == ES_OK);
    lent = start(OPTIONS("stays", .exit_message = true));
    es_spawn(uses_the_child_of_another, es_self());
    EXPECT(got(result) && es_child_wait(lent, in_ms(5), &status) == ES_ETIMEOUT && status == 77);
    EXPECT(es_child_stop(lent) == ES_OK &&
           got(ES_TUPLE(es_am_child_exit, lent.ref, ES_CHILD_SIGNALED(SIGTERM))));
}

SIMULATED_STORY(a_start_without_memory_leaves_no_process_and_no_descriptor, "")
{
    int before = descriptors_open();
    int64_t processes = es_processes(NULL, 0);
    bool is_short = true;
    EXPECT(es_simulate_program("stays", stays) == ES_OK);
    for (uint64_t n = 1; is_short; n++) {
        es_child child;
        esi_fail_after(n);
        es_err error =
            es_child_start(OPTIONS("stays", .output = ES_CHILD_PIPE, .exit_message = true), &child);
        is_short = esi_fail_stop();
        EXPECT(error == ES_OK || is_short);
        if (error == ES_OK) {
            es_child_stop(child); /* it may have ended for lack of memory */
            EXPECT(es_close(child.output) == ES_OK && got(ES_TUPLE(es_am_child_exit, child.ref, ES_ANY)));
        }
        es_sleep(10000); /* simulated time: all that can end has ended */
        EXPECT(es_processes(NULL, 0) == processes && descriptors_open() == before);
    }
}

TEST(test_a_server_of_children_is_kept_unless_rights_or_hard_limits_have_grown)
{
    struct esi_inherited then = {.rights = 1}, now = then;
    assert_true(esi_inherit_suffices(&then, &now));
    now.limits[RLIM_NLIMITS - 1].rlim_max = 1;
    assert_false(esi_inherit_suffices(&then, &now));
    assert_true(esi_inherit_suffices(&now, &then));
    assert_false(esi_inherit_suffices(&then, &(struct esi_inherited){.rights = 2}));
    then.rights = 0; /* unknown */
    assert_false(esi_inherit_suffices(&then, &then));
}

int main(void)
{
    (void)signal(SIGTERM, SIG_DFL); /* children ignore what this program ignores */
    return run_all_tests(NULL, NULL);
}
