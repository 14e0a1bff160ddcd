/* cooperating.c - a guarded program with ES_COOPERATE. It is linked with the guarded libreader.so. */
#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>
#include "cases.h"

ES_COOPERATE;

enum { PATIENCE_MS = 20000 };

ssize_t library_read(int fd, void *buffer, size_t bytes);

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static int ends[2];

static void reads(void)
{
    char byte;
    assert(read(ends[0], &byte, 1) == 1);
}

static void reads_after_a_lock(void)
{
    pthread_mutex_lock(&mutex);
    pthread_mutex_unlock(&mutex);
    reads();
}

static void reads_in_the_library(void)
{
    char byte;
    assert(library_read(ends[0], &byte, 1) == 1);
}

static void polls_under_a_lock(void)
{
    pthread_mutex_lock(&mutex);
    assert(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 100) == 0);
    pthread_mutex_unlock(&mutex);
}

/* A process that has blocked its thread is RUNNING. */
static bool waits_without_a_thread(void (*function)(void))
{
    es_ref monitor;
    es_info info = {0};
    assert(pipe(ends) == 0);
    const es_pid pid = es_spawn_monitor(&monitor, function);
    const int64_t deadline_ns = es_deadline_in_ms(PATIENCE_MS);
    while (es_process_info(pid, &info) && info.state != ES_STATE_WAITING && es_now_ns() < deadline_ns)
        es_sleep(1);
    assert(write(ends[1], "x", 1) == 1);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal)) {
        }
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            abort();
        }
    }
    return info.state == ES_STATE_WAITING;
}

static void reads_too_much(ssize_t (*function)(int fd, void *buffer, size_t bytes))
{
    assert(pipe(ends) == 0);
    assert(write(ends[1], "eleven bytes", ten + 1) == 11);
    sink = (size_t)function(ends[0], hide(malloc(ten)), ten + 1);
}

static void name_library(void)
{
    assert(es_cooperate("libreader") == ES_OK);
}

CASE(a_read_waits, assert(waits_without_a_thread(reads)))
CASE(a_read_waits_after_an_unlock, assert(waits_without_a_thread(reads_after_a_lock)))
CASE(a_poll_blocks_under_a_lock, assert(!waits_without_a_thread(polls_under_a_lock)))
CASE(a_named_library_waits, name_library(); assert(waits_without_a_thread(reads_in_the_library)))
CASE(overflow_in_the_program, reads_too_much(read))
CASE(overflow_in_a_named_library, name_library(); reads_too_much(library_read))
