/* fork.c - what the copy that a process makes with fork() passes on to the program that it executes. */
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "story.h"

/* Asks the kernel, since pthread_sigmask() is a call of the runtime here. */
static uint64_t blocked_signals(void)
{
    uint64_t mask = 0;
    (void)syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, sizeof mask);
    return mask;
}

static uint64_t blocked_at_start;

static void forks(void)
{
    int status = -1;
    pid_t copy = fork();
    if (copy == 0)
        _exit(blocked_signals() != blocked_at_start);
    EXPECT(copy > 0 && waitpid(copy, &status, 0) == copy);
    EXPECT(status == 0);
}

CASE(the_copy_has_the_signal_mask_with_which_the_node_was_started, 1, "")
{
    sigset_t one, before;
    sigemptyset(&one);
    sigaddset(&one, SIGWINCH);
    assert_int_equal(pthread_sigmask(SIG_SETMASK, &one, &before), 0);
    blocked_at_start = blocked_signals();
    play_real(forks);
    assert_int_equal(pthread_sigmask(SIG_SETMASK, &before, NULL), 0);
}
