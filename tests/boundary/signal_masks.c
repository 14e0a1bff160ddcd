/* signal_masks.c - proves that a process, its threads and its child programs have the signal mask that a thread of
 * the program would have, and that raise() works.
 *
 * Usage: signal_masks [DESCRIPTOR]. With the argument it is such a child program, and writes its mask there. */
#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/epoll.h>
#include <sys/wait.h>
#include <threads.h>
#include "boundary.h"
#include "expect.h"
#include "library.h"
#include "os_process.h"

#define BIT(number) (1LL << ((number)-1))

/* The program blocks this signal before each node starts. */
#define PROGRAM_MASK BIT(SIGWINCH)

#define WRITE_SIGNALS (BIT(SIGPIPE) | BIT(SIGXFSZ))

static char *program;

static long long mask_in_kernel(void)
{
    long long mask = 0;
    EXPECT(syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, sizeof mask) == 0);
    return mask;
}

static long long mask_reported(void)
{
    sigset_t set;
    long long mask;
    EXPECT_INT(pthread_sigmask(SIG_BLOCK, NULL, &set), 0);
    memcpy(&mask, &set, sizeof mask);
    return mask;
}

static sigset_t set_of(long long mask)
{
    sigset_t set;
    sigemptyset(&set);
    memcpy(&set, &mask, sizeof mask);
    return set;
}

static void mask_change(int how, long long mask)
{
    const sigset_t set = set_of(mask);
    EXPECT_INT(pthread_sigmask(how, &set, NULL), 0);
}

static void play_driven(void (*body)(void))
{
    story_begin(body);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    const es_pid first = es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told && es_is_alive(first))
        es_loop_step(1000000);
    story_check(es_node_stop(ES_INFINITY), "driven node", 0);
}

/* On worker threads, where the kernel's mask differs from that of the process. */
static void play_on_workers(void (*body)(void))
{
    play_on_one_scheduler(body);
    play_simulated(body, 1);
}

static void play_everywhere(void (*body)(void))
{
    play_on_workers(body);
    play_driven(body);
}

#define WORKER_STORY(name, ids) STORY_WITH(name, 1, ids, play_on_workers)
#define MASK_STORY(name, ids)   STORY_WITH(name, 1, ids, play_everywhere)

/* ---- the mask of a process ---- */

MASK_STORY(a_process_starts_with_the_mask_of_the_program, "RES-10")
{
    EXPECT_INT(mask_reported(), PROGRAM_MASK);
}

static void has_the_mask_of_the_program(void)
{
    EXPECT_INT(mask_reported(), PROGRAM_MASK);
}

static void waits_with_sigusr2_blocked(void)
{
    waits_for_go();
    EXPECT_INT(mask_reported(), PROGRAM_MASK | BIT(SIGUSR2));
}

static void waits_in_a_library_that_blocks(void)
{
    const sigset_t set = set_of(BIT(SIGUSR2));
    library_call_blocking(&set, waits_with_sigusr2_blocked);
    has_the_mask_of_the_program();
}

WORKER_STORY(a_mask_that_a_library_sets_stays_with_its_process, "RES-10")
{
    const es_pid waiter = start_waiting(waits_in_a_library_that_blocks);
    EXPECT(ends_with(has_the_mask_of_the_program, es_am_normal));
    es_send(waiter, go);
    wait_for_end(waiter);
}

static _Atomic(bool) is_spinning;

static void changes_its_mask_and_spins(void)
{
    mask_change(SIG_BLOCK, BIT(SIGUSR2));
    mask_change(SIG_UNBLOCK, BIT(SIGWINCH));
    for (is_spinning = true; is_spinning;)
        continue;
}

SERIAL_STORY(a_killed_process_leaves_no_mask_behind)
{
    const long long of_worker = mask_in_kernel();
    const es_pid spinner = es_spawn(changes_its_mask_and_spins);
    EXPECT_SOON(is_spinning);
    expect_killed(spinner);
    expect_killed(start_waiting(waits_in_a_library_that_blocks));
    EXPECT(ends_with(has_the_mask_of_the_program, es_am_normal));
    EXPECT_INT(mask_in_kernel(), of_worker);
}

