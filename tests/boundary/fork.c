/* fork.c - proves that a child may do between fork() and exec() what POSIX allows. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include "boundary.h"

ES_COOPERATE;

static int input[2], output[2];

static void reads_output(void)
{
    char byte = 0;
    EXPECT(read(output[0], &byte, 1) == 1);
    EXPECT(byte == 'x');
}

/* In the child. Its exit status names the step. */
static void step_check(int step, bool holds)
{
    if (!holds)
        _exit(step);
}

static ES_NORETURN void child_run(void)
{
    sigset_t set;
    char byte;
    sigemptyset(&set);
    sigaddset(&set, SIGUSR2);
    step_check(1, sigprocmask(SIG_SETMASK, &set, NULL) == 0);
    step_check(2, pthread_sigmask(SIG_BLOCK, NULL, &set) == 0);
    step_check(3, sigismember(&set, SIGUSR2));
    step_check(4, !sigismember(&set, SIGTERM));
    step_check(5, dup2(input[0], output[0]) == output[0]);
    step_check(6, read(output[0], &byte, 1) == 1);
    step_check(7, close(output[0]) == 0);
    step_check(8, dup2(output[1], STDOUT_FILENO) == STDOUT_FILENO);
    step_check(9, close(output[1]) == 0);
    execl("/bin/sh", "sh", "-c", "printf x", (char *)NULL);
    _exit(127);
}

/* The child closes one descriptor for which a process waits, and one that a process owns. */
static void expect_exec_after(pid_t (*start)(void))
{
    EXPECT(pipe2(input, O_CLOEXEC) == 0);
    EXPECT(pipe2(output, O_CLOEXEC) == 0);
    EXPECT(es_own_fd(output[1]) == ES_OK);
    const es_pid reader = start_waiting(reads_output);
    const pid_t child = start();
    if (child == 0)
        child_run();
    int status = -1;
    EXPECT(write(input[1], "i", 1) == 1);
    EXPECT(waitpid(child, &status, 0) == child);
    if (!EXPECT(status == 0))
        fprintf(stderr, "the child's status is %#x\n", status);
    EXPECT(es_close(output[1]) == ES_OK);
    wait_for_end(reader);
    close(output[0]);
    close(input[0]);
    close(input[1]);
}

SERIAL_STORY(a_child_sets_its_mask_and_descriptors_before_exec)
{
    expect_exec_after(fork);
#if __GLIBC_PREREQ(2, 34)
    expect_exec_after(_Fork);
#endif
}
