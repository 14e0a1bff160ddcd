/* sanitized.c - processes that leave frames with red zones in every way, and then use the same memory.
 *
 * Usage: sanitized [exit|driven|freed]
 * Only this file and bugs.cpp have AddressSanitizer. It must report nothing, except for `freed`. */
#include <setjmp.h>
#include <engset.h>

void bug(const char *name);

static int *volatile nowhere;
static jmp_buf target;

/* It has no red zones of its own, so memset() finds any that are stale. */
static __attribute__((noinline, no_sanitize("address"))) void use_stack(void *unused)
{
    static void *(*volatile fill)(void *, int, size_t) = memset;
    char area[16 << 10];
    (void)unused;
    fill(area, 1, sizeof area);
}

static __attribute__((noinline)) void descend(int depth, void (*function)(void))
{
    char array[40];
    __asm__ volatile("" ::"r"(array) : "memory");
    if (depth > 0)
        descend(depth - 1, function);
    else
        function();
    __asm__ volatile("" ::"r"(array) : "memory");
}

static void catches(void *unused)
{
    bug("catches");
    use_stack(unused);
}

static void jumps(void)
{
    longjmp(target, 1);
}

static void way_of_correct_code(void)
{
    catches(NULL);
    es_sleep(1);
    catches(NULL);
    es_yield();
    es_must(es_on_big_stack(1 << 20, catches, NULL));
    catches(NULL);
    if (!setjmp(target))
        descend(20, jumps);
    use_stack(NULL);
}

static void way_by_exception(void)
{
    bug("throws");
}

static void way_by_fault(void)
{
    *nowhere = 0;
}

static void way_by_failed_call(void)
{
    es_drop(es_call(es_self(), es_am_ok, 1));
}

static void kills(es_term victim)
{
    es_pid pid;
    if (es_match(victim, &pid))
        es_send_exit(pid, es_am_kill);
}

static void way_by_kill(void)
{
    es_spawn(kills, es_self());
    es_sleep(ES_INFINITY);
}

static es_next stops(void *state, es_term message)
{
    (void)message;
    catches(state);
    return ES_STOP;
}

static void way_by_react(void)
{
    es_send(es_self(), es_am_ok);
    es_react(stops, NULL);
}

static void (*const ways[])(void) = {way_of_correct_code, way_by_exception, way_by_fault,
                                     way_by_failed_call,  way_by_kill,      way_by_react};
static void (*way)(void);
static _Atomic bool is_done;

static void leaves_frames(void)
{
    use_stack(NULL);
    es_must(es_own(&way, catches));
    descend(20, way);
}

static void keeps_memory(es_term parent)
{
    void *volatile block = malloc(100);
    es_send(parent, es_am_ok);
    es_sleep(ES_INFINITY);
    free(block);
}

static void first_process(void *mode)
{
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        es_ref monitor;
        way = ways[i];
        es_spawn_monitor(&monitor, leaves_frames);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                catches(NULL);
    }
    if (strcmp(mode, "freed") == 0) {
        char *volatile block = es_alloc(100);
        es_free(block);
        block[50] = 1;
    }
    if (strcmp(mode, "exit") == 0) {
        es_spawn(keeps_memory, es_self());
        es_receive
            es_case(es_am_ok)
                exit(0);
    }
    is_done = true;
}

static void runs_in_the_loop(char *mode)
{
    first_process(mode);
}

int main(int count, char **arguments)
{
    char *mode = count > 1 ? arguments[1] : "";
    if (strcmp(mode, "driven") != 0)
        return es_run(first_process, mode, NULL);
    if (es_node_start(&(es_options){.is_driven = true}) != ES_OK)
        return 1;
    es_spawn(runs_in_the_loop, mode);
    while (!is_done) {
        es_loop_step(1000000);
        catches(NULL);
    }
    return es_node_stop(ES_INFINITY) != ES_OK;
}