WORKER_STORY(the_thread_accepts_only_the_signals_that_its_process_unblocks, "RES-10")
{
    const long long of_worker = mask_in_kernel();
    sigset_t all;
    sigfillset(&all);
    library_call_blocking(&all, returns);
    EXPECT_INT(mask_in_kernel(), of_worker);

    mask_change(SIG_UNBLOCK, BIT(SIGUSR2));
    es_sleep(1);
    EXPECT_INT(mask_in_kernel(), of_worker & ~BIT(SIGUSR2));
    mask_change(SIG_SETMASK, 0);
    EXPECT_INT(mask_in_kernel(), of_worker & ~BIT(SIGUSR2) & ~PROGRAM_MASK);
    mask_change(SIG_SETMASK, 0);
    EXPECT_INT(mask_in_kernel(), BIT(SIGPIPE) | BIT(SIGXFSZ));
}

/* ---- threads ---- */

static long long mask_of_thread;

static void *thread_notes_mask(void *unused)
{
    mask_of_thread = mask_in_kernel();
    return unused;
}

static int c11_thread_notes_mask(void *unused)
{
    thread_notes_mask(unused);
    return 0;
}

static void runs_a_thread(void)
{
    mask_of_thread = -1;
    library_run_thread(thread_notes_mask);
}

/* SIGPIPE has its default action on a node of es_node_start(). The caller blocks `later` after the start. */
static void play_started(void (*body)(void), long long later)
{
    story_begin(body);
    assert_ptr_not_equal(signal(SIGPIPE, SIG_DFL), SIG_ERR);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    mask_change(SIG_BLOCK, later);
    const es_pid first = es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told && es_is_alive(first))
        usleep(1000);
    story_check(es_node_stop(ES_INFINITY), "started node", 0);
    mask_change(SIG_UNBLOCK, later);
}

TEST(test_a_new_thread_takes_no_signal_that_main_has_blocked_since_the_start)
{
    play_started(runs_a_thread, BIT(SIGTERM));
    assert_int_equal(mask_of_thread, PROGRAM_MASK | BIT(SIGTERM) | WRITE_SIGNALS);
}

static void restores_its_mask_beside_a_pending_signal(void)
{
    const long long own = mask_reported();
    const sigset_t wanted = set_of(BIT(SIGUSR1));
    EXPECT_INT(kill(getpid(), SIGUSR1), 0);
    mask_change(SIG_SETMASK, own);
    mask_change(SIG_BLOCK, BIT(SIGUSR1));
    mask_change(SIG_SETMASK, own);
    EXPECT_INT(sigtimedwait(&wanted, NULL, &(struct timespec){0}), SIGUSR1);
}

TEST(test_nor_does_a_process_that_restores_its_mask)
{
    const sighandler_t before = signal(SIGUSR1, SIG_DFL);
    mask_change(SIG_UNBLOCK, PROGRAM_MASK);
    play_started(restores_its_mask_beside_a_pending_signal, BIT(SIGUSR1));
    mask_change(SIG_BLOCK, PROGRAM_MASK);
    assert_ptr_equal(signal(SIGUSR1, before), SIG_DFL);
}

static volatile sig_atomic_t awaited_signal;

static void notes_awaited_signal(int number)
{
    awaited_signal = number;
}

static void awaits_a_signal(void)
{
    const sigset_t none = set_of(0);
    EXPECT_INT(kill(getpid(), SIGUSR1), 0);
    EXPECT_INT(ppoll(NULL, 0, &(struct timespec){.tv_sec = 1}, &none), -1);
    EXPECT_INT(awaited_signal, SIGUSR1);
}

TEST(test_but_a_wait_with_a_mask_takes_one_that_has_a_handler)
{
    const sighandler_t before = signal(SIGUSR1, notes_awaited_signal);
    play_started(awaits_a_signal, BIT(SIGUSR1));
    assert_ptr_equal(signal(SIGUSR1, before), notes_awaited_signal);
}

