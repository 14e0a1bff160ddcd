/* locks.c - proves that the holder of a lock has its thread to itself, and goes on without a scheduler. */
#include <dlfcn.h>
#include <sys/mman.h>
#include <threads.h>
#include "boundary.h"
#include "library.h"

/* So many calls use up a turn. */
enum { SEND_COUNT = 5000, SPAWN_COUNT = 500, LOG_COUNT = 20 };

static const char *module_path;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static _Atomic(pid_t) holder_thread;
static _Atomic(int) arrival_count;

/* ---- exclusion ---- */

static void arrives(void)
{
    event_post(&arrival_count);
}

/* Blocks the thread until another one has its scheduler. */
static void scheduler_lose(void)
{
    arrival_count = 0;
    es_spawn(arrives);
    event_await(&arrival_count, 1);
}

static void checks_thread(void)
{
    EXPECT(gettid() != holder_thread);
}

static void sends(void)
{
    const es_pid pid = es_spawn(returns);
    for (int i = 0; i < SEND_COUNT; i++)
        es_send(pid, go);
}

static void spawns(void)
{
    for (int i = 0; i < SPAWN_COUNT; i++)
        es_spawn(checks_thread);
}

static void logs(void)
{
    for (int i = 0; i < LOG_COUNT; i++)
        es_log(ES_LOG_NOTICE, "under a lock");
}

static void yields(void)
{
    es_yield();
    es_sleep(0);
}

static void (*calling)(void);

static void holds(void)
{
    holder_thread = gettid();
    es_spawn(checks_thread);
    calling();
    EXPECT(gettid() == holder_thread);
    scheduler_lose();
    es_spawn(checks_thread);
    calling();
    EXPECT(gettid() == holder_thread);
    holder_thread = 0;
}

/* `under_lock` calls holds(). */
static void expect_exclusion_in(void (*call)(void), void (*under_lock)(void))
{
    calling = call;
    EXPECT(ends_with(under_lock, es_am_normal));
}

static void expect_exclusion(void (*under_lock)(void))
{
    expect_exclusion_in(sends, under_lock);
    expect_exclusion_in(spawns, under_lock);
    expect_exclusion_in(logs, under_lock);
    expect_exclusion_in(yields, under_lock);
}

static void under_mutex(void)
{
    pthread_mutex_lock(&mutex);
    holds();
    pthread_mutex_unlock(&mutex);
}

static void under_recursive_mutex(void)
{
    static pthread_mutex_t recursive = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
    pthread_mutex_lock(&recursive);
    EXPECT(pthread_mutex_trylock(&recursive) == 0);
    pthread_mutex_unlock(&recursive);
    holds();
    EXPECT(pthread_mutex_unlock(&recursive) == 0);
}

PTHREAD_STORY(a_mutex_excludes)
{
    expect_exclusion(under_mutex);
    expect_exclusion(under_recursive_mutex);
}

static void under_rwlock(void)
{
    static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
    pthread_rwlock_rdlock(&lock);
    holds();
    pthread_rwlock_unlock(&lock);
    es_yield(); /* takes a scheduler again */
    pthread_rwlock_wrlock(&lock);
    holds();
    pthread_rwlock_unlock(&lock);
}

PTHREAD_STORY(a_rwlock_excludes)
{
    expect_exclusion(under_rwlock);
}

static void under_mtx(void)
{
    mtx_t lock;
    EXPECT(mtx_init(&lock, mtx_plain) == thrd_success);
    EXPECT(mtx_lock(&lock) == thrd_success);
    holds();
    EXPECT(mtx_unlock(&lock) == thrd_success);
    mtx_destroy(&lock);
}

SERIAL_STORY(a_mutex_of_c11_excludes)
{
    expect_exclusion(under_mtx);
}

static void under_flockfile(void)
{
    flockfile(stdin);
    holds();
    funlockfile(stdin);
}

SERIAL_STORY(flockfile_excludes)
{
    expect_exclusion(under_flockfile);
}

static ssize_t cookie_write(void *cookie, const char *bytes, size_t size)
{
    (void)cookie, (void)bytes;
    holds();
    return (ssize_t)size;
}

static void under_cookie_stream(void)
{
    FILE *file = fopencookie(NULL, "w", (cookie_io_functions_t){.write = cookie_write});
    fputc('x', file);
    EXPECT(fflush(file) == 0);
    fclose(file);
}

