/* tests/story/libc_results.c - each process has its own result of strtok(), localtime(), getpwnam() and their
 * like. */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <grp.h>
#include <limits.h>
#include <malloc.h>
#include <netdb.h>
#include <pwd.h>
#include <sys/resource.h>
#include <time.h>
#include <engset.h>
#include "expect.h"
#include "os_process.h"

/* Each returns strtok(text, ","): libc_results_plain.c. */
typedef char *cut_function(char *text);
cut_function cut_in_file, cut_in_library;

enum { IN_1970 = 1000000, IN_2001 = 1000000000, LARGE_GROUP = 424242, LARGE_GROUP_BYTES = 100000 };

static char *cut_here(char *text)
{
    return strtok(text, ",");
}

static int number_of(es_term term)
{
    int64_t number = 0;
    EXPECT(es_get_int64(term, &number));
    return (int)number;
}

/* Runs `body` in another process, and waits until that has ended. */
static void meanwhile(void (*body)(void))
{
    wait_for_end(es_spawn(body));
}

/* ---- strtok() ---- */

static void begins_another_string(void)
{
    static char text[6];
    EXPECT_TEXT(cut_here(strcpy(text, "x,y,z")), "x");
}

STORY(any_module_continues_the_string_of_its_process_after_a_wait, "")
{
    cut_function *const cuts[] = {cut_here, cut_in_file, cut_in_library};
    for (int order = 0; order < 3 * 3 * 3; order++) {
        char text[] = ",a,,b,c";
        EXPECT_TEXT(cuts[order % 3](text), "a");
        meanwhile(begins_another_string);
        EXPECT_TEXT(cuts[order / 3 % 3](NULL), "b");
        meanwhile(begins_another_string);
        EXPECT_TEXT(cuts[order / 9](NULL), "c");
        meanwhile(begins_another_string);
        EXPECT(cut_here(NULL) == NULL);
        EXPECT(cut_here(NULL) == NULL);
    }
}

static cut_function *cut_in_plugin;

static void continues_with_b(void)
{
    EXPECT_TEXT(cut_here(NULL), "b");
}

static void shares_with_plugin(void)
{
    char first[] = "a,b", second[] = "a,b";
    EXPECT_TEXT(cut_here(first), "a");
    EXPECT_TEXT(cut_in_plugin(NULL), "b");
    EXPECT_TEXT(cut_in_plugin(second), "a");
    meanwhile(continues_with_b);
}

TEST(test_a_library_that_is_loaded_later_shares_the_position_of_libc)
{
    void *plugin = dlopen(PLUGIN, RTLD_NOW);
    assert_non_null(plugin);
    cut_in_plugin = (cut_function *)dlsym(plugin, "cut_in_plugin");
    play(shares_with_plugin);
    dlclose(plugin);
}

static void *thread_continues(void *unused)
{
    (void)unused;
    return cut_here(NULL);
}

STORY(a_process_or_thread_that_began_no_string_continues_the_latest, "")
{
    char text[] = "a,b,c,d,e";
    pthread_t thread;
    void *token = NULL;
    EXPECT_TEXT(cut_here(text), "a");
    meanwhile(continues_with_b);
    EXPECT_TEXT(cut_here(NULL), "c");
    EXPECT_INT(pthread_create(&thread, NULL, thread_continues, NULL), 0);
    EXPECT_INT(pthread_join(thread, &token), 0);
    EXPECT_TEXT(token, "d");
    EXPECT_TEXT(cut_here(NULL), "e");
}

TEST(test_a_process_continues_the_string_of_main_and_gives_it_back)
{
    char text[] = "a,b,c";
    assert_string_equal(cut_here(text), "a");
    play_real(continues_with_b);
    assert_string_equal(cut_here(NULL), "c");
}

/* ---- the other results ---- */