MASK_STORY(a_new_thread_has_the_mask_of_its_process, "RES-09")
{
    thrd_t thread;
    runs_a_thread();
    EXPECT_INT(mask_of_thread & ~WRITE_SIGNALS, PROGRAM_MASK);

    mask_change(SIG_BLOCK, BIT(SIGUSR2));
    mask_change(SIG_UNBLOCK, BIT(SIGWINCH));
    es_sleep(1);
    if (!ESI_TSAN) { /* it does not know such threads */
        EXPECT_INT(thrd_create(&thread, c11_thread_notes_mask, NULL), thrd_success);
        EXPECT_INT(thrd_join(thread, NULL), thrd_success);
        EXPECT_INT(mask_of_thread & ~WRITE_SIGNALS, BIT(SIGUSR2));
    }
}

static long long mask_of_all;

MASK_STORY(a_library_that_blocks_all_signals_starts_a_thread_with_all_blocked, "")
{
    sigset_t all;
    sigfillset(&all);
    library_call_blocking(&all, runs_a_thread);
    EXPECT_INT(mask_of_thread, mask_of_all);
    runs_a_thread();
    EXPECT_INT(mask_of_thread & ~WRITE_SIGNALS, PROGRAM_MASK);
}

static void job_runs_a_thread(void *unused)
{
    (void)unused;
    runs_a_thread();
}

SERIAL_STORY(a_thread_of_a_blocking_job_has_the_mask_of_the_program)
{
    EXPECT_INT(es_blocking(job_runs_a_thread, &(char){0}, 1, ES_INFINITY), ES_OK);
    EXPECT_INT(mask_of_thread & ~WRITE_SIGNALS, PROGRAM_MASK);
}

/* ---- child programs ---- */

/* A child program prints its mask to this pipe. */
static int printed[2];
static char command[4200];

static long long mask_printed(void)
{
    long long mask = -1;
    EXPECT_INT(read(printed[0], &mask, sizeof mask), sizeof mask);
    return mask;
}

static int child_main(const char *output)
{
    const long long mask = mask_in_kernel();
    return write(atoi(output), &mask, sizeof mask) != sizeof mask;
}

static char descriptor[16];
static char *arguments[] = {"child", descriptor, NULL};

static long long mask_of_child(pid_t child)
{
    int status = -1;
    EXPECT_INT(TEMP_FAILURE_RETRY(waitpid(child, &status, 0)), child);
    return EXPECT_INT(status, 0) ? mask_printed() : -1;
}

static pid_t start_by_spawn(void)
{
    pid_t child = -1;
    EXPECT_INT(posix_spawn(&child, program, NULL, NULL, arguments, environ), 0);
    return child;
}

static pid_t start_by_spawnp(void)
{
    pid_t child = -1;
    EXPECT_INT(posix_spawnp(&child, program, NULL, NULL, arguments, environ), 0);
    return child;
}

#define DEFINE_START(name, split, exec) \
    static pid_t name(void)             \
    {                                   \
        const pid_t child = split();    \
        if (child == 0) {               \
            exec;                       \
            _exit(127);                 \
        }                               \
        return child;                   \
    }

DEFINE_START(start_by_fork, fork, syscall(SYS_execve, program, arguments, environ))
DEFINE_START(start_by_execv, vfork, execv(program, arguments))
DEFINE_START(start_by_execve, vfork, execve(program, arguments, environ))
DEFINE_START(start_by_execvp, vfork, execvp(program, arguments))
DEFINE_START(start_by_execvpe, vfork, execvpe(program, arguments, environ))
DEFINE_START(start_by_execveat, vfork, execveat(AT_FDCWD, program, arguments, environ, 0))
DEFINE_START(start_by_fexecve, vfork, fexecve(open(program, O_RDONLY), arguments, environ))
DEFINE_START(start_by_execl, vfork, execl(program, "child", descriptor, (char *)NULL))
DEFINE_START(start_by_execlp, vfork, execlp(program, "child", descriptor, (char *)NULL))
DEFINE_START(start_by_execle, vfork, execle(program, "child", descriptor, (char *)NULL, environ))