SERIAL_STORY(the_callback_of_a_stream_excludes)
{
    expect_exclusion_in(sends, under_cookie_stream);
    expect_exclusion_in(spawns, under_cookie_stream);
    expect_exclusion_in(logs, under_cookie_stream);
}

static void (*call_locked)(void (*callback)(void));

static void under_library(void)
{
    call_locked(holds);
}

SERIAL_STORY(the_lock_of_a_linked_library_excludes)
{
    call_locked = library_call_locked;
    expect_exclusion(under_library);
}

SERIAL_STORY(the_lock_of_a_library_that_is_loaded_later_excludes)
{
    void *module = dlopen(module_path, RTLD_LAZY);
    if (!EXPECT(module != NULL))
        return;
    call_locked = (__typeof__(call_locked))dlsym(module, "library_call_locked");
    expect_exclusion(under_library);
}

/* ---- a holder without a scheduler ---- */

enum { SPARE_COUNT = 2, WAITER_COUNT = 8 };

static es_table table;

static void waits_for_lock(void)
{
    event_post(&arrival_count);
    library_call_locked(returns);
}

static void works_beside_waiters(void)
{
    es_ref monitor;
    for (int i = 0; i < WAITER_COUNT; i++)
        es_spawn(waits_for_lock);
    event_await(&arrival_count, SPARE_COUNT);
    EXPECT(es_table_new(NULL, &table) == ES_OK);
    EXPECT(es_table_insert(table, 1, "value") == ES_OK);
    EXPECT(es_table_lookup(table, 1, "value"));
    es_send_after(1, es_self(), message);
    es_spawn_monitor(&monitor, returns);
    sends();
    logs();
    yields();
}

NODE_STORY(a_holder_goes_on_when_its_waiters_have_all_threads, .schedulers = 1,
           .spare_thread_limit = SPARE_COUNT)
{
    arrival_count = 0;
    library_call_locked(works_beside_waiters);
    EXPECT(got(message));
    EXPECT(got_down(ES_ANY, ES_ANY, es_am_normal));
    EXPECT_SOON(arrival_count == WAITER_COUNT);
}

enum { UPDATE_COUNT = ESI_TSAN ? 5000 : 50000 };

static void updates_table(void)
{
    for (int i = 0; i < UPDATE_COUNT; i++) {
        int first = 0, second = 0;
        EXPECT(es_table_increment(table, "count", 1, NULL) == ES_OK);
        EXPECT(es_table_insert(table, "pair", ES_TUPLE(i, i)) == ES_OK);
        EXPECT(es_table_lookup(table, "pair", ES_TUPLE(&first, &second)));
        EXPECT(first == second);
    }
}

static void updates_beside_another(void)
{
    es_ref monitor;
    scheduler_lose();
    es_spawn_monitor(&monitor, updates_table);
    updates_table();
}

SERIAL_STORY(a_holder_without_a_scheduler_shares_a_table)
{
    EXPECT(es_table_new(&(es_table_options){.access = ES_TABLE_PUBLIC}, &table) == ES_OK);
    EXPECT(es_table_insert(table, "count", 0) == ES_OK);
    library_call_locked(updates_beside_another);
    EXPECT(got_down(ES_ANY, ES_ANY, es_am_normal));
    EXPECT(es_table_lookup(table, "count", 2 * UPDATE_COUNT));
}

/* ---- no lock ---- */

/* There are fewer threads than such processes, so each must end its turn. */
static void sends_until_all_have_run(void)
{
    const int64_t until_ns = es_deadline_in_ms(STORY_PATIENCE_MS);
    arrival_count++;
    while (arrival_count < WAITER_COUNT && es_now_ns() < until_ns)
        sends();
    EXPECT(arrival_count == WAITER_COUNT);
}

static void interprets(void)
{
    pthread_mutex_lock(&mutex);
    EXPECT(pthread_mutex_trylock(&mutex) == EBUSY); /* this takes no lock */
    pthread_mutex_unlock(&mutex);
    library_call(sends_until_all_have_run);
}

NODE_STORY(processes_below_a_library_without_a_lock_take_turns, .schedulers = 1,
           .spare_thread_limit = SPARE_COUNT)
{
    arrival_count = 0;
    es_par {
        for (int i = 0; i < WAITER_COUNT; i++)
            es_branch(interprets);
    }
}

int main(int argc, char **argv)
{
    module_path = argv[argc - 1];
    return run_all_tests(NULL, NULL);
}
