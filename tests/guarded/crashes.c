/* crashes.c - handlers use Lua and jansson with no cleanup code, and crash or are killed at random points. With
 * .owns_allocations nothing leaks, and a neighbour's data stays whole. */
#include <engset.h>
#include <fcntl.h>
#include <jansson.h>
#include <lauxlib.h>
#include <lualib.h>
#include <malloc.h>
#include <unistd.h>
#include "bounds.h"
#include "descriptors.h"
#include "expect.h"
#include "real_node.h"

enum {
    ENDS = 1000000,
    PARTS = 10,
    AT_ONCE = 16,
    GROWTH_KIB_MAX = 20 << 10,
    /* The first tenth of a short run does not fill the quarantines of all threads. A leak would be 250 MiB. */
    SHORT_GROWTH_KIB_MAX = 64 << 10,
    ITEMS = 40,
    STEPS_MAX = 1000, /* a handler is sure to take more */
    NEIGHBOUR_ITEMS = 1000,
};

/* How a handler ends. Only a few compute, since the watchdog lets each of those run for 10 ms. */
enum fate { FATE_FAULT, FATE_EXIT, FATE_KILLED_WAITING, FATE_KILLED_COMPUTING };
enum { COMPUTING_ONE_IN = 400 };

ES_ATOMS(kill_me, failed);

struct handler {
    es_pid parent;
    enum fate fate;
    int steps_left;
    size_t read_bytes;
};

static char document[ITEMS * 64];
static int *volatile nowhere;
static const char handler_key;

static const char script[] = "local t = {} for i = 1, math.maxinteger do "
                             "t[i % 50 + 1] = {('x'):rep(i % 300), i, tostring(i)} end";

/* ---- a handler ---- */

static void handler_step(struct handler *h, int count)
{
    const bool is_due = h->steps_left > 0 && h->steps_left <= count;
    h->steps_left -= h->steps_left > 0 ? count : 0;
    if (!is_due)
        return;
    if (h->fate == FATE_FAULT)
        *nowhere = 1;
    if (h->fate == FATE_EXIT)
        es_exit(failed);
    es_send(h->parent, ES_TUPLE(kill_me, es_self()));
    if (h->fate == FATE_KILLED_WAITING)
        es_sleep(ES_INFINITY);
}

static size_t handler_read(void *buffer, size_t size, void *argument)
{
    struct handler *h = argument;
    const size_t count = strnlen(document + h->read_bytes, size < 4 ? size : 4);
    handler_step(h, 1);
    memcpy(buffer, document + h->read_bytes, count);
    h->read_bytes += count;
    return count;
}

static void handler_hook(lua_State *lua, lua_Debug *event)
{
    (void)event;
    struct handler *h = es_get_specific(&handler_key);
    handler_step(h, 1);
    if (h->steps_left <= 0)
        lua_sethook(lua, NULL, 0, 0);
}

static void handler_main(es_term arguments)
{
    struct handler h = {0};
    int fate;
    EXPECT(es_match(arguments, ES_TUPLE(&h.parent, &fate, &h.steps_left)));
    h.fate = (enum fate)fate;
    EXPECT_INT(es_set_specific(&handler_key, &h), ES_OK);
    FILE *file = fopen("/dev/zero", "r");
    EXPECT(file && fgetc(file) == 0);
    EXPECT(open("/dev/null", O_RDONLY) >= 0);
    EXPECT(json_load_callback(handler_read, &h, 0, NULL) != NULL);
    lua_State *lua = luaL_newstate();
    luaL_requiref(lua, "_G", luaopen_base, true);
    luaL_requiref(lua, "string", luaopen_string, true);
    luaL_requiref(lua, "math", luaopen_math, true);
    lua_sethook(lua, handler_hook, LUA_MASKCOUNT, 1);
    if (luaL_dostring(lua, script))
        EXPECT_TEXT(lua_tostring(lua, -1), "no end");
}

/* ---- the neighbour, which starts the handlers ---- */