static void expect_children_with(long long mask)
{
    pid_t (*const ways[])(void) = {start_by_spawn,   start_by_spawnp, start_by_fork,    start_by_execv,
                                   start_by_execve,  start_by_execvp, start_by_execvpe, start_by_execveat,
                                   start_by_fexecve, start_by_execl,  start_by_execlp,  start_by_execle};
    for (size_t i = 0; i < COUNT_OF(ways); i++)
        EXPECT_INT(mask_of_child(ways[i]()), mask);
    EXPECT_INT(system(command), 0);
    EXPECT_INT(mask_printed(), mask);
    EXPECT_INT(pclose(popen(command, "r")), 0);
    EXPECT_INT(mask_printed(), mask);
}

MASK_STORY(a_child_program_has_the_mask_of_its_process, "RES-09")
{
    const long long of_thread = mask_in_kernel();
    expect_children_with(PROGRAM_MASK);
    mask_change(SIG_BLOCK, BIT(SIGUSR2));
    expect_children_with(PROGRAM_MASK | BIT(SIGUSR2));
    EXPECT_INT(mask_in_kernel(), of_thread | BIT(SIGUSR2));
}

DEFINE_START(start_with_own_mask, vfork, (mask_change(SIG_SETMASK, BIT(SIGHUP)), execv(program, arguments)))

static void notes_the_kernels_mask(void)
{
    mask_of_thread = mask_in_kernel();
}

MASK_STORY(a_child_of_vfork_changes_only_its_own_mask, "")
{
    const long long of_thread = mask_in_kernel();
    EXPECT_INT(mask_of_child(start_with_own_mask()), BIT(SIGHUP));
    EXPECT(ends_with(notes_the_kernels_mask, es_am_normal));
    EXPECT_INT(mask_of_thread, of_thread);
    EXPECT_INT(mask_reported(), PROGRAM_MASK);
    EXPECT_INT(mask_of_child(start_by_execv()), PROGRAM_MASK);
}

static bool blocks_around_fork;
static sigset_t mask_before_fork;

static void fork_blocks_all(void)
{
    sigset_t all;
    sigfillset(&all);
    if (blocks_around_fork)
        pthread_sigmask(SIG_SETMASK, &all, &mask_before_fork);
}

static void fork_restores_the_mask(void)
{
    if (blocks_around_fork)
        pthread_sigmask(SIG_SETMASK, &mask_before_fork, NULL);
}

/* These handlers are older than that of the node, which therefore runs after them in the child. */
MASK_STORY(handlers_of_fork_may_block_all_signals_and_restore_the_mask, "")
{
    blocks_around_fork = true;
    EXPECT_INT(mask_of_child(start_by_fork()), PROGRAM_MASK);
    blocks_around_fork = false;
}

MASK_STORY(a_failed_exec_keeps_errno_and_the_mask, "")
{
    const long long of_thread = mask_in_kernel();
    EXPECT_INT(execl("/no/such/program", "child", (char *)NULL), -1);
    EXPECT_INT(errno, ENOENT);
    EXPECT_INT(mask_in_kernel(), of_thread);
}

/* ---- raise() ---- */

static volatile sig_atomic_t handled_count;

static void counts(int number)
{
    (void)number;
    handled_count++;
}

static void count_from_now(int number)
{
    handled_count = 0;
    EXPECT(signal(number, counts) != SIG_ERR);
}

MASK_STORY(raise_runs_the_handler_before_it_returns, "")
{
    const long long of_thread = mask_in_kernel();
    count_from_now(SIGUSR2);
    EXPECT_INT(raise(SIGUSR2), 0);
    EXPECT_INT(handled_count, 1);
    EXPECT_INT(pthread_kill(pthread_self(), SIGUSR2), 0);
    EXPECT_INT(handled_count, 2);
    EXPECT_INT(mask_in_kernel(), of_thread);
    EXPECT_INT(raise(0), 0);
    EXPECT_INT(raise(1000), -1);
    EXPECT_INT(errno, EINVAL);
}

static void raises_in_vain(void)
{
    EXPECT_INT(raise(SIGUSR2), 0);
    EXPECT_INT(handled_count, 0);
}

MASK_STORY(a_raised_signal_stays_pending_while_the_process_blocks_it, "")
{
    const sigset_t set = set_of(BIT(SIGUSR2));
    count_from_now(SIGUSR2);
    library_call_blocking(&set, raises_in_vain);
    EXPECT_INT(handled_count, 1);
}

