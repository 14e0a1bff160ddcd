/* tests/upgrade/odd.c - small modules that are wrong in one way each, by the macro that is defined. Each
 * claims to be version 9 of `shop`. */
#include <engset.h>
#include <stdlib.h>
#include <unistd.h>

#if defined(ODD_constructor)
/* The test chooses what it does. */
__attribute__((constructor)) static void begin(void)
{
    const char *what = getenv("ODD");
    if (what && *what == 'c')
        __builtin_trap();
    if (what && *what == 'e')
        exit(0);
    while (what && *what == 'l')
        pause();
}
#endif

#if defined(ODD_symbol) || defined(ODD_library)
int of_the_library(void);
int (*volatile odd_uses)(void) = of_the_library;
#endif

#if defined(ODD_lacks) || defined(ODD_one_way) || defined(ODD_size)
typedef struct {
    char other[200];
} till_state;
ES_SERVER(till_server, till_state, .init = NULL);
#endif

#if defined(ODD_one_way) || defined(ODD_size)
typedef struct {
    int32_t total;
#if defined(ODD_one_way)
    char *memory;
#endif
} till_v1;

static es_err till_up(till_state *new, const till_v1 *old, es_term extra)
{
    (void)new, (void)old, (void)extra;
    return ES_OK;
}
ES_CONVERT(till_server, "1", till_v1, till_up);
#endif

#if defined(ODD_fields)
typedef struct {
    int32_t high, low;
} range;
ES_STRUCT(range, high, low);
ES_SERVER(range_server, range, .state = ES_STATE(range));
#endif

#if defined(ODD_states)
typedef struct {
    es_term mark;
    const char *text;
} marked;

static es_step shut(marked *self, const es_event *event)
{
    (void)self, (void)event;
    return es_keep_state();
}

static es_step gate_init(marked *self, es_term args)
{
    (void)self, (void)args;
    return es_next_state(shut);
}
ES_STATEM(gate_machine, marked, .init = gate_init, .states = ES_STATES(shut));
#endif

#if defined(ODD_unique)
/* What g++ makes of a static variable in an inline function. */
__asm__(".pushsection .data\n"
        ".type odd_one, %gnu_unique_object\n"
        ".size odd_one, 1\n"
        "odd_one: .byte 1\n"
        ".popsection");
extern char odd_one __attribute__((visibility("default")));

__attribute__((used)) static char *odd_uses(void)
{
    return &odd_one;
}
#endif

#if defined(ODD_local)
/* What C++ calls when a thread first uses a thread-local variable that has a destructor. */
int odd_at_thread_exit(void (*destructor)(void *), void *object,
                       void *module) __asm__("__cxa_thread_atexit_impl");

static void forget(void *object)
{
    (void)object;
}

static bool uses_local(void)
{
    static char in_module;
    return odd_at_thread_exit(forget, NULL, &in_module) == 0;
}
ES_APPLICATION(shop, .version = "9", .drain = uses_local);
#elif defined(ODD_foreign)
__attribute__((visibility("default"))) int of_the_library(void);
int of_the_library(void)
{
    return 1;
}
#elif defined(ODD_other)
ES_APPLICATION(another, .version = "9");
#else
ES_APPLICATION(shop, .version = "9");
#endif