static void handler_start(unsigned *seed)
{
    es_ref monitor;
    const int fate =
        rand_r(seed) % COMPUTING_ONE_IN ? rand_r(seed) % FATE_KILLED_COMPUTING : FATE_KILLED_COMPUTING;
    const es_pid pid =
        es_spawn_opt(ES_WITH(.owns_allocations = true, .monitor = &monitor, .stack_size_bytes = 1 << 20),
                     handler_main, ES_TUPLE(es_self(), fate, 1 + rand_r(seed) % STEPS_MAX));
    EXPECT(!es_pid_is_none(pid));
}

/* Checks one of its items, and makes it anew. */
static void item_renew(json_t *items, int index)
{
    char text[32];
    snprintf(text, sizeof text, "item %d", index);
    if ((size_t)index == json_array_size(items))
        json_array_append_new(items, json_string(text));
    EXPECT_TEXT(json_string_value(json_array_get(items, (size_t)index)), text);
    json_array_set_new(items, (size_t)index, json_string(text));
}

static void handlers_run(long count, json_t *items, unsigned *seed)
{
    es_pid pid;
    es_term reason;
    for (long started = 0, ended = 0; ended < count && !story_notes.failures;) {
        for (; started < count && started - ended < AT_ONCE; started++)
            handler_start(seed);
        es_receive {
            es_case(ES_TUPLE(kill_me, &pid))
                es_send_exit(pid, es_am_kill);
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, &reason)) {
                EXPECT(!es_is(reason, es_am_normal));
                item_renew(items, (int)(ended++ % NEIGHBOUR_ITEMS));
            }
        }
    }
}

/* Free pages in the arena of each thread are no leak: the node returns them later, in the same way. */
static long resident_kib(void)
{
    char text[128] = "";
    malloc_trim(0);
    const int fd = open("/proc/self/statm", O_RDONLY);
    EXPECT(read(fd, text, sizeof text - 1) > 0);
    close(fd);
    return strtol(text + strcspn(text, " "), NULL, 10) * (getpagesize() / 1024);
}

/* On a loaded machine a handler may be stranded for a moment, and ends after its monitor has fired. A search for
 * released blocks has a pipe while it runs. Returns the last count. */
static int descriptors_await(int expected)
{
    const int64_t deadline_ns = es_deadline_in_ms(STORY_PATIENCE_MS);
    int count;
    while ((count = descriptors_open()) > expected && es_now_ns() < deadline_ns)
        es_sleep(1);
    return count;
}

static void ends_leak_nothing(void)
{
    const long count = rounds(ENDS) / PARTS;
    unsigned seed = 1;
    json_t *items = json_array();
    EXPECT_INT(es_contain("libjansson.so.4"), ES_OK);
    EXPECT_INT(es_contain(LUA_SONAME), ES_OK);
    const int descriptors = descriptors_open();
    handlers_run(count, items, &seed);
    const long first_kib = resident_kib();
    handlers_run(count * (PARTS - 1), items, &seed);
    const int last_descriptors = descriptors_await(descriptors);
    const long last_kib = resident_kib();
    print_message("%ld ends: resident KiB %ld -> %ld, descriptors %d -> %d\n", count * PARTS, first_kib,
                  last_kib, descriptors, last_descriptors);
    EXPECT(last_descriptors <= descriptors);
    EXPECT_MEASURED(last_kib - first_kib, rounds(ENDS) == ENDS ? GROWTH_KIB_MAX : SHORT_GROWTH_KIB_MAX);
    for (int i = 0; (size_t)i < json_array_size(items); i++)
        item_renew(items, i);
    json_decref(items);
}

CASE(crashes_and_kills_at_random_points_leak_nothing, rounds(ENDS), "")
{
    size_t length = 0;
    for (int i = 0; i < ITEMS; i++)
        length += (size_t)sprintf(document + length, "%c{\"id\": %d, \"tags\": [\"a\", \"b\", 1.5]}",
                                  i ? ',' : '[', i);
    document[length] = ']';
    json_object_seed(1);
    setenv("ES_REPORTS", "0", true);
    play_real(ends_leak_nothing);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