static sigjmp_buf target;

static void jumps_out(int number)
{
    siglongjmp(target, number);
}

MASK_STORY(a_handler_may_jump_out_of_raise, "")
{
    const long long of_thread = mask_in_kernel();
    EXPECT(signal(SIGUSR2, jumps_out) != SIG_ERR);
    for (volatile int round = 0; round < 2; round++) {
        if (sigsetjmp(target, 1) == 0)
            EXPECT(raise(SIGUSR2) == 0 && !"raise() has returned");
    }
    EXPECT_INT(mask_in_kernel(), of_thread);
}

static void raises_sigalrm(void *unused)
{
    (void)unused;
    raise(SIGALRM);
}

static void runs_a_node_that_raises(void)
{
    _exit(es_run(raises_sigalrm, NULL, NULL));
}

TEST(test_raise_has_the_default_action)
{
    char said[1000];
    const int status = run_os_process(runs_a_node_that_raises, said, sizeof said);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGALRM);
}

ES_ATOMS(os_signal);

SERIAL_STORY(a_raised_signal_reaches_its_subscriber)
{
    EXPECT_INT(es_os_signal_subscribe(SIGHUP), ES_OK);
    EXPECT_INT(raise(SIGHUP), 0);
    EXPECT(got(ES_TUPLE(os_signal, SIGHUP)));
}

/* ---- SIGPIPE ---- */

WORKER_STORY(the_sigpipe_of_a_failed_write_is_never_delivered, "")
{
    int ends[2];
    sigset_t all;
    sigfillset(&all);
    count_from_now(SIGPIPE);
    EXPECT_INT(pipe(ends), 0);
    close(ends[0]);
    EXPECT_INT(library_write_without_sigpipe(ends[1]), EPIPE);
    library_call_blocking(&all, returns);
    runs_a_thread();
    EXPECT_INT(write(ends[1], "x", 1), -1);
    EXPECT_INT(mask_of_child(start_by_spawn()), PROGRAM_MASK);
    EXPECT_INT(handled_count, 0);
    EXPECT_INT(raise(SIGPIPE), 0);
    EXPECT_INT(handled_count, 1);
    close(ends[1]);
}

static void waits_with_its_mask_after_a_failed_write(void)
{
    int ends[2];
    struct epoll_event event;
    const struct timespec zero = {0};
    const sigset_t own = set_of(mask_reported());
    const int poller = epoll_create1(EPOLL_CLOEXEC);
    es_pin();
    EXPECT_INT(pipe(ends), 0);
    close(ends[0]);
    EXPECT_INT(write(ends[1], "x", 1), -1);
    EXPECT_INT(ppoll(NULL, 0, &zero, &own), 0);
    EXPECT_INT(pselect(0, NULL, NULL, NULL, &zero, &own), 0);
    EXPECT_INT(epoll_pwait(poller, &event, 1, 1, &own), 0);
    runs_a_thread();
    close(poller);
    close(ends[1]);
}

TEST(test_it_does_not_end_the_program_in_a_wait_with_a_mask_or_in_a_new_thread)
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines these functions in the program");
    play_started(waits_with_its_mask_after_a_failed_write, 0);
    assert_true(mask_of_thread & BIT(SIGPIPE));
}

int main(int count, char **words)
{
    if (count > 1)
        return child_main(words[1]);
    program = words[0];
    while (fcntl(STDERR_FILENO, F_GETFD) < 0) { /* popen() and the test runner must not get the pipe */
        if (open("/dev/null", O_RDWR) < 0)
            return 1;
    }
    if (pipe(printed) != 0 ||
        pthread_atfork(fork_blocks_all, fork_restores_the_mask, fork_restores_the_mask) != 0)
        return 1;
    snprintf(descriptor, sizeof descriptor, "%d", printed[1]);
    snprintf(command, sizeof command, "exec '%s' %s", program, descriptor);

    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    mask_of_all = mask_in_kernel();
    mask_change(SIG_SETMASK, PROGRAM_MASK);
    return run_all_tests(NULL, NULL);
}
