/* loans.c - a guarded build quarantines a message only if the program has had a pointer into it. Each case gets one in
 * another way, and misuses it. The text is a pattern for the report, as in bugs.c. STALE stands for a use after free of
 * a message, with the line that has made it. */
#include <setjmp.h>
#include <stdlib.h>
#include "cases.h"

#define BUG(name, pattern, ...) CASE(name, __VA_ARGS__)

ES_ATOMS(add, other);

static es_term term;
static es_bin bytes;
static int64_t number;

/* Reuses each block that is not in a quarantine, of each size. */
static APART void traffic(void)
{
    static const char text[64] = "";
    for (size_t size = 0; size <= sizeof text; size += 8) {
        es_send(es_self(), ES_TUPLE(other, es_bytes(text, size)));
        es_send(es_self(), ES_TUPLE(other, 1, es_bytes(text, size), es_bytes(text, size)));
        es_send(es_self(), ES_TUPLE(other, size));
        es_send(es_self(), 1.5);
        for (int i = 0; i < 4; i++)
            es_receive
                es_case(ES_ANY) {
                }
    }
}

static APART void use_term(void)
{
    traffic();
    sink = *(const volatile uint64_t *)(uintptr_t)(term.w & ~(uint64_t)7);
}

static APART void use_bytes(void)
{
    traffic();
    sink = bytes.data[0];
}

static APART void post(es_literal message)
{
    es_send(es_self(), message); /* allocated */
    sink = 0;
}

#define TAKE(pattern)      \
    es_receive {           \
        es_case(pattern) { \
        }                  \
    }

static APART void take(es_literal pattern)
{
    TAKE(pattern);
    sink = 0;
}

/* A false guard. Its clause binds nothing, but the guard itself has seen the term. */
static bool keeps(es_term seen)
{
    term = seen;
    return ten == 0;
}

static APART void kept_by_a_false_guard(void)
{
    es_term seen;
    es_receive {
        es_case_when(ES_TUPLE(&seen, add), keeps(seen)) {
        }
        es_case(ES_ANY) {
        }
    }
}

static APART void left_in_the_mailbox(void)
{
    es_term seen;
    es_receive {
        es_case_when(&seen, es_is_tuple(seen) && keeps(seen)) {
        }
        es_after(0) {
        }
    }
}

static APART void left_by_a_jump(void)
{
    jmp_buf back;
    if (setjmp(back))
        return;
    es_receive
        es_case(&term)
            longjmp(back, 1);
}

static void await_exit(es_ref watch)
{
    TAKE(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY));
}

static void listens(es_term parent)
{
    es_must(es_registry_join(add, 1, ES_NIL));
    es_send(parent, done);
    TAKE(ES_ANY);
}

static APART void join_with_another(void)
{
    es_must(es_registry_join(add, 1, ES_NIL));
    es_spawn(listens, es_self());
    TAKE(done);
}

static es_next handle(void *state, es_term message)
{
    (void)state;
    term = message;
    return ES_STOP;
}

static void reacts(void)
{
    post(ES_TUPLE(add, 1));
    es_react(handle, NULL);
}

static void keeps_argument(es_term argument)
{
    term = argument;
}

static void exits(void)
{
    es_exit(ES_TUPLE(add, 1));
}

static APART es_answer on_call(int *state, es_term request, es_from from)
{
    (void)state, (void)from;
    if (es_is_tuple(request))
        term = request;
    return es_reply(ES_TUPLE(add, 2));
}

static es_answer on_cast(int *state, es_term message)
{
    (void)state;
    term = message;
    return es_noreply();
}
ES_SERVER(keeper, int, .call = on_call, .cast = on_cast);

/* The server has freed all earlier messages. */
static void await_idle(es_pid server)
{
    es_ask(server, other, ES_INFINITY, ES_ANY);
}

static void calls(es_term to)
{
    es_drop(es_call(to, add, ES_INFINITY));
}

static APART void answer_a_call(void)
{
    es_spawn(calls, es_self());
    es_receive
        es_case_call(term, add)
            es_reply_to(term, done);
}

static void *sends_from_a_thread(void *to)
{
    es_send(*(es_pid *)to, ES_TUPLE(add, 1));
    return NULL;
}

static APART void post_from_a_thread(void)
{
    pthread_t thread;
    es_pid self = es_self();
    pthread_create(&thread, NULL, sends_from_a_thread, &self);
    pthread_join(thread, NULL);
}

