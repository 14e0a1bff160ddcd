/* child_foreign.c - a child program that belongs to another user, so that the node may not signal it. */
#include <engset/child.h>
#include <engset/port.h>
#include <errno.h>
#include <linux/capability.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include "apart.h"
#include "quiet.h"

static const uid_t nobody = NOBODY;
static const gid_t nogroup = NOBODY;

/* Without this capability, root can still change the user of its children, but cannot signal them
 * afterwards. */
static bool give_up_signalling(void)
{
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct has[2] = {{0}};
    if (prctl(PR_CAPBSET_DROP, CAP_KILL) != 0 || syscall(SYS_capget, &header, has) != 0)
        return false;
    has[0].effective &= ~(1u << CAP_KILL);
    has[0].permitted &= ~(1u << CAP_KILL);
    has[0].inheritable &= ~(1u << CAP_KILL);
    return syscall(SYS_capset, &header, has) == 0;
}

static bool is_refused(es_err error)
{
    return error == ES_EOS && *es_errno() == EPERM && strstr(es_last_detail(), "CAP_KILL");
}

static void signals_it(void *unused)
{
    (void)unused;
    es_child child;
    int status;
    for (int i = 0; i < 2; i++) {
        const es_child_options options = {.program = "cat",
                                          .input = ES_CHILD_PIPE,
                                          .user = &nobody,
                                          .groups = &nogroup,
                                          .group_count = 1,
                                          .own_group = i == 1};
        EXPECT(es_child_start(&options, &child) == ES_OK);
        EXPECT(is_refused(es_child_kill(child, SIGTERM)));
        EXPECT(is_refused(es_child_stop(child)));
        es_close(child.input);
        EXPECT(es_child_wait(child, ES_INFINITY, &status) == ES_OK && status == 0);
    }
    EXPECT(es_child_start(&(const es_child_options){.program = "cat", .input = ES_CHILD_PIPE}, &child) ==
           ES_OK);
    EXPECT(es_child_kill(child, SIGTERM) == ES_OK);
    EXPECT(es_child_wait(child, ES_INFINITY, &status) == ES_OK && status == ES_CHILD_SIGNALED(SIGTERM));
}

TEST(test_a_signal_that_the_kernel_refuses_is_an_error)
{
    play_apart(give_up_signalling, signals_it);
}

static int to_child[2], from_child[2];

/* The alarm ends a node that waits for the child: the child ends only after the node. */
static bool prepare_to_leave(void)
{
    close(to_child[1]);
    alarm(30);
    return give_up_signalling();
}

static void leaves_it(void *unused)
{
    (void)unused;
    es_child child;
    EXPECT(es_child_start(&(const es_child_options){.program = "cat",
                                                    .input = ES_CHILD_FD(to_child[0]),
                                                    .output = ES_CHILD_FD(from_child[1]),
                                                    .user = &nobody,
                                                    .groups = &nogroup,
                                                    .group_count = 1,
                                                    .grace_ms = ES_INFINITY},
                          &child) == ES_OK);
}

TEST(test_a_node_that_stops_does_not_wait_for_a_child_that_it_cannot_kill)
{
    char byte = 0;
    assert_int_equal(pipe(to_child), 0);
    assert_int_equal(pipe(from_child), 0);
    play_apart(prepare_to_leave, leaves_it);
    close(to_child[0]);
    close(from_child[1]);
    assert_int_equal(write(to_child[1], "x", 1), 1);
    assert_int_equal(read(from_child[0], &byte, 1), 1); /* the child is alive */
    close(to_child[1]);
    assert_int_equal(read(from_child[0], &byte, 1), 0); /* the child ends when its input ends */
    close(from_child[0]);
}

int main(void)
{
    be_quiet();
    if (geteuid() != 0) {
        puts("skipped: only root can give a child another user");
        return SKIPPED;
    }
    return run_all_tests(NULL, NULL);
}
