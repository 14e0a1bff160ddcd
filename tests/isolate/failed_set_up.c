/* failed_set_up.c - an isolated child whose set-up fails never runs the program's main(), and one needs no system
 * call that the documentation does not list. */
#include <engset.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include "../surroundings/apart.h"

#define REFUSED_CALL "TEST_REFUSED_CALL"
#define MAIN_HAS_RUN "TEST_MAIN_HAS_RUN"

enum { STATUS_OF_MAIN = 99, STATUS_OF_SET_UP = 71 };

ES_SERVER(worker, int);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker", ES_START(worker), .isolated = true}));

static bool refuse(unsigned call)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {sizeof code / sizeof *code, code};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

/* Runs in the child before its set-up. -1 stands for a constructor that closes the standard input. */
__attribute__((constructor)) static void child_prepare(void)
{
    const char *text = getenv(REFUSED_CALL);
    const long call = text ? strtol(text, NULL, 10) : 0;
    if (call < 0)
        close(0);
    else if (text && !refuse((unsigned)call))
        abort();
}

static void set_refused(int call)
{
    char text[16];
    snprintf(text, sizeof text, "%d", call);
    assert_int_equal(setenv(REFUSED_CALL, text, 1), 0);
}

static void starts(void *unused)
{
    (void)unused;
    es_pid top;
    EXPECT(es_try_start(NULL, &root, es_nil(), &top, NULL) == ES_OK);
}

static void fails_in_its_set_up(void *unused)
{
    (void)unused;
    char text[256] = "", expected[32];
    es_term reason = es_none();
    es_pid top;
    EXPECT(es_try_start(NULL, &root, es_nil(), &top, &reason) != ES_OK);
    es_print(text, sizeof text, reason);
    snprintf(expected, sizeof expected, "{exit_status,%d}", STATUS_OF_SET_UP);
    if (!EXPECT(strstr(text, expected) != NULL))
        fprintf(stderr, "the reason is %s\n", text);
    es_drop(reason);
}

TEST(test_each_step_of_the_set_up_ends_the_child_when_it_fails)
{
    static const int calls[] = {-1, SYS_getsockopt, SYS_fcntl, SYS_openat, SYS_dup3};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        set_refused(calls[i]);
        play_apart(NULL, fails_in_its_set_up);
    }
}

TEST(test_a_child_needs_no_dup2)
{
#ifdef SYS_dup2
    set_refused(SYS_dup2);
#else
    assert_int_equal(unsetenv(REFUSED_CALL), 0);
#endif
    play_apart(NULL, starts);
}

/* The kernel treats the child as a program that is set-user-ID. */
static bool change_real_user(void)
{
    return !ESI_ASAN && !ESI_TSAN && geteuid() == 0 && setresuid(NOBODY, 0, 0) == 0;
}

TEST(test_a_child_of_a_node_with_two_users_ends)
{
    assert_int_equal(unsetenv(REFUSED_CALL), 0);
    play_apart(change_real_user, fails_in_its_set_up);
}

int main(void)
{
    if (getenv(MAIN_HAS_RUN))
        return STATUS_OF_MAIN;
    if (prctl(PR_GET_SECCOMP) < 0) {
        puts("skipped: this system has no seccomp");
        return SKIPPED;
    }
    if (setenv(MAIN_HAS_RUN, "1", 1) != 0)
        return 1;
    return run_all_tests(NULL, NULL);
}