static void calls_all(void)
{
    EXPECT(ctime(&(time_t){IN_2001}) != NULL);
    EXPECT(gmtime(&(time_t){IN_2001}) != NULL);
    EXPECT(inet_ntoa((struct in_addr){0}) != NULL);
    EXPECT(strerror(-2) != NULL);
    EXPECT(strsignal(-2) != NULL);
    EXPECT(getpwuid(1) != NULL);
    EXPECT(getpwnam("daemon") != NULL);
    EXPECT(getgrgid(1) != NULL);
    EXPECT(getgrnam("daemon") != NULL);
    EXPECT(gethostbyname("127.0.0.2") != NULL);
    EXPECT(gethostbyname2("127.0.0.2", AF_INET) != NULL);
}

static struct {
    struct tm *time;
    char *date, *address, *error, *signal;
    struct passwd *user_by_id, *user_by_name;
    struct group *group_by_id, *group_by_name;
    struct hostent *host, *host2;
} kept;

static void keeps_all(void)
{
    kept.time = localtime(&(time_t){IN_1970});
    kept.date = asctime(kept.time);
    kept.address = inet_ntoa((struct in_addr){htonl(INADDR_LOOPBACK)});
    kept.error = strerror(-1);
    kept.signal = strsignal(-1);
    kept.user_by_id = getpwuid(0);
    kept.user_by_name = getpwnam("bin");
    kept.group_by_id = getgrgid(0);
    kept.group_by_name = getgrnam("bin");
    kept.host = gethostbyname("127.0.0.1");
    kept.host2 = gethostbyname2("127.0.0.3", AF_INET);
}

static void expect_all_kept(void)
{
    EXPECT_INT(kept.time->tm_year, 70);
    EXPECT_TEXT(kept.date, "Mon Jan 12 13:46:40 1970\n");
    EXPECT_TEXT(kept.address, "127.0.0.1");
    EXPECT_TEXT(kept.error, "Unknown error -1");
    EXPECT_TEXT(kept.signal, "Unknown signal -1");
    EXPECT_TEXT(kept.user_by_id->pw_name, "root");
    EXPECT_TEXT(kept.user_by_name->pw_name, "bin");
    EXPECT_TEXT(kept.group_by_id->gr_name, "root");
    EXPECT_TEXT(kept.group_by_name->gr_name, "bin");
    EXPECT_TEXT(kept.host->h_name, "127.0.0.1");
    EXPECT_TEXT(kept.host2->h_name, "127.0.0.3");
}

STORY(the_calls_of_another_process_change_no_result, "")
{
    keeps_all();
    meanwhile(calls_all);
    expect_all_kept();
}

/* The second process takes over the memory of the first one, and calls another function. */
static void hands_results_on(void)
{
    meanwhile(keeps_all);
    for (int i = 0; i < 10; i++)
        meanwhile(begins_another_string);
    expect_all_kept();
}

TEST(test_a_result_outlives_its_process_and_its_node)
{
    play(hands_results_on);
    expect_all_kept();
    assert_int_equal(story_notes.failures, 0);
}

static char second_user[64], second_group[64];

static void takes_the_second_entries(void)
{
    EXPECT_TEXT(getpwent()->pw_name, second_user);
    EXPECT_TEXT(getgrent()->gr_name, second_group);
}

STORY(processes_share_the_place_in_a_database_but_not_the_entry, "")
{
    setpwent();
    setgrent();
    EXPECT(getpwent() && getgrent());
    snprintf(second_user, sizeof second_user, "%s", getpwent()->pw_name);
    snprintf(second_group, sizeof second_group, "%s", getgrent()->gr_name);
    setpwent();
    setgrent();
    const struct passwd *user = getpwent();
    const struct group *group = getgrent();
    meanwhile(takes_the_second_entries);
    EXPECT_TEXT(user->pw_name, "root");
    EXPECT_TEXT(group->gr_name, "root");
    endpwent();
    endgrent();
}

