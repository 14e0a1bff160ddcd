/* leftovers.c - EXPECT_LEAVES_NOTHING() and EXPECT_NO_ACCUMULATION() notice each kind of leftover, and accept
 * a cache. */
#include "leftovers.h"
#include <engset.h>
#include "accumulation.h"
#include "ending.h"

enum { HOUR_MS = 3600000, CALLS_MAX = 1 + LEFTOVERS_CALLS * LEFTOVERS_SERIES_MAX };

static enum kind {
    OWN_MESSAGE,
    OTHER_MESSAGE,
    LINK,
    MONITOR,
    OTHER_MONITOR,
    PROCESS,
    TIMER,
    DESCRIPTOR,
    STATUS_FLAG,
    DESCRIPTOR_FLAG,
    TERM,
    ALIAS,
    MALLOC,
    CACHE,
    KINDS
} kind;

static const char *const reports[KINDS] = {
    [OWN_MESSAGE] = "1 messages of the caller",
    [OTHER_MESSAGE] = "messages of others",
    [LINK] = "1 links of the caller",
    [MONITOR] = "monitors of the caller",
    [OTHER_MONITOR] = "monitors of others",
    [PROCESS] = "processes",
    [TIMER] = "timers",
    [DESCRIPTOR] = "descriptors",
    [STATUS_FLAG] = "F_GETFL 04000",
    [DESCRIPTOR_FLAG] = "F_GETFD 01",
    [TERM] = "bytes",
    [ALIAS] = "bytes",
    [MALLOC] = "bytes",
};

static es_pid peer;
static int fd, call_count, copies[CALLS_MAX];
static void *blocks[CALLS_MAX];

static void monitors_when_told(void)
{
    const es_pid other = es_spawn(waits);
    while (got_within(go, ES_INFINITY))
        es_monitor(other);
}

static void leaves_one(void)
{
    const int call = call_count++;
    if (kind == OWN_MESSAGE && call == 0)
        es_send(es_self(), message);
    else if (kind == OTHER_MESSAGE)
        es_send(peer, message);
    else if (kind == LINK)
        es_link(peer);
    else if (kind == MONITOR)
        es_monitor(peer);
    else if (kind == OTHER_MONITOR)
        es_send(peer, go);
    else if (kind == PROCESS)
        es_spawn(waits);
    else if (kind == TIMER)
        es_send_after(HOUR_MS, peer, message);
    else if (kind == DESCRIPTOR)
        copies[call] = dup(fd);
    else if (kind == STATUS_FLAG)
        EXPECT(fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
    else if (kind == DESCRIPTOR_FLAG)
        EXPECT(fcntl(fd, F_SETFD, FD_CLOEXEC) == 0);
    else if (kind == TERM)
        EXPECT(es_is_tuple(es_keep(ES_TUPLE(message))));
    else if (kind == ALIAS)
        es_alias(ES_ALIAS_REPLY);
    else if (kind == MALLOC || (kind == CACHE && call < CALLS_MAX / 4))
        blocks[call] = malloc(1);
}

SHORT_STORY(each_kind_is_noticed_and_a_cache_is_not)
{
    peer = es_spawn(monitors_when_told);
    fd = open("/dev/null", O_RDONLY);
    for (kind = 0; kind < KINDS; kind++) {
        char text[80] = "";
        call_count = 0;
        const bool is_clean = leftovers_of_call_go(leaves_one, 5, text, sizeof text);
        EXPECT_IN(is_clean ? "nothing" : text, reports[kind] ? reports[kind] : "nothing");
        for (int i = 0; i < call_count; i++) {
            if (kind == DESCRIPTOR)
                close(copies[i]);
            free(blocks[i]);
            blocks[i] = NULL;
        }
    }
    close(fd);
}

static const char *leftovers_since(struct leftovers before)
{
    static char text[80];
    return leftovers_go(before, 5, text, sizeof text) ? "nothing" : text;
}

SHORT_STORY(a_leak_is_noticed_although_something_older_has_gone)
{
    peer = es_spawn(waits);
    fd = open("/dev/null", O_RDONLY);
    struct leftovers before = leftovers_baseline();
    EXPECT_NO_LEFTOVERS(before);

    es_send_exit(peer, es_am_kill);
    wait_for_end(peer);
    EXPECT_NO_LEFTOVERS(before);
    es_spawn(waits);
    EXPECT_IN(leftovers_since(before), "the process with the id");

    before = leftovers_baseline();
    close(fd);
    fd = open("/dev/zero", O_RDONLY);
    EXPECT_IN(leftovers_since(before), "/dev/zero");
    close(fd);
}

static size_t array_bytes, array_bytes_max;

/* Most calls allocate nothing. */
static void appends_to_an_array(void)
{
    enum { ELEMENT_BYTES = 1024 };
    const size_t needed_bytes = (size_t)++call_count * ELEMENT_BYTES;
    if (needed_bytes <= array_bytes || needed_bytes > array_bytes_max)
        return;
    array_bytes = array_bytes ? 2 * array_bytes : ELEMENT_BYTES;
    free(blocks[0]);
    blocks[0] = malloc(array_bytes);
}

static void kills_the_peer(void)
{
    es_send_exit(peer, es_am_kill);
}

static const char *accumulation_of(void (*operation)(void))
{
    static char text[80];
    call_count = 0;
    array_bytes = 0;
    const bool is_absent = accumulation_is_absent(peer, operation, 8, 5, text, sizeof text);
    free(blocks[0]);
    blocks[0] = NULL;
    return is_absent ? "nothing" : text;
}

SHORT_STORY(accumulation_and_an_exit_are_noticed_and_a_bounded_buffer_is_not)
{
    static const enum kind kinds[] = {OTHER_MESSAGE, OTHER_MONITOR, PROCESS, TIMER, TERM, ALIAS};
    peer = es_spawn(monitors_when_told);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        kind = kinds[i];
        EXPECT_IN(accumulation_of(leaves_one), reports[kind]);
    }
    array_bytes_max = SIZE_MAX;
    EXPECT_IN(accumulation_of(appends_to_an_array), "bytes");
    array_bytes_max = 16384;
    EXPECT_IN(accumulation_of(appends_to_an_array), "nothing");
    EXPECT_IN(accumulation_of(kills_the_peer), "has exited");
}
