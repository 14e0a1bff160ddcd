/* module.c - modules are loaded and unloaded while a node runs. A fault in code that the loader calls ends
 * the node, not only the process. */
#include <dlfcn.h>
#include <link.h>
#include <pthread.h>
#include <sched.h>
#include "as_written.h"
#include "last_run.h"
#include "platform/sanitize.h"
#include "proc/schedule/worker.h"
#include "story.h"

/* The module MODULE finds these by their names and calls them. */
ES_API void (*at_load)(void), (*at_unload)(void);

static void load_and_unload(void)
{
    void *module = dlopen(MODULE, RTLD_NOW);
    if (!EXPECT(module != NULL))
        fprintf(stderr, "%s\n", dlerror());
    else
        dlclose(module);
}

/* ---- faults ---- */

static UNCHECKED void read_null(void)
{
    volatile int *volatile nothing = NULL;
    (void)*nothing;
}

static void call_abort(void)
{
    abort();
}

static void exits_for_a_reason(void)
{
    es_exit(go);
}

static void exits_its_thread(void)
{
    pthread_exit(NULL);
}

static void exits_there(void *unused)
{
    (void)unused;
    es_exit(go);
}

static void exits_on_a_big_stack(void)
{
    es_on_big_stack(1 << 20, exits_there, NULL);
}

static es_pid to_be_killed;

static void kills(void)
{
    while (esi_process_slot(to_be_killed.id)->state != ES_STATE_WAITING)
        es_yield();
    es_send_exit(to_be_killed, es_am_kill);
}

static void is_killed(void)
{
    to_be_killed = es_self();
    es_spawn(kills);
    waits();
}

/* ---- the moments of a call ---- */

static void (*at_this_moment)(void);

static void while_loaded(void)
{
    at_load = at_this_moment;
    load_and_unload();
}

static void while_unloaded(void)
{
    at_unload = at_this_moment;
    load_and_unload();
}

static int calls_at_a_module(struct dl_phdr_info *info, size_t size, void *unused)
{
    (void)info, (void)size, (void)unused;
    at_this_moment();
    return 0;
}

static void while_modules_are_listed(void)
{
    load_and_unload();
    dl_iterate_phdr(calls_at_a_module, NULL);
}

static void call_at_exit(void)
{
    at_this_moment();
}

static void while_the_program_exits(void)
{
    load_and_unload();
    atexit(call_at_exit);
    exit(0);
}

static void (*const moments[])(void) = {while_loaded, while_unloaded, while_modules_are_listed,
                                        while_the_program_exits};

static const char rule[] = "rule: rule 2: while a module is loaded or unloaded, or the program exits\n";

static void ends_the_node(void (*what)(void), int signo)
{
    at_this_moment = what;
    for (size_t i = 0; i < sizeof moments / sizeof *moments; i++) {
        end_by(moments[i]);
        assert_node_ended_by(signo, rule);
    }
}

TEST(test_a_crash_in_what_the_loader_calls_ends_the_node)
{
    ends_the_node(read_null, SIGSEGV);
    ends_the_node(call_abort, SIGABRT);
}

TEST(test_so_does_any_other_end_there)
{
    ends_the_node(exits_for_a_reason, SIGABRT);
    ends_the_node(exits_its_thread, SIGABRT);
    ends_the_node(exits_on_a_big_stack, SIGABRT);
    ends_the_node(is_killed, SIGABRT);
}

/* ---- waiting, kills and crashes ---- */

/* Computes until this process would go on in another thread, if it may. The thread may have lost its
 * scheduler already, in the loader. */
static void waits_for_its_turn(void)
{
    while (atomic_load(&esi_worker_self()->holds)) {
    }
    es_yield();
}

REAL_STORY(a_constructor_may_wait, 1, "")
{
    at_load = waits_for_its_turn;
    for (int i = 0; i < 3; i++)
        load_and_unload();
    at_load = NULL;
    wait_for_end(es_spawn(load_and_unload)); /* no thread holds the loader's lock */
}

static _Atomic(bool) is_computing, may_return;

static void computes_until_told(void)
{
    is_computing = true;
    while (!may_return) {
    }
}

REAL_STORY(a_kill_leaves_a_constructor_alone, 1, "")
{
    es_ref ref;
    at_load = computes_until_told;
    es_pid pid = es_spawn_monitor(&ref, load_and_unload);
    while (!is_computing)
        es_sleep(1);
    struct esi_worker *worker = esi_process_slot(pid.id)->last_worker;
    es_send_exit(pid, es_am_kill);
    for (uint32_t before = worker->kill_tried; worker->kill_tried == before;)
        es_sleep(1);
    may_return = true;
    EXPECT(got_down(ref, pid, ES_ANY));
    at_load = NULL;
    wait_for_end(es_spawn(load_and_unload)); /* no thread holds the loader's lock */
}

static __attribute__((AS_WRITTEN)) void crashes_after_it_loaded(void)
{
    load_and_unload();
    read_null();
}

REAL_STORY(a_process_that_has_loaded_a_module_crashes_alone, 1, "")
{
    es_ref ref;
    es_pid pid = es_spawn_monitor(&ref, crashes_after_it_loaded);
    EXPECT(got_down(ref, pid, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
}

int main(void)
{
    return run_all_tests(make_folder, remove_folder);
}