/* Stands before libc's, and adds a group that needs a large buffer. */
int getgrgid_r(gid_t id, struct group *group, char *buffer, size_t size, struct group **out)
{
    if (id != LARGE_GROUP)
        return ((__typeof__(getgrgid_r) *)dlsym(RTLD_NEXT, "getgrgid_r"))(id, group, buffer, size, out);
    *out = NULL;
    if (size < LARGE_GROUP_BYTES)
        return ERANGE;
    memset(buffer, 'g', LARGE_GROUP_BYTES);
    buffer[LARGE_GROUP_BYTES - 1] = '\0';
    static char *no_members[] = {NULL};
    *group = (struct group){.gr_name = buffer, .gr_passwd = buffer, .gr_gid = id, .gr_mem = no_members};
    *out = group;
    return 0;
}

STORY(a_large_entry_is_found_and_a_missing_one_is_no_error, "")
{
    const struct group *group = getgrgid(LARGE_GROUP);
    EXPECT_INT(group ? (long long)strlen(group->gr_name) : 0, LARGE_GROUP_BYTES - 1);
    h_errno = 0;
    EXPECT(gethostbyname2("::1", AF_INET) == NULL); /* asks no server */
    EXPECT_INT(h_errno, HOST_NOT_FOUND);
    EXPECT(getpwnam("no such user") == NULL);
}

static void expect_date_of_libc(const struct tm *time)
{
    __typeof__(asctime) *of_libc = (__typeof__(asctime) *)dlsym(dlopen("libc.so.6", RTLD_LAZY), "asctime");
    errno = 0;
    const char *expected = of_libc(time);
    const int expected_errno = errno;
    errno = 0;
    const char *got = asctime(time);
    EXPECT_INT(errno, expected_errno);
    EXPECT_TEXT(got ? got : "none", expected ? expected : "none");
}

STORY(the_time_functions_do_what_those_of_libc_do, "")
{
    expect_date_of_libc(NULL);
    expect_date_of_libc(&(struct tm){.tm_year = 10000, .tm_wday = 7, .tm_mon = 12});
    expect_date_of_libc(&(struct tm){.tm_year = INT_MAX});
    struct tm widest;
    memset(&widest, 0x80, sizeof widest);
    expect_date_of_libc(&widest);
    for (int i = 0; i < 12; i++)
        expect_date_of_libc(&(struct tm){.tm_wday = i % 7, .tm_mon = i, .tm_mday = i});

    EXPECT(localtime(&(time_t){LONG_MAX}) == NULL);
    EXPECT_INT(errno, EOVERFLOW);
    EXPECT(ctime(&(time_t){LONG_MAX}) == NULL);
    const struct tm *time = gmtime(&(time_t){0});
    setenv("TZ", "EAST-3", 1);
    EXPECT(localtime(&(time_t){0}) == time);
    EXPECT_INT(time->tm_hour, 3);
    setenv("TZ", "UTC0", 1);
    EXPECT_TEXT(ctime(&(time_t){0}), "Thu Jan  1 00:00:00 1970\n");
}

/* ---- where the caller cannot get a record ---- */

static void continues_and_converts(void *unused)
{
    (void)unused;
    EXPECT_TEXT(cut_here(NULL), "b");
    EXPECT_INT(gmtime(&(time_t){IN_1970})->tm_year, 70);
}

static void continues_uninterrupted(void)
{
    EXPECT_INT(es_uninterrupted(1 << 18, continues_and_converts, NULL), ES_OK);
}

static void continues_in_a_fork(void)
{
    int status = -1;
    const pid_t child = fork();
    if (child == 0) {
        continues_and_converts(NULL);
        _exit(story_notes.failures);
    }
    EXPECT_INT(waitpid(child, &status, 0), child);
    EXPECT_INT(status, 0);
}

REAL_STORY(the_functions_work_in_an_uninterrupted_function_and_after_a_fork, 1, "")
{
    void (*const bodies[])(void) = {continues_uninterrupted, continues_in_a_fork};
    for (int i = 0; i < 2; i++) {
        char first[] = "a,b", second[] = "a,b";
        cut_here(first);
        meanwhile(bodies[i]);
        cut_here(second);
        meanwhile(begins_another_string);
        bodies[i]();
    }
}

/* ---- bad pointers ---- */

static void *volatile nowhere = (void *)16;
static const void *volatile sink;

enum { BUGS = 13 };

