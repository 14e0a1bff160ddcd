/* fault_handlers.c - proves that a fault which is not contained reaches the handler from before the node's start,
 * and that containment stays on. Each test runs in an OS process of its own. */
#include <sys/mman.h>
#include "boundary.h"
#include "expect.h"
#include "library.h"
#include "os_process.h"

enum { PAGE_BYTES = 4096 };

static char *page; /* the library faults there until a handler allows the access */
static volatile sig_atomic_t handled_count;
static struct sigaction action;
static int signal_number;
static void (*body)(void);
static char said[8192];

static void page_protect(int protection)
{
    EXPECT_INT(mprotect(page, PAGE_BYTES, protection), 0);
}

static void touches_the_page(void)
{
    page_protect(PROT_NONE);
    library_touch(page);
}

static void expect_containment(void)
{
    const int before = handled_count;
    EXPECT(ends_with(faults, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
    EXPECT_INT(handled_count, before);
}

static void first_process(void *unused)
{
    (void)unused;
    body();
    fputs(story_notes.failures ? story_notes.first : "passed", stderr);
    _exit(story_notes.failures);
}

static enum { ON_WORKERS, SIMULATED, DRIVEN, KINDS } node_kind;

static void node_run(void)
{
    alarm(STORY_PATIENCE_MS / 1000 * 3); /* a fault may repeat for ever */
    setenv("ES_DUMP", "0", 1);
    setenv("ES_REPORTS", "0", 1);
    page = mmap(NULL, PAGE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    sigaction(signal_number, &action, NULL);
    if (node_kind == ON_WORKERS)
        _exit(es_run(first_process, NULL, &(es_options){.schedulers = 1}));
    if (node_kind == SIMULATED)
        _exit(es_run_simulated(1, first_process, NULL, NULL, NULL));
    if (es_node_start(&(es_options){.is_driven = true}) != ES_OK)
        _exit(1);
    es_spawn(first_process, (void *)NULL);
    for (;;)
        es_loop_step(1000000);
}

typedef void handler_function(int number, siginfo_t *info, void *context);

static void handle_with(int number, handler_function *handler, int flags)
{
    signal_number = number;
    action = (struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags};
}

static void assert_node_survives(void (*function)(void))
{
    body = function;
    for (node_kind = 0; node_kind < KINDS; node_kind++) {
        const int status = run_os_process(node_run, said, sizeof said);
        assert_null(strstr(said, "the node ends"));
        assert_string_equal(said + strlen(said) - strnlen(said, strlen("passed")), "passed");
        assert_int_equal(status, 0);
    }
}

static void assert_node_ends(void (*function)(void), int number)
{
    body = function;
    node_kind = ON_WORKERS;
    const int status = run_os_process(node_run, said, sizeof said);
    assert_non_null(strstr(said, "the node ends"));
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), number);
}

/* ---- handlers that recover ---- */

static void allows_the_access(int number, siginfo_t *info, void *context)
{
    handled_count++;
    EXPECT_INT(number, SIGSEGV);
    EXPECT_INT(info->si_code, SEGV_ACCERR);
    EXPECT(info->si_addr == page);
    EXPECT(context != NULL);
    page_protect(PROT_READ | PROT_WRITE);
}

static void *thread_touches_the_page(void *unused)
{
    touches_the_page();
    return unused;
}

static void faults_in_the_library_twice(void)
{
    touches_the_page();
    expect_containment();
    library_run_thread(thread_touches_the_page);
    EXPECT_INT(handled_count, 2);
    expect_containment();
}

TEST(test_containment_stays_on_after_a_handler_has_returned)
{
    handle_with(SIGSEGV, allows_the_access, 0);
    assert_node_survives(faults_in_the_library_twice);
}

static void installs_itself_again(int number, siginfo_t *info, void *context)
{
    allows_the_access(number, info, context);
    sigaction(number, &action, NULL);
}

TEST(test_containment_stays_on_after_a_handler_has_installed_itself_again)
{
    handle_with(SIGSEGV, installs_itself_again, SA_RESETHAND);
    assert_node_survives(faults_in_the_library_twice);
}

static bool is_blocked(int number)
{
    sigset_t mask;
    EXPECT(syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, sizeof(uint64_t)) == 0);
    return sigismember(&mask, number);
}

static void checks_its_mask(int number, siginfo_t *info, void *context)
{
    EXPECT_INT(is_blocked(SIGSEGV), !(action.sa_flags & SA_NODEFER));
    EXPECT_INT(is_blocked(SIGBUS), sigismember(&action.sa_mask, SIGBUS));
    allows_the_access(number, info, context);
}

TEST(test_a_handler_runs_with_the_mask_that_it_asked_for)
{
    handle_with(SIGSEGV, checks_its_mask, 0);
    assert_node_survives(faults_in_the_library_twice);
    handle_with(SIGSEGV, checks_its_mask, SA_NODEFER);
    sigaddset(&action.sa_mask, SIGBUS);
    assert_node_survives(faults_in_the_library_twice);
}

