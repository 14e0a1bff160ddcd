/* tests/surroundings/background.c - a node that a shell has started with `&`, or that nohup has started:
 * it ignores SIGINT and SIGHUP from the beginning. Source: POSIX, Shell Command Language, 2.11. */
#include <signal.h>
#include "apart.h"

static bool ignore_as_a_shell_does(void)
{
    return signal(SIGINT, SIG_IGN) != SIG_ERR && signal(SIGHUP, SIG_IGN) != SIG_ERR;
}

static bool is_ignored(int number)
{
    struct sigaction now;
    return sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_IGN;
}

static void gets_signals(void *unused)
{
    (void)unused;
    EXPECT(is_ignored(SIGINT) && is_ignored(SIGHUP)); /* the programs that the node starts ignore them, too */
    EXPECT(kill(getpid(), SIGINT) == 0 && kill(getpid(), SIGHUP) == 0);
    EXPECT(kill(getpid(), SIGTERM) == 0);
    waits();
}

TEST(test_sigint_stays_ignored_and_sigterm_stops_the_node)
{
    play_apart(ignore_as_a_shell_does, gets_signals);
}