static void has_a_bug(es_term bug)
{
    const time_t now = 0;
    struct tm time;
    es_receive {
        es_case(go) {
        }
    }
    switch (number_of(bug)) {
        /* clang-format off */
    case 0: sink = localtime(nowhere); break;
    case 1: sink = gmtime(nowhere); break;
    case 2: sink = ctime(nowhere); break;
    case 3: sink = asctime(nowhere); break;
    case 4: sink = localtime_r(&now, nowhere); break;
    case 5: sink = gmtime_r(&now, nowhere); break;
    case 6: sink = localtime_r(nowhere, &time); break;
    case 7: sink = getpwnam(nowhere); break;
    case 8: sink = getgrnam(nowhere); break;
    case 9: sink = gethostbyname(nowhere); break;
    case 10: sink = gethostbyaddr(nowhere, 4, AF_INET); break;
    case 11: sink = cut_in_file(nowhere); break;
    case 12: sink = cut_here((char *)"a literal, which is read-only"); break;
        /* clang-format on */
    }
}

static void *thread_calls_all(void *unused)
{
    calls_all();
    return unused;
}

static void ends_by_each_bug(void)
{
    for (int bug = 0; bug < BUGS; bug++) {
        const es_pid pid = es_spawn(has_a_bug, bug);
        const es_ref ref = es_monitor(pid);
        es_send(pid, go);
        EXPECT(got_down(ref, pid, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
    }
    pthread_t thread; /* would wait for a lock that is left held */
    EXPECT_INT(pthread_create(&thread, NULL, thread_calls_all, NULL), 0);
    EXPECT_INT(pthread_join(thread, NULL), 0);
}

TEST(test_a_bad_pointer_ends_only_its_process)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer reports the bad pointer itself");
    play_real(ends_by_each_bug);
}

static void gives_the_library_a_bad_pointer(void)
{
    sink = cut_in_library(nowhere);
}

static void runs_a_library_with_a_bad_pointer(void)
{
    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    signal(SIGSEGV, SIG_DFL);
    story_begin(gives_the_library_a_bad_pointer);
    _exit(es_run(story_first, NULL, NULL));
}

TEST(test_a_bad_pointer_of_a_library_without_the_mark_ends_the_node)
{
    char said[4096];
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer reports the bad pointer itself");
    const int status = run_os_process(runs_a_library_with_a_bad_pointer, said, sizeof said);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGSEGV);
}

/* ---- many processes ---- */

enum { RACERS = 16 };

static void races(es_term argument)
{
    const int number = number_of(argument);
    char text[32], expected[16];
    snprintf(text, sizeof text, "a,%d", number);
    snprintf(expected, sizeof expected, "0.0.0.%d", number);
    cut_here(text);
    const struct tm *time = gmtime(&(time_t){number});
    const char *address = inet_ntoa((struct in_addr){htonl((uint32_t)number)});
    const struct hostent *host = gethostbyname(expected);
    es_yield();
    EXPECT_INT(atoi(cut_in_library(NULL)), number);
    EXPECT_INT(time->tm_sec, number);
    EXPECT_TEXT(address, expected);
    EXPECT_TEXT(host->h_name, expected);
}

static void race(long process_count)
{
    for (long done = 0; done < process_count; done += RACERS) {
        es_pid pids[RACERS];
        for (int i = 0; i < RACERS; i++)
            pids[i] = es_spawn(races, i);
        for (int i = 0; i < RACERS; i++)
            wait_for_end(pids[i]);
    }
}

/* A record that is lost would add more than 1,000 bytes for each process. */
REAL_STORY(short_processes_race_and_their_memory_is_used_again, rounds(1000000), "")
{
    race(RACERS);
    const size_t before = mallinfo2().uordblks;
    race(rounds(1000000));
    EXPECT(mallinfo2().uordblks < before + 500000);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    setenv("ES_DUMP", "0", 1);
    setenv("ES_SPREAD", "1", 1);
    setenv("TZ", "UTC0", 1);
    return run_all_tests(NULL, NULL);
}
