/* kills.c - processes are killed while they wait in a library. The library's call fails and returns, the
 * destructors run, and no thread, descriptor or memory is lost. */
#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include "callers.h"
#include "descriptors.h"

enum {
    KILLS = 20000,
    BATCHES = 10,
    BATCH_MAX = KILLS / BATCHES,
    /* The first batches fill the caches of the node and of the libraries, and are not counted. */
    WARM_UP_BATCHES = 2,
    /* Under load the watchdog starts a spare thread now and then, whatever the processes do. */
    THREADS_SLACK = 8,
    /* What a thread allocates when it first runs a library: OpenSSL's error queue and random generators. */
    THREAD_HEAP_BYTES = 16 << 10,
    /* Less than the smallest block of malloc(), so the long run finds a loss of one block a kill. */
    KILL_HEAP_BYTES = 16,
};

static enum mock_mode mode;
static _Atomic(int) calls_failed;
static _Atomic(bool) is_killing;

/* Where the process waits depends on the mode: in the connect, in the handshake, or for the answer. */
static void stalls(void)
{
    void *connection = client->open(&(struct client_options){mode, 0});
    const bool has_failed = !client->echo(connection, MOCK_HOLD);
    /* Before es_own(): on a loaded machine a killed process may end in any call of the runtime. */
    calls_failed += has_failed;
    if (!is_killing)
        EXPECT_TEXT(client->error(connection), "no end of the call before the kill");
    EXPECT_INT(es_own(connection, connection_destroy), ES_OK);
    es_sleep(ES_INFINITY);
}

static int sockets_connecting(void)
{
    int count = 0;
    const int fd_limit = descriptors_open() + 100;
    for (int fd = 0; fd < fd_limit; fd++) {
        struct tcp_info info;
        socklen_t size = sizeof info;
        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_state == TCP_SYN_SENT)
            count++;
    }
    return count;
}

static int callers_stalled(void)
{
    return mode == MOCK_NO_ACCEPT ? sockets_connecting() : mock_held();
}

/* Returns the time from the first kill to the last end. */
static int64_t kill_a_batch(int count)
{
    static es_pid pids[BATCH_MAX];
    es_ref monitor;
    destructors_run = 0;
    calls_failed = 0;
    is_killing = false;
    for (int i = 0; i < count; i++)
        pids[i] = es_spawn_monitor(&monitor, stalls);
    EXPECT_SOON(callers_stalled() == count);
    /* One by one: libcurl wakes each second, so 2,000 callers may never all wait at once. */
    for (int i = 0; i < count; i++)
        EXPECT_SOON(all_wait(&pids[i], 1));
    EXPECT_INT(calls_failed, 0);

    is_killing = true;
    const int64_t start_ns = es_now_ns();
    for (int i = 0; i < count; i++)
        es_send_exit(pids[i], es_am_kill);
    expect_ends(count, es_am_killed);
    const int64_t time_ns = es_now_ns() - start_ns;
    EXPECT_INT(calls_failed, count);
    EXPECT_INT(destructors_run, count);
    EXPECT_SOON(callers_stalled() == 0);
    return time_ns;
}

struct usage {
    int threads, descriptors;
    long heap_bytes; /* 0 with AddressSanitizer, which reports leaks itself */
};

static struct usage usage_now(void)
{
    const struct mallinfo2 heap = mallinfo2();
    return (struct usage){node_info().threads, descriptors_open(), (long)(heap.uordblks + heap.hblkhd)};
}

static void kills_lose_nothing(void)
{
    const int count = (int)rounds(BATCH_MAX);
    cooperate();
    for (int i = 0; i < WARM_UP_BATCHES && !story_notes.failures; i++)
        kill_a_batch(count);
    const struct usage before = usage_now();
    int64_t longest_ns = 0;
    for (int i = 0; i < BATCHES && !story_notes.failures; i++) {
        const int64_t time_ns = kill_a_batch(count);
        longest_ns = time_ns > longest_ns ? time_ns : longest_ns;
    }
    /* A spare thread that is not needed ends after a while. */
    EXPECT_SOON(node_info().threads <= before.threads + THREADS_SLACK);
    const struct usage after = usage_now();
    print_message(
        "%d x %d kills, each batch within %ld ms: threads %d -> %d, descriptors %d -> %d, heap %ld -> %ld\n",
        BATCHES, count, (long)(longest_ns / 1000000), before.threads, after.threads, before.descriptors,
        after.descriptors, before.heap_bytes, after.heap_bytes);

    const long heap_slack_bytes =
        (long)THREAD_HEAP_BYTES * after.threads + (long)KILL_HEAP_BYTES * BATCHES * count;
    EXPECT_INT(node_info().stranded, 0);
    EXPECT_INT(after.descriptors, before.descriptors);
    EXPECT(after.heap_bytes <= before.heap_bytes + heap_slack_bytes);
}

static void play_in_mode(enum mock_mode chosen)
{
    need_descriptors_for(rounds(BATCH_MAX));
    mode = chosen;
    play_real(kills_lose_nothing);
}

CASE(kills_in_a_call_lose_nothing, rounds(KILLS), "")
{
    play_in_mode(MOCK_PLAIN);
}

CASE(kills_in_a_connect_lose_nothing, rounds(KILLS), "")
{
    play_in_mode(MOCK_NO_ACCEPT);
}

CASE(kills_in_a_call_with_tls_lose_nothing, rounds(KILLS), "")
{
    if (client->has_tls)
        play_in_mode(MOCK_TLS);
}

CASE(kills_in_a_tls_handshake_lose_nothing, rounds(KILLS), "")
{
    if (client->has_tls)
        play_in_mode(MOCK_NO_HANDSHAKE);
}

int main(int argc, char **argv)
{
    callers_init(argc, argv);
    return run_all_tests(NULL, NULL);
}
