/* tests/surroundings/child_idle.c - the server of children ends when it has had no child for a minute. */
#include <engset.h>
#include <signal.h>
#include "apart.h"

enum { IDLE_MS = 60000 };

/* Starts a child, and returns the pid of its server. */
static pid_t server_of_a_child(void)
{
    char text[32] = "";
    es_child child;
    const es_child_options options = {.program = "/bin/sh",
                                      .arguments = (const char *const[]){"-c", "echo $PPID", NULL},
                                      .output = ES_CHILD_PIPE};
    if (!EXPECT(es_child_start(&options, &child) == ES_OK))
        return 0;
    (void)!es_read_exactly(child.output, text, sizeof text - 1, ES_INFINITY);
    EXPECT(es_child_wait(child, ES_INFINITY, NULL) == ES_OK && es_close(child.output) == ES_OK);
    return (pid_t)strtol(text, NULL, 10);
}

static void stays_idle(void *unused)
{
    (void)unused;
    const pid_t server = server_of_a_child();
    const int64_t deadline_ns = es_deadline_in_ms(IDLE_MS + STORY_PATIENCE_MS);
    EXPECT(server > 0 && server_of_a_child() == server);
    while (kill(server, 0) == 0 && es_now_ns() < deadline_ns) /* it also succeeds for a zombie */
        es_sleep(100);
    EXPECT(kill(server, 0) != 0);
    EXPECT(server_of_a_child() > 0);
}

TEST(test_an_idle_server_ends_and_the_next_child_gets_another)
{
    play_apart(NULL, stays_idle);
}
