/* owning_services.c - supervisors, pools and listeners pass .owns_in_callbacks and .counts_malloc to their processes. */
#include <engset.h>
#include "owning_story.h"

ES_ATOMS(ready);

enum { MIB = 1 << 20 };

static void *volatile block;
static es_pid first;

static int connect_to(es_pid listener)
{
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    const int fd = es_connect(&address, ES_INFINITY);
    EXPECT(fd >= 0);
    return fd;
}

/* ---- .owns_in_callbacks ---- */

static void allocates(void)
{
    block = malloc(1);
}

static es_answer allocator_init(int *self, es_term args)
{
    (void)self, (void)args;
    unnamed_call(allocates);
    es_send(first, ES_TUPLE(ready, es_self()));
    return es_ok();
}
ES_SERVER(allocator, int, .init = allocator_init);

static es_err allocator_start(es_term args, es_started *out)
{
    out->pid = es_start_link(&allocator, args);
    return ES_OK;
}

#define OWNS .owns_allocations = true, .owns_in_callbacks = true
ES_SUPERVISOR(by_behaviour, ES_CHILDREN({.id = "a", .behaviour = &allocator, OWNS}));
ES_SUPERVISOR(by_function, ES_CHILDREN({.id = "a", .start = allocator_start, OWNS}));
ES_POOL(allocator_pool, .worker = &allocator, OWNS);
ES_LISTENER(allocator_listener, .server = &allocator, .address = "127.0.0.1:0", OWNS);

static bool is_released_at_stop(es_pid parent)
{
    es_pid pid = ES_NO_PID;
    EXPECT(got(ES_TUPLE(ready, &pid)));
    EXPECT(!is_released(block));
    es_send_exit(parent, es_am_kill);
    wait_for_end(pid);
    return is_released(block);
}

REAL_STORY(a_child_a_worker_and_a_connection_own_the_blocks_of_their_callbacks, 1, "")
{
    first = es_self();
    EXPECT(is_released_at_stop(es_start(&by_behaviour, ES_NIL)));
    EXPECT(is_released_at_stop(es_start(&by_function, ES_NIL)));
    EXPECT(is_released_at_stop(es_start(&allocator_pool, ES_NIL)));
    const es_pid listener = es_start(&allocator_listener, ES_NIL);
    connect_to(listener);
    EXPECT(is_released_at_stop(listener));
}

/* ---- .counts_malloc ---- */

static _Atomic(bool) has_allocated;

static es_answer large_init(int *self, es_term args)
{
    (void)self, (void)args;
    block = malloc(2 * MIB);
    free(block);
    has_allocated = true;
    return es_stop(es_am_normal);
}
ES_SERVER(large, int, .init = large_init);

#define LIMITED .server = &large, .address = "127.0.0.1:0", .memory_limit_bytes = MIB
ES_LISTENER(plain_listener, LIMITED);
ES_LISTENER(counting_listener, LIMITED, .counts_malloc = true);

static bool can_exceed_limit(const es_behaviour *listener)
{
    char byte;
    has_allocated = false;
    const int fd = connect_to(es_start(listener, ES_NIL));
    EXPECT(es_read(fd, &byte, 1, ES_INFINITY) <= 0);
    return has_allocated;
}

REAL_STORY(only_with_the_option_does_malloc_count_for_the_limit_of_a_connection, 1, "")
{
    EXPECT(can_exceed_limit(&plain_listener));
    EXPECT(!can_exceed_limit(&counting_listener));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