static sigjmp_buf target;
static int saves_mask;

static void jumps_out(int number)
{
    handled_count++;
    siglongjmp(target, number);
}

static void probes_the_page(void)
{
    if (sigsetjmp(target, saves_mask) == 0)
        touches_the_page();
}

static void probes_and_faults(void)
{
    probes_the_page();
    probes_the_page();
    faults();
}

static void survives_jumps(void)
{
    EXPECT(ends_with(probes_and_faults, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
    EXPECT_INT(handled_count, 2);
    expect_containment();
}

TEST(test_containment_stays_on_after_a_handler_has_jumped_out)
{
    signal_number = SIGSEGV;
    action = (struct sigaction){.sa_handler = jumps_out};
    for (saves_mask = 0; saves_mask < 2; saves_mask++)
        assert_node_survives(survives_jumps);
}

static void counts(int number)
{
    (void)number;
    handled_count++;
}

static void raises_the_signal(void)
{
    EXPECT_INT(raise(signal_number), 0);
    EXPECT_INT(handled_count, action.sa_handler == counts);
    expect_containment();
}

TEST(test_a_raised_signal_is_handled_or_ignored_as_before)
{
    const int numbers[] = {SIGSEGV, SIGABRT, SIGTRAP};
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        signal_number = numbers[i];
        action = (struct sigaction){.sa_handler = counts};
        assert_node_survives(raises_the_signal);
        action = (struct sigaction){.sa_handler = SIG_IGN};
        assert_node_survives(raises_the_signal);
    }
}

/* ---- a kill ---- */

static _Atomic(int) entered_count, released_count;
static _Atomic(bool) has_finished;

static void waits_for_release(int number, siginfo_t *info, void *context)
{
    event_post(&entered_count);
    event_await(&released_count, 1);
    allows_the_access(number, info, context);
    has_finished = true;
}

static void touches_the_page_and_spins(void)
{
    waits_for_go();
    touches_the_page();
    while (has_finished)
        continue;
}

static es_pid victim;

static void *thread_kills_in_the_handler(void *unused)
{
    event_await(&entered_count, 1);
    es_send_exit(victim, es_am_kill);
    event_post(&released_count);
    return unused;
}

static void kills_in_the_handler(void)
{
    pthread_t killer;
    es_ref monitor;
    victim = es_spawn_monitor(&monitor, touches_the_page_and_spins);
    EXPECT_INT(pthread_create(&killer, NULL, thread_kills_in_the_handler, NULL), 0);
    es_send(victim, go);
    EXPECT(got_down(monitor, victim, es_am_killed));
    EXPECT_INT(pthread_join(killer, NULL), 0);
    EXPECT(has_finished);
    expect_containment();
}

TEST(test_a_kill_lets_the_handler_finish)
{
    handle_with(SIGSEGV, waits_for_release, 0);
    body = kills_in_the_handler;
    node_kind = ON_WORKERS;
    assert_int_equal(run_os_process(node_run, said, sizeof said), 0);
}

/* ---- handlers that give up ---- */

static void restores_the_default(int number, siginfo_t *info, void *context)
{
    (void)info, (void)context;
    signal(number, SIG_DFL);
}

static void raises_the_default(int number, siginfo_t *info, void *context)
{
    restores_the_default(number, info, context);
    raise(number);
}

static void aborts(int number, siginfo_t *info, void *context)
{
    (void)number, (void)info, (void)context;
    abort();
}

TEST(test_the_node_ends_with_its_message_if_the_handler_gives_up)
{
    handle_with(SIGSEGV, restores_the_default, 0);
    assert_node_ends(touches_the_page, SIGSEGV);
    handle_with(SIGSEGV, raises_the_default, 0);
    assert_node_ends(touches_the_page, SIGSEGV);
    assert_non_null(strstr(said, "rule 7"));
    handle_with(SIGSEGV, aborts, 0);
    assert_node_ends(touches_the_page, SIGABRT);
    action = (struct sigaction){.sa_handler = SIG_IGN};
    assert_node_ends(touches_the_page, SIGSEGV);
}

TEST(test_a_handler_with_sa_resethand_runs_once)
{
    handle_with(SIGSEGV, allows_the_access, SA_RESETHAND);
    assert_node_ends(faults_in_the_library_twice, SIGSEGV);
}

static void reports_once(int number, siginfo_t *info, void *context)
{
    (void)number, (void)info, (void)context;
    fputs(handled_count++ ? "handled again" : "handled once", stderr);
}

static void *thread_aborts(void *unused)
{
    (void)unused;
    abort();
}

static void aborts_in_a_thread(void)
{
    library_run_thread(thread_aborts);
}

TEST(test_abort_ends_the_node_with_its_message_after_the_handler)
{
    handle_with(SIGABRT, reports_once, 0);
    assert_node_ends(aborts_in_a_thread, SIGABRT);
    assert_non_null(strstr(said, "handled once"));
    assert_null(strstr(said, "handled again"));
}
