/* lookups_and_shares.c - the parts of libcurl that use pthreads work after es_cooperate(): its resolver, which
 * starts a thread for each lookup, and a connection cache that handles share under the program's locks. */
#include <curl/curl.h>
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include "callers.h"
#include "descriptors.h"
#include "without_watchdog.h"

enum { CALLERS = 16, CALLS = 10 };

/* ------------------------ lookups */

/* libcurl knows "localhost" without a lookup. */
#define MOCK_NAME "mock.test"

static _Atomic(int) lookups;
static _Atomic(bool) holds_lookups;
static const char *url;

/* Stands in for libc's function, so that no query leaves the machine and the test decides how long one takes. */
__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **out)
{
    __typeof__(getaddrinfo) *libc_getaddrinfo = dlsym(RTLD_NEXT, "getaddrinfo");
    if (strcmp(name, MOCK_NAME) == 0)
        lookups++;
    while (holds_lookups)
        usleep(1000);
    return libc_getaddrinfo("127.0.0.1", service, hints, out);
}

static void *open_by_name(void)
{
    void *connection = connection_open(MOCK_PLAIN, 0);
    EXPECT_INT(curl_easy_setopt(client_libcurl_handle(connection), CURLOPT_URL, url), CURLE_OK);
    return connection;
}

static void calls_by_name(void)
{
    expect_echo(open_by_name(), "by name");
}

static void is_killed_in_a_lookup(void)
{
    EXPECT(!client->echo(open_by_name(), MOCK_HOLD));
    es_sleep(ES_INFINITY);
}

static void callers_start(void (*function)(void), es_pid pids[CALLERS])
{
    es_ref monitor;
    cooperate();
    destructors_run = 0;
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn_monitor(&monitor, function);
}

/* Returns when each of the callers waits for its lookup. */
static void callers_start_lookups(void (*function)(void), es_pid pids[CALLERS])
{
    url = "http://" MOCK_NAME "/";
    lookups = 0;
    holds_lookups = true;
    callers_start(function, pids);
    EXPECT_SOON(lookups == CALLERS);
    EXPECT_SOON(all_wait(pids, CALLERS));
}

REAL_STORY(localhost_is_reached_by_its_name, 1, "")
{
    es_pid pids[CALLERS];
    url = "http://localhost/";
    callers_start(calls_by_name, pids);
    expect_ends(CALLERS, es_am_normal);
}

STORY_WITH(one_thread_serves_all_that_wait_for_the_resolver, 1, "", play_without_watchdog)
{
    es_pid pids[CALLERS];
    callers_start_lookups(calls_by_name, pids);
    holds_lookups = false;
    expect_ends(CALLERS, es_am_normal);
}

/* libcurl joins the resolver's thread before it returns, so the lookup must end first. */
REAL_STORY(a_process_that_is_killed_in_a_lookup_ends_with_its_destructors, 1, "")
{
    es_pid pids[CALLERS];
    const int descriptors = descriptors_open();
    callers_start_lookups(is_killed_in_a_lookup, pids);
    for (int i = 0; i < CALLERS; i++)
        es_send_exit(pids[i], es_am_kill);
    holds_lookups = false;
    expect_ends(CALLERS, es_am_killed);
    EXPECT_SOON(destructors_run == CALLERS);
    EXPECT_SOON(descriptors_open() == descriptors);
    EXPECT_SOON(node_info().stranded == 0);
}

/* ------------------------ a shared connection cache */

static CURLSH *share;
static pthread_mutex_t share_locks[CURL_LOCK_DATA_LAST];

static void share_lock(CURL *handle, curl_lock_data data, curl_lock_access access, void *unused)
{
    (void)handle, (void)access, (void)unused;
    EXPECT_INT(pthread_mutex_lock(&share_locks[data]), 0);
}

static void share_unlock(CURL *handle, curl_lock_data data, void *unused)
{
    (void)handle, (void)unused;
    EXPECT_INT(pthread_mutex_unlock(&share_locks[data]), 0);
}

/* The mutexes report an error if a thread takes one twice, or gives back one that it does not hold. */
static void share_open(void)
{
    for (int i = 0; i < CURL_LOCK_DATA_LAST; i++)
        share_locks[i] = (pthread_mutex_t)PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP;
    share = curl_share_init();
    curl_share_setopt(share, CURLSHOPT_LOCKFUNC, share_lock);
    curl_share_setopt(share, CURLSHOPT_UNLOCKFUNC, share_unlock);
    EXPECT_INT(curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT), CURLSHE_OK);
    EXPECT_INT(curl_share_setopt(share, CURLSHOPT_SHARE, CURL_LOCK_DATA_DNS), CURLSHE_OK);
}

static void *open_with_share(void)
{
    void *connection = connection_open(MOCK_PLAIN, 0);
    CURL *handle = client_libcurl_handle(connection);
    EXPECT_INT(curl_easy_setopt(handle, CURLOPT_SHARE, share), CURLE_OK);
    EXPECT_INT(curl_easy_setopt(handle, CURLOPT_MAXCONNECTS, (long)CALLERS), CURLE_OK);
    return connection;
}

static void calls_with_share(void)
{
    void *connection = open_with_share();
    for (int i = 0; i < CALLS; i++) {
        char text[64];
        snprintf(text, sizeof text, "call %llu %d", (unsigned long long)es_self().id, i);
        expect_echo(connection, text);
    }
}

static void is_killed_with_share(void)
{
    EXPECT(!client->echo(open_with_share(), MOCK_HOLD));
    es_sleep(ES_INFINITY);
}

/* libcurl does not support threads that use a shared connection cache at the same time, so one thread runs all
 * processes. */
STORY_WITH(processes_share_connections_before_and_after_kills, 1, "", play_without_watchdog)
{
    es_pid pids[CALLERS];
    const int descriptors = descriptors_open(), accepted = mock_accepted();
    share_open();
    for (int generation = 0; generation < 3; generation++) {
        callers_start(calls_with_share, pids);
        expect_ends(CALLERS, es_am_normal);
    }
    EXPECT(mock_accepted() - accepted <= CALLERS);

    callers_start(is_killed_with_share, pids);
    EXPECT_SOON(mock_held() == CALLERS);
    for (int i = 0; i < CALLERS; i++)
        es_send_exit(pids[i], es_am_kill);
    expect_ends(CALLERS, es_am_killed);
    EXPECT_INT(destructors_run, CALLERS);

    /* A connection of a killed process that stayed in the cache would give its late answer to another one. */
    mock_release();
    callers_start(calls_with_share, pids);
    expect_ends(CALLERS, es_am_normal);
    EXPECT_INT(curl_share_cleanup(share), CURLSHE_OK);
    EXPECT_INT(descriptors_open(), descriptors);
}

int main(int argc, char **argv)
{
    callers_init(argc, argv);
    return run_all_tests(NULL, NULL);
}
