/* node.c - a node with a process in each state, for test_gdb.py. It writes the file `expected` with what
 * es_fprint() makes of its terms, and calls ready(). With an argument it dumps core there. */
#include <engset.h>
#include <signal.h>
#include <stdlib.h>

ES_ATOMS(go, job, question, sleeper, hibernator);

typedef struct {
    int16_t x, y;
} point;
ES_STRUCT(point, x, y);

typedef struct {
    char name[8];
    point corner;
    double weights[2];
    bool is_open;
    es_pid owner;
    es_term note;
} shape;
ES_STRUCT(shape, name, ES_NESTED(point, corner), weights, is_open, owner, note);

static const char *const texts[] = {
    "{ok,job,'end','Up','a b\\n\\e\\001\\'','',grün,'€'}",
    "[0,-1,1152921504606846975,-1152921504606846976,1152921504606846976,-99999999999999999999999999]",
    "[0.0,-0.0,1.5,100.0,1.0e3,1200.0,0.001,0.0001,1.0e-5,1.0e300,9007199254740992.0,5.0e-324]",
    "{[],{},#{},[a|b],[[1],2|3],#{a => 1,{b} => [c]}}",
    "[<<>>,<<\"a\\\"b\">>,<<\"grün\"/utf8>>,<<0,255>>,<<97,5:3>>]",
    "<<\"a binary that is too long for the block of its message, and is therefore shared\">>"};

/* clang-format off */
static const uint8_t external[] = {
    131, 104, 6,
    88, 119, 3, 'a', '@', 'b', 0, 0, 0, 5, 0, 0, 0, 6, 0, 0, 0, 1,       /* a remote pid */
    90, 0, 2, 119, 3, 'a', '@', 'b', 0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 8, /* a reference */
    89, 119, 3, 'a', '@', 'b', 0, 0, 0, 9, 0, 0, 0, 1,                   /* a port */
    113, 119, 1, 'm', 119, 1, 'f', 97, 2,                                /* an export */
    67, 0, 0, 0, 1, 0, 119, 1, 'm', 119, 1, 'r', 119, 1, 'x', 97, 3,     /* a record */
    112, 0, 0, 0, 54, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, /* a fun */
    119, 1, 'm', 97, 4, 97, 5, 88, 119, 3, 'a', '@', 'b', 0, 0, 0, 5, 0, 0, 0, 6, 0, 0, 0, 1};
/* clang-format on */

/* gdb reads these. */
#define SHOWN static __attribute__((used))
SHOWN es_pid spinner;
SHOWN es_ref reference;
SHOWN uint64_t endless_list[2], endless_tuple[2];

static _Atomic(bool) is_spinning, is_over;
static volatile long seed = 1000, numbers[] = {1001, 1002, 1003};

/* Optimised, it keeps the numbers in the registers that a switch saves. */
static __attribute__((noinline)) long descend(bool hibernates, volatile es_literal note)
{
    const long a = numbers[0], b = numbers[1], c = numbers[2];
    if (hibernates)
        es_hibernate(); /* line of hibernator */
    else
        es_sleep(ES_INFINITY); /* line of sleeper */
    es_send(es_self(), ((es_literal){note.w}));
    return (a * seed + b) * seed + c;
}

static void sleeps(void)
{
    es_label("a\033[2J\"label");
    seed = descend(false, ES_TUPLE(job, seed));
}

static void hibernates(void)
{
    printf("woke with %ld\n", descend(true, ES_TUPLE(job, seed)));
}

static void spins(void)
{
    is_spinning = true;
    while (!is_over) {
    }
}

static void asks(void)
{
    es_drop(es_call(spinner, question, ES_INFINITY));
}

static void hides(void)
{
    es_sensitive(true);
    es_send(es_self(), "password");
    es_sleep(ES_INFINITY);
}

static es_next handles(void *state, es_term message)
{
    (void)state, (void)message;
    return ES_CONTINUE;
}

static void reacts(void)
{
    es_react(handles, NULL);
}

static es_answer point_call(point *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(self->x);
}
ES_SERVER(point_server, point, .call = point_call);

static void await_state(es_pid pid, es_state state, int64_t messages)
{
    for (es_info info; es_process_info(pid, &info) && (info.state != state || info.messages < messages);)
        es_sleep(1);
}

static int64_t send_terms(void)
{
    enum { TEXTS = sizeof texts / sizeof *texts };
    es_term terms[TEXTS + 3];
    FILE *expected = fopen("expected", "w");
    for (size_t i = 0; i < TEXTS; i++)
        if (es_parse_term(texts[i], &terms[i]) != ES_OK)
            exit(2);
    if (!expected || es_binary_to_term(external, sizeof external, ES_NEW_ATOMS, &terms[TEXTS]) < 0)
        exit(3);
    terms[TEXTS + 1] = es_keep(spinner);
    terms[TEXTS + 2] = es_keep(reference);
    for (size_t i = 0; i < TEXTS + 3; i++) {
        es_send(sleeper, terms[i]);
        es_fprint(expected, terms[i]);
        fputc('\n', expected);
    }
    fclose(expected);
    return TEXTS + 3;
}

static void fill_inbox(void)
{
    while (!is_spinning)
        es_sleep(1);
    es_send(spinner, ES_TUPLE(job, 1));
    es_monitor(spinner);
    shape *typed = es_new(shape);
    *typed = (shape){"box", {-1, 2}, {0.5, 2}, true, ES_NO_PID, es_keep(ES_LIST(go))};
    es_give(spinner, typed);
    await_state(es_spawn(asks), ES_STATE_WAITING, 0);
}

static __attribute__((noinline)) void ready(bool dumps)
{
    sigset_t none;
    sigemptyset(&none);
    if (dumps && signal(SIGQUIT, SIG_DFL) != SIG_ERR && pthread_sigmask(SIG_SETMASK, &none, NULL) == 0)
        raise(SIGQUIT);
}

ES_MAIN(args)
{
    endless_list[0] = ESI_NIL_WORD;
    endless_list[1] = (uintptr_t)endless_list + ESI_TAG_CONS;
    endless_tuple[0] = ESI_HEADER(ESI_TUPLE, 1);
    endless_tuple[1] = (uintptr_t)endless_tuple;
    const es_pid asleep = es_spawn_opt(ES_WITH(.name = "sleeper"), sleeps);
    await_state(es_spawn_opt(ES_WITH(.name = "hibernator", .monitor = &reference), hibernates),
                ES_STATE_HIBERNATED, 0);
    await_state(es_spawn_opt(ES_WITH(.name = "a secret"), hides), ES_STATE_WAITING, 1);
    await_state(es_spawn_opt(ES_WITH(.name = "reactor"), reacts), ES_STATE_WAITING, 0);
    await_state(es_start_opt(ES_WITH(.name = "server"), &point_server, go), ES_STATE_WAITING, 0);
    spinner = es_spawn(spins);
    await_state(asleep, ES_STATE_WAITING, send_terms());
    fill_inbox();
    ready(args.count > 1);
    is_over = true;
    es_send(hibernator, go);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, reference, ES_ANY, ES_ANY, ES_ANY))
            fflush(stdout);
}
