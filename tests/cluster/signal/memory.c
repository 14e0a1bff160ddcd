/* memory.c - proves that a connection keeps no memory for watchers that have ended, or for removed links. */
#include "live.h"
#include "../peer.h"

enum { TIMES = 500, BLOCKS_MAX = TIMES / 10 };

static es_atom peer_node(void)
{
    return esi_atom_of_index(pid_there().node);
}

static int meet_and_wait(void)
{
    int fd = meet("peer@127.0.0.1", "secret");
    while (es_hidden_nodes(NULL, 0) == 0)
        es_sleep(1);
    return fd;
}

/* Returns true if the number of allocated blocks does not grow while `round` repeats. The first half of the
 * rounds fills the caches. */
static bool is_constant(void (*round)(int fd), int fd)
{
    int64_t before = 0;
    for (int i = 0; i < 2 * TIMES; i++) {
        if (i == TIMES)
            before = atomic_load(&live_blocks);
        round(fd);
    }
    return atomic_load(&live_blocks) < before + BLOCKS_MAX;
}

static void watches_the_peer(void)
{
    EXPECT(es_monitor_node(peer_node(), true) == ES_OK);
}

static void watch_once(int fd)
{
    (void)fd;
    wait_for_end(es_spawn(watches_the_peer));
}

SIMULATED_STORY(a_connection_forgets_watchers_that_have_ended, "")
{
    begin();
    int fd = meet_and_wait();
    EXPECT(is_constant(watch_once, fd));
    es_close(fd);
    finish();
}

static void links_and_unlinks(void)
{
    EXPECT(es_link(pid_there()) == ES_OK && es_unlink(pid_there()) == ES_OK);
}

static void link_once(int fd)
{
    es_pid pid = es_spawn(links_and_unlinks);
    for (int64_t id = 0; id == 0;) {
        es_term control = read_control(fd);
        if (es_match(control, ES_TUPLE(35, &id, pid, pid_there())))
            write_control(fd, ES_TUPLE(36, id, pid_there(), pid), ES_T(es_none()));
        es_drop(control);
    }
}

SIMULATED_STORY(a_connection_forgets_links_that_were_undone, "")
{
    begin();
    int fd = meet_and_wait();
    EXPECT(is_constant(link_once, fd));
    es_close(fd);
    finish();
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    setenv("ES_POOL", "malloc", 1); /* so each block is counted */
    return run_all_tests(NULL, NULL);
}
