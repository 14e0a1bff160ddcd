/* tests/tls/reach.c - proves src/tls/reach.c: of several addresses, the first one that answers is used. */
#include "../port/streams.h"
#include "base/fail.h"
#include "tls/reach.h"

#include <arpa/inet.h>
#include <fcntl.h>

enum { WAITING = 4 };

/* Opens a port whose backlog is full, so that the kernel does not answer a new client. `open` receives the
 * descriptors. */
static es_address make_silent(int open[1 + WAITING])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof at;
    es_address silent = {.length = sizeof at};
    open[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    EXPECT(bind(open[0], (struct sockaddr *)&at, sizeof at) == 0);
    EXPECT(listen(open[0], 0) == 0);
    EXPECT(getsockname(open[0], (struct sockaddr *)&at, &length) == 0);
    for (int i = 1; i <= WAITING; i++) {
        open[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        (void)!connect(open[i], (struct sockaddr *)&at, sizeof at);
    }
    memcpy(&silent.storage, &at, sizeof at);
    return silent;
}

static void close_silent(int open[1 + WAITING])
{
    for (int i = 0; i <= WAITING; i++)
        close(open[i]);
}

/* An address without a listener. */
static es_address make_refusing(void)
{
    es_address at;
    es_close(listen_any(&at));
    return at;
}

static bool has_message(void)
{
    es_receive {
        es_case(ES_ANY)
            return true;
        es_after(0)
            return false;
    }
    return false;
}

REAL_STORY(a_silent_address_does_not_keep_the_next_one_from_answering, 1, "")
{
    int open[1 + WAITING], before = descriptors_open();
    es_trap_exit(true);
    es_address good, addresses[3] = {make_silent(open), make_refusing()};
    int listener = listen_any(&good);
    addresses[2] = good;
    int64_t fd = esi_tls_reach(addresses, 3, in_ms(STORY_PATIENCE_MS));
    int64_t other = es_accept(listener, NULL, in_ms(STORY_PATIENCE_MS));
    char byte = 0;
    EXPECT(fd >= 0);
    EXPECT(es_write((int)fd, "x", 1, in_ms(5000)) == 1);
    EXPECT(es_read((int)other, &byte, 1, in_ms(5000)) == 1);
    EXPECT(byte == 'x');
    EXPECT(es_close((int)fd) == ES_OK); /* the caller owns it */
    EXPECT(es_close((int)other) == ES_OK);
    EXPECT(es_close(listener) == ES_OK);
    close_silent(open);
    EXPECT(descriptors_open() == before);
    EXPECT(!has_message());
}

REAL_STORY(when_no_address_answers_the_last_error_comes_back, 1, "")
{
    es_address addresses[3] = {make_refusing(), make_refusing(), make_refusing()};
    char text[80];
    es_address_print(&addresses[2], text, sizeof text);
    EXPECT(esi_tls_reach(addresses, 3, ES_INFINITY) == ES_EOS);
    EXPECT(errno == ECONNREFUSED);
    EXPECT(strstr(es_last_detail(), text));
    EXPECT(!has_message());
}

REAL_STORY(the_deadline_ends_all_attempts, 1, "")
{
    int open[1 + WAITING], before = descriptors_open();
    es_address silent = make_silent(open), addresses[2] = {silent, silent};
    EXPECT(esi_tls_reach(addresses, 2, in_ms(300)) == ES_ETIMEOUT);
    close_silent(open);
    EXPECT(descriptors_open() == before);
    EXPECT(!has_message());
}

static void connects_in_vain(es_term argument)
{
    es_bin bytes;
    es_address addresses[2];
    EXPECT(es_match(argument, &bytes));
    memcpy(&addresses[0], bytes.data, sizeof *addresses);
    addresses[1] = addresses[0];
    esi_tls_reach(addresses, 2, ES_INFINITY);
}

/* The number of processes with that label. */
static int count_labelled(const char *label)
{
    es_pid pids[100];
    es_info info;
    int found = 0;
    int64_t count = es_processes(pids, 100);
    for (int64_t i = 0; i < count && i < 100; i++)
        found += es_process_info(pids[i], &info) && strcmp(info.label, label) == 0;
    return found;
}

REAL_STORY(a_process_that_is_killed_while_it_connects_takes_its_attempts_along, 1, "")
{
    int open[1 + WAITING];
    es_address silent = make_silent(open);
    es_pid pid = es_spawn(connects_in_vain, es_bytes(&silent, sizeof silent));
    while (!count_labelled("connecting"))
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    while (count_labelled("connecting")) /* the time limit of the test ends this loop */
        es_sleep(1);
    close_silent(open);
}

static void connects_with_failing_allocation(es_term number)
{
    es_address addresses[2] = {make_refusing()};
    int64_t fails_at = 0;
    listen_any(&addresses[1]);
    EXPECT(es_get_int64(number, &fails_at));
    esi_fail_after((uint64_t)fails_at);
    const int64_t fd = esi_tls_reach(addresses, 2, ES_INFINITY);
    EXPECT(fd >= 0 || fd == ES_ENOMEM);
}

/* The sweep of es_tls_connect_to() takes this path only if the hosts file gives localhost several addresses.
 * The time limit of the test ends a caller that waits for ever. */
REAL_STORY(the_caller_goes_on_whichever_allocation_fails, 1, "")
{
    int fails_at = 0;
    do {
        es_ref end; /* a later monitor could be the allocation that fails */
        es_spawn_monitor(&end, connects_with_failing_allocation, ++fails_at);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_ANY)) {
            }
    } while (esi_fail_stop());
    EXPECT(fails_at > 4); /* at least the messages of the attempts */
}