static APART void look_up(void)
{
    es_table table;
    es_must(es_table_new(NULL, &table));
    es_must(es_table_insert(table, 1, ES_TUPLE(add, 1)));
    sink = es_table_lookup(table, 1, &term);
    es_term later;
    for (int i = 0; i < 2; i++)
        sink = es_table_lookup(table, 1, &later);
}

static APART void *allocate(size_t size)
{
    return hide(malloc(size)); // NOLINT(clang-analyzer-unix.Malloc): hide() returns its argument
}

static APART void *freed(size_t size)
{
    void *memory = allocate(size);
    free(hide(memory));
    return memory;
}

static const char long_text[1000] = "a text";

/* clang-format off */
#define TEXT es_bytes(long_text, 64)
BUG(whole_tuple, "STALE.*SENDERS_CALLER.*freed by process[^|]* at whole_tuple", post(ES_TUPLE(add, 1)); TAKE(&term); use_term())
BUG(whole_float, "STALE", post(ES_T(1.5)); TAKE(&term); use_term())
BUG(whole_with_a_shared_binary, "STALE", post(ES_TUPLE(add, es_bytes(long_text, 1000))); TAKE(&term); use_term())
BUG(large_message, "STALE", post(ES_TUPLE(TEXT, TEXT, TEXT, TEXT, TEXT, TEXT, TEXT)); TAKE(&term); use_term())
BUG(element, "STALE", post(ES_TUPLE(add, ES_TUPLE(1))); TAKE(ES_TUPLE(add, &term)); use_term())
BUG(fifth_element, "STALE", post(ES_TUPLE(add, 2, 3, 4, ES_TUPLE(1))); TAKE(ES_TUPLE(add, 2, 3, 4, &term)); use_term())
BUG(nested_element, "STALE", post(ES_TUPLE(add, ES_TUPLE(1, 1.5))); TAKE(ES_TUPLE(add, ES_TUPLE(1, &term))); use_term())
BUG(head_of_a_list, "STALE", post(ES_LIST(ES_TUPLE(1), 2)); TAKE(ES_CONS(&term, ES_ANY)); use_term())
BUG(tail_of_a_list, "STALE", post(ES_LIST(1, 2)); TAKE(ES_CONS(1, &term)); use_term())
BUG(value_of_a_map, "STALE", post(ES_MAP(add, ES_TUPLE(1))); TAKE(ES_MAP(add, &term)); use_term())
BUG(whole_binary, "STALE", post(ES_T("text")); TAKE(&bytes); use_bytes())
BUG(binary, "STALE", post(ES_TUPLE(add, "text")); TAKE(ES_TUPLE(add, &bytes)); use_bytes())
BUG(nested_binary, "STALE", post(ES_TUPLE(add, ES_LIST("text"))); TAKE(ES_TUPLE(add, ES_LIST(&bytes))); use_bytes())
BUG(shared_binary, "use after free", post(ES_TUPLE(add, es_bytes(long_text, 1000))); TAKE(ES_TUPLE(add, &bytes)); sink = bytes.data[0])
BUG(segment, "STALE", post(ES_TUPLE(add, "text")); TAKE(ES_TUPLE(add, ES_BINARY("t", ES_REST(&bytes)))); use_bytes())
BUG(pattern_from_elsewhere, "STALE.*freed by process[^|]* at take[^|]*called by pattern_from", post(ES_TUPLE(add, "text")); take(ES_TUPLE(add, &bytes)); use_bytes())
BUG(binder_from_elsewhere, "STALE", post(ES_TUPLE(add, 1)); take(ES_T(&term)); use_term())
BUG(guard, "STALE", post(ES_TUPLE(ES_TUPLE(1), add)); kept_by_a_false_guard(); use_term())
BUG(earlier_receive, "STALE", post(ES_TUPLE(add, 1)); left_in_the_mailbox(); TAKE(ES_TUPLE(add, &number)); use_term())
BUG(earlier_receive_of_a_second, "STALE", post(ES_T(done)); post(ES_TUPLE(add, 1)); left_in_the_mailbox(); TAKE(ES_TUPLE(add, &number)); TAKE(done); use_term())
BUG(jump, "STALE", post(ES_TUPLE(add, 1)); left_by_a_jump(); use_term())
BUG(broadcast, "use after free.*allocated by process[^|]* at broadcast", join_with_another(); es_registry_send(add, 1, ES_TUPLE(add, 1)); TAKE(&term); use_term())
BUG(past_a_broadcast, "heap buffer overflow.*0 bytes past the end of a message", join_with_another(); es_registry_send(add, 1, ES_TUPLE(add, "12345678")); es_receive { es_case(ES_TUPLE(add, &bytes)) sink = bytes.data[8]; })
BUG(react_handler, "STALE", es_ref watch; es_spawn_monitor(&watch, reacts); await_exit(watch); use_term())
BUG(cast, "use after free.*allocated by process[^|]* at cast", es_pid server = es_start(&keeper, 0); es_cast(server, ES_TUPLE(add, 1)); await_idle(server); use_term())
BUG(request, "use after free.*allocated by process[^|]* at request", es_pid server = es_start(&keeper, 0); es_ask(server, ES_TUPLE(add, 1), ES_INFINITY, ES_ANY); await_idle(server); use_term())
BUG(reply, "use after free.*allocated by process[^|]* at on_call.*freed by process[^|]* at reply", term = es_call(es_start(&keeper, 0), add, ES_INFINITY); es_drop(term); use_term())
BUG(from_of_a_call, "use after free.*allocated by process[^|]* at calls.*freed by process[^|]* at answer_a_call", answer_a_call(); use_term())
BUG(argument, "use after free.*allocated by process[^|]* at argument", es_ref watch; es_spawn_monitor(&watch, keeps_argument, ES_TUPLE(add, 1)); await_exit(watch); es_sleep(50); use_term())
BUG(exit_reason, "use after free.*a message", es_ref watch; es_spawn_monitor(&watch, exits); TAKE(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, &term)); use_term())
BUG(timer, "use after free.*allocated by process[^|]* at timer", es_send_after(1, es_self(), ES_TUPLE(add, 1)); TAKE(&term); use_term())
BUG(value_of_a_table, "use after free.*allocated by process[^|]* at look_up", look_up(); use_term())
BUG(kept, "use after free.*allocated by process[^|]* at kept.*freed by process[^|]* at kept", term = es_keep(ES_TUPLE(add, 1)); es_drop(term); use_term())
BUG(kept_and_dropped_twice, "double_free.*allocated by process.*freed by process", term = es_keep(ES_TUPLE(add, 1)); es_drop(term); traffic(); es_drop(term))
BUG(lent_and_dropped, "not_owner.*ALLOCATED", post(ES_TUPLE(add, 1)); es_receive { es_case(&term) es_drop(term); })
BUG(sent_by_a_thread, "use after free.*allocated outside a process", post_from_a_thread(); TAKE(&term); use_term())
BUG(freed_without_a_scheduler, "STALE", post(ES_TUPLE(add, 1)); ES_BLOCKING { TAKE(&term); for (int i = 0; i < 100; i++) es_drop(es_keep(1.5)); } use_term())
BUG(in_a_literal, "STALE", post(ES_TUPLE(add, 1)); TAKE(&term); traffic(); es_send(neighbour, ES_TUPLE(add, term)))
BUG(past_the_bytes, "heap buffer overflow.*0 bytes past the end of a message.*ALLOCATED", post(ES_TUPLE(add, "12345678")); es_receive { es_case(ES_TUPLE(add, &bytes)) sink = bytes.data[8]; })
BUG(far_past_the_bytes, "heap buffer overflow.*31 bytes past the end of a message", post(ES_TUPLE(TEXT, TEXT, TEXT)); es_receive { es_case(ES_TUPLE(ES_ANY, ES_ANY, &bytes)) sink = bytes.data[64 + 31]; })
BUG(before_the_bytes, "heap buffer overflow.*a message", post(ES_T("text")); es_receive { es_case(&bytes) for (size_t i = 0; i < 100; i++) sink = *(bytes.data - i); })
BUG(freed_binder, "use after free.*write of 8", TAKE(ES_TUPLE(add, (int64_t *)freed(8))))
// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the bug that it plants
BUG(freed_binder_of_a_known_size, "use after free.*write of 8", double *gone = malloc(sizeof *gone); free(hide(gone)); TAKE(ES_TUPLE(add, gone)))
BUG(short_local_binder, "stack buffer overflow.*write of 8", int small; TAKE(ES_TUPLE(add, (double *)(void *)&small)))
BUG(short_binder, "heap buffer overflow.*write of 4", TAKE(ES_TUPLE(add, (int *)allocate(3))))
BUG(short_binder_of_bytes, "heap buffer overflow.*write of 16", TAKE(ES_TUPLE(add, (es_bin *)allocate(15))))
BUG(short_binder_of_a_reference, "heap buffer overflow.*write of 32", TAKE(ES_TUPLE(add, (es_ref *)allocate(24))))
BUG(unaligned_binder, "heap buffer overflow.*write of 8", TAKE(ES_TUPLE(add, (int64_t *)((char *)allocate(8) + 1))))
/* clang-format on */
