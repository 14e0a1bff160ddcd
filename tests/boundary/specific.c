/* specific.c - proves the promises of es_set_specific() and es_get_specific(). */
#include "boundary.h"

enum { KEY_COUNT = 5000 }; /* as many other calls would use up a turn */

static char key, values[KEY_COUNT];

static void sets_and_removes(void)
{
    EXPECT(es_get_specific(&key) == NULL);
    EXPECT(es_set_specific(&key, NULL) == ES_OK);
    EXPECT(es_set_specific(&key, &values[0]) == ES_OK);
    EXPECT(es_set_specific(&key, &values[1]) == ES_OK);
    EXPECT(es_get_specific(&key) == &values[1]);
    EXPECT(es_set_specific(&key, NULL) == ES_OK);
    EXPECT(es_get_specific(&key) == NULL);
    EXPECT(es_set_specific(&key, &values[2]) == ES_OK); /* the next process must not see it */
}

STORY(each_process_sets_and_removes_its_own_value, "")
{
    EXPECT(es_set_specific(&key, &key) == ES_OK);
    EXPECT(ends_with(sets_and_removes, es_am_normal));
    EXPECT(ends_with(sets_and_removes, es_am_normal));
    EXPECT(es_get_specific(&key) == &key);
}

static void *thread_main(void *function)
{
    ((void (*)(void))function)();
    return NULL;
}

static void run_in_thread(void (*function)(void))
{
    pthread_t thread;
    EXPECT(pthread_create(&thread, NULL, thread_main, (void *)function) == 0);
    pthread_join(thread, NULL);
}

/* A simulated world runs its processes in the calling thread. */
CASE(a_thread_outside_the_runtime_has_values_of_its_own, 1, "")
{
    assert_int_equal(es_set_specific(&key, &key), ES_OK);
    play_simulated(sets_and_removes, 1);
    run_in_thread(sets_and_removes);
    story_check(0, "thread", 0);
    assert_ptr_equal(es_get_specific(&key), &key);
}

/* These keys begin with NULL, and cannot be read. */
static void uses_many_keys(void)
{
    for (uintptr_t i = 0; i < KEY_COUNT; i++)
        EXPECT(es_set_specific((void *)i, &values[i]) == ES_OK);
    for (uintptr_t i = 0; i < KEY_COUNT; i++)
        EXPECT(es_get_specific((void *)i) == &values[i]);
}

static _Atomic(int) arrival_count;

static void arrives(void)
{
    event_post(&arrival_count);
}

SIMULATED_STORY(a_key_is_any_address_and_no_call_lets_another_process_run, "")
{
    es_spawn(arrives);
    const int before = arrival_count;
    uses_many_keys();
    EXPECT(arrival_count == before);
}

SERIAL_STORY(the_calls_keep_the_thread_and_the_values_follow_the_process)
{
    arrival_count = 0;
    es_spawn(arrives);
    event_await(&arrival_count, 1); /* another thread has the scheduler now */
    const pid_t thread = gettid();
    uses_many_keys();
    EXPECT(gettid() == thread);
    es_yield();
    EXPECT(es_get_specific(NULL) == &values[0]);
}

static void *_Atomic last_value;

static void reads_value(void *its_key)
{
    last_value = es_get_specific(its_key);
}

static void owns_value(void)
{
    last_value = NULL;
    EXPECT(es_own(&key, reads_value) == ES_OK);
    EXPECT(es_set_specific(&key, values) == ES_OK);
}

static void owns_value_and_waits(void)
{
    owns_value();
    waits();
}

STORY(a_destructor_sees_the_value, "")
{
    EXPECT(ends_with(owns_value, es_am_normal));
    EXPECT(last_value == values);
    expect_killed(start_waiting(owns_value_and_waits));
    EXPECT(last_value == values);
}

/* ---- memory ---- */

static __thread volatile bool malloc_fails, malloc_is_watched;
static void *_Atomic watched; /* the latest such block, until it is freed */

#if !ESI_ASAN && !ESI_TSAN
void *libc_malloc(size_t size) __asm__("__libc_malloc");
void libc_free(void *memory) __asm__("__libc_free");

__attribute__((visibility("default"))) void *malloc(size_t size)
{
    void *memory = malloc_fails ? NULL : libc_malloc(size);
    if (malloc_is_watched)
        watched = memory;
    return memory;
}

__attribute__((visibility("default"))) void free(void *memory)
{
    void *expected = memory;
    atomic_compare_exchange_strong(&watched, &expected, NULL);
    libc_free(memory);
}
#endif

static void play_with_own_malloc(void (*body)(void))
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizer defines malloc()");
    play_real(body);
}

STORY_WITH(without_memory_nothing_changes, 1, "", play_with_own_malloc)
{
    EXPECT(es_set_specific(&key, values) == ES_OK);
    malloc_fails = true;
    EXPECT(es_set_specific(values, values) == ES_ENOMEM);
    EXPECT(es_get_specific(values) == NULL);
    EXPECT(es_get_specific(&key) == values);
    EXPECT(es_set_specific(&key, NULL) == ES_OK);
    malloc_fails = false;
}

static void sets_watched(void)
{
    malloc_is_watched = true;
    EXPECT(es_set_specific(&key, values) == ES_OK);
    malloc_is_watched = false;
    EXPECT(watched != NULL);
}

STORY_WITH(the_end_of_a_process_or_thread_frees_its_keys, 1, "", play_with_own_malloc)
{
    EXPECT(ends_with(sets_watched, es_am_normal));
    EXPECT_SOON(watched == NULL);
    run_in_thread(sets_watched);
    EXPECT(watched == NULL);
}
