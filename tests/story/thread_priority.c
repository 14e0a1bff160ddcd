/* thread_priority.c - a thread whose priority cannot be restored retires. A seccomp filter refuses the calls,
 * because only a privileged user has a right to give up. */
#include <engset.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "story.h"

static pid_t lowered;

static pid_t thread_now(void)
{
    return (pid_t)syscall(SYS_gettid);
}

static void compute_until_lowered(void)
{
    struct timespec start, now;
    clock_gettime(CLOCK_MONOTONIC, &start);
    do
        clock_gettime(CLOCK_MONOTONIC, &now);
    while (sched_getscheduler(0) != SCHED_BATCH && now.tv_sec - start.tv_sec < STORY_PATIENCE_MS / 1000);
    EXPECT(sched_getscheduler(0) == SCHED_BATCH);
    lowered = thread_now();
}

/* For the calling thread only. */
static void refuse_to_restore(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sched_setscheduler, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sched_setattr, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof code / sizeof *code, code};
    EXPECT(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    EXPECT(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
}

static bool lowered_thread_ends(void)
{
    for (int ms = 0; ms < STORY_PATIENCE_MS; ms++) {
        es_sleep(1);
        if (syscall(SYS_tgkill, getpid(), lowered, 0) != 0)
            return true;
    }
    return false;
}

static void loses_the_right(void)
{
    compute_until_lowered();
    refuse_to_restore();
    EXPECT(lowered_thread_ends());
}

static void loses_the_right_while_pinned(void)
{
    es_pin();
    compute_until_lowered();
    refuse_to_restore();
    for (int i = 0; i < 10; i++) {
        es_sleep(1);
        EXPECT(thread_now() == lowered);
    }
    es_unpin();
    EXPECT(lowered_thread_ends());
}

static void play_with_priorities(void (*body)(void))
{
    if (sched_getscheduler(0) != SCHED_OTHER)
        skip_since("the node lowers only threads of SCHED_OTHER");
    play_real(body);
}

TEST(test_a_thread_whose_priority_cannot_be_restored_ends)
{
    play_with_priorities(loses_the_right);
}

TEST(test_it_first_serves_the_process_that_is_pinned_to_it)
{
    play_with_priorities(loses_the_right_while_pinned);
}
