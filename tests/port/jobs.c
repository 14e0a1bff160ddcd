/* jobs.c - jobs of src/port/blocking.c when no thread can be created, and when a name server is silent. */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <engset/blocking.h>
#include <engset/resolve.h>
#include <netdb.h>
#include <nss.h>
#include <pthread.h>
#include <semaphore.h>
#include "port/resolve.h"
#include "waiting.h"
#include "expect.h"

ES_ATOMS(finished);

enum { CALLERS = 50 }; /* more than the threads of one kind */

static sem_t gate;
static _Atomic(int) entered;
static es_pid boss;

static void gate_close(void)
{
    sem_init(&gate, 0, 0);
    entered = 0;
    boss = es_self();
}

static void gate_pass(void *unused)
{
    (void)unused;
    entered++;
    while (sem_wait(&gate) != 0) {
    }
}

/* Not es_sleep(): a scheduler whose thread runs a job fires no timer. */
static void poll_pause(void)
{
    es_yield();
    usleep(100);
}

static void await_entered(int count)
{
    for (const int64_t give_up_ns = soon(); entered < count && EXPECT(es_now_ns() < give_up_ns);)
        poll_pause();
}

static void await_waiting(es_pid pid)
{
    es_info info;
    for (const int64_t give_up_ns = soon(); EXPECT(es_now_ns() < give_up_ns); poll_pause())
        if (!es_process_info(pid, &info) || info.state == ES_STATE_WAITING)
            return;
}

/* ---- the limit of threads ---- */

/* RLIMIT_NPROC does not hold for root. A stack that cannot be mapped does. Returns the size before. */
static size_t stacks_resize(size_t size_bytes)
{
    pthread_attr_t attributes;
    size_t before = 0;
    EXPECT_INT(pthread_getattr_default_np(&attributes), 0);
    EXPECT_INT(pthread_attr_getstacksize(&attributes, &before), 0);
    EXPECT_INT(pthread_attr_setstacksize(&attributes, size_bytes), 0);
    EXPECT_INT(pthread_setattr_default_np(&attributes), 0);
    pthread_attr_destroy(&attributes);
    return before;
}

static void calls(void)
{
    EXPECT_INT(es_blocking(gate_pass, NULL, 0, ES_INFINITY), ES_OK);
    es_send(boss, finished);
}

/* The first job runs in its caller's thread, and the others wait. */
static size_t queue_without_threads(es_pid *queued, int count)
{
    gate_close();
    const size_t before = stacks_resize(SIZE_MAX / 4 + 1);
    es_spawn(calls);
    await_entered(1);
    for (int i = 0; i < count; i++) {
        queued[i] = es_spawn(calls);
        await_waiting(queued[i]);
    }
    return before;
}

REAL_STORY(without_threads_the_callers_run_their_jobs_in_turn_also_if_the_next_one_is_killed, 1, "")
{
    enum { QUEUED = 4 };
    es_pid queued[QUEUED];
    const size_t before = queue_without_threads(queued, QUEUED);
    es_send_exit(queued[0], es_am_kill);
    wait_for_end(queued[0]);
    for (int i = 0; i < QUEUED; i++)
        sem_post(&gate);
    for (int i = 0; i < QUEUED; i++)
        EXPECT(got(finished));
    stacks_resize(before);
}

REAL_STORY(queued_jobs_get_threads_when_the_limit_is_lifted, 1, "")
{
    enum { QUEUED = 3 };
    es_pid queued[QUEUED];
    stacks_resize(queue_without_threads(queued, QUEUED));
    await_entered(1 + QUEUED);
    for (int i = 0; i <= QUEUED; i++)
        sem_post(&gate);
    for (int i = 0; i <= QUEUED; i++)
        EXPECT(got(finished));
}

/* ---- a silent name server ---- */

/* Takes the place of libc's function. A name that begins with "slow" waits at the gate. Each name but
 * "slow.missing" has an address. */
__attribute__((visibility("default"))) int getaddrinfo(const char *name, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **out)
{
    __typeof__(getaddrinfo) *real;
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    memcpy(&real, &symbol, sizeof real);
    if (hints && (hints->ai_flags & AI_NUMERICHOST))
        return real(name, service, hints, out);
    if (strncmp(name, "slow", 4) == 0)
        gate_pass(NULL);
    return strcmp(name, "slow.missing") == 0 ? EAI_NONAME : real("10.1.2.3", service, hints, out);
}

static void resolves(es_term number)
{
    char name[32] = "slow", text[80] = "";
    es_address address;
    int n = 0;
    EXPECT(es_match(number, &n));
    if (n != 0)
        snprintf(name, sizeof name, n < 0 ? "slow.missing" : "slow.%d", n);
    const int64_t result = es_resolve(name, "80", &address, 1, ES_INFINITY);
    EXPECT_INT(result, n < 0 ? ES_ENOTFOUND : 1);
    if (result == 1) {
        es_address_print(&address, text, sizeof text);
        EXPECT_TEXT(text, "10.1.2.3:80");
    }
    es_send(boss, finished);
}

static es_pid resolver_start(int number)
{
    const es_pid pid = es_spawn(resolves, number);
    await_waiting(pid);
    return pid;
}

static void kill_and_await(es_pid pid)
{
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
}

REAL_STORY(lookups_of_one_silent_name_delay_no_other_name_and_share_the_answer, 1, "")
{
    for (int number = -1; number <= 0; number++) {
        es_address address;
        gate_close();
        const es_pid first = resolver_start(number);
        await_entered(1);
        kill_and_await(first);
        for (int i = 0; i < CALLERS; i++) {
            kill_and_await(resolver_start(number));
            resolver_start(number);
        }
        EXPECT_INT(es_resolve("quick", "80", &address, 1, in_ms(STORY_PATIENCE_MS)), 1);
        if (!EXPECT_INT(entered, 1))
            return;
        sem_post(&gate);
        for (int i = 0; i < CALLERS; i++)
            EXPECT(got(finished));
    }
}

REAL_STORY(a_queued_lookup_goes_on_for_the_others_when_its_first_caller_leaves, 1, "")
{
    enum { THREADS = 32, OTHERS = 3 };
    gate_close();
    for (int i = 1; i <= THREADS; i++)
        resolver_start(i);
    await_entered(THREADS);
    const es_pid first = resolver_start(0);
    for (int i = 0; i < OTHERS; i++)
        resolver_start(0);
    kill_and_await(first);
    for (int i = 0; i <= THREADS; i++)
        sem_post(&gate);
    for (int i = 0; i < THREADS + OTHERS && EXPECT(got(finished)); i++) {
    }
    EXPECT_INT(entered, THREADS + 1);
}

TEST(a_copy_of_an_answer_has_its_addresses_and_its_name_and_is_freed_by_libc)
{
    struct addrinfo *list, *copy;
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_CANONNAME};
    assert_int_equal(getaddrinfo("10.1.2.3", "80", &hints, &list), 0);
    assert_int_equal(esi_addrinfo_copy(list, &copy), 0);
    assert_string_equal(copy->ai_canonname, "10.1.2.3");
    const struct addrinfo *next = copy;
    for (const struct addrinfo *it = list; it; it = it->ai_next, next = next->ai_next) {
        assert_non_null(next);
        assert_int_equal(next->ai_socktype, it->ai_socktype);
        assert_memory_equal(next->ai_addr, it->ai_addr, it->ai_addrlen);
    }
    assert_null(next);
    freeaddrinfo(list);
    freeaddrinfo(copy);
}

int main(void)
{
    __nss_configure_lookup("hosts", "files"); /* libc asks no name server */
    return run_all_tests(NULL, NULL);
}
