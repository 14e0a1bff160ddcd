/* pool.c - thousands of processes wait on a condition variable for a few connections, and all are served. */
#include "callers.h"

enum { CONNECTIONS = 16 };

/* A pool as a program with threads has it. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t has_free;
    void *free[CONNECTIONS];
    int free_count;
} pool = {.lock = PTHREAD_MUTEX_INITIALIZER, .has_free = PTHREAD_COND_INITIALIZER};

static _Atomic(long) arrived_count;
static int caller_count;

static void *pool_take(void)
{
    pthread_mutex_lock(&pool.lock);
    arrived_count++;
    while (pool.free_count == 0)
        pthread_cond_wait(&pool.has_free, &pool.lock);
    void *connection = pool.free[--pool.free_count];
    pthread_mutex_unlock(&pool.lock);
    return connection;
}

static void pool_give(void *connection)
{
    pthread_mutex_lock(&pool.lock);
    pool.free[pool.free_count++] = connection;
    pthread_cond_signal(&pool.has_free);
    pthread_mutex_unlock(&pool.lock);
}

static void calls(void)
{
    char text[32];
    snprintf(text, sizeof text, "call %llu", (unsigned long long)es_self().id);
    void *connection = pool_take();
    expect_echo(connection, text);
    pool_give(connection);
}

/* The pool is filled only when all callers wait. */
static void all_are_served(void)
{
    es_ref monitor;
    cooperate();
    arrived_count = 0;
    pool.free_count = 0;
    for (int i = 0; i < caller_count; i++)
        es_spawn_monitor(&monitor, calls);
    EXPECT_SOON(arrived_count == caller_count);
    for (int i = 0; i < CONNECTIONS; i++)
        pool_give(connection_open(MOCK_PLAIN, 0));
    expect_ends(caller_count, es_am_normal);
}

/* A sanitizer's threads are too large for the full count. */
static void play_with_limit(int limit)
{
    caller_count = ESI_ASAN || ESI_TSAN ? 1000 : 20000;
    play_with(all_are_served, &(es_options){.schedulers = 2, .dedicated_thread_limit = limit});
}

TEST(test_all_are_served_with_the_default_limit)
{
    play_with_limit(0);
}

TEST(test_all_are_served_with_a_limit_of_512_threads)
{
    play_with_limit(512);
}

int main(int argc, char **argv)
{
    callers_init(argc, argv);
    return run_all_tests(NULL, NULL);
}
