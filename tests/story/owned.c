/* owned.c - what a process owns: descriptors, resources, deferred functions, locks, memory and terms. */
#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <engset.h>
#include "ending.h"
#include "os_process.h"
#include "outcome.h"
#include "quiet.h"
#include "platform/bare.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

ES_ATOMS(r, ping);

/* ---- descriptors ---- */

static bool is_open(int fd)
{
    return fcntl(fd, F_GETFD) >= 0;
}

/* Opens a descriptor whose number no other thread gets after it is closed. */
static int open_high(void)
{
    int low = open("/dev/null", O_RDONLY), high = fcntl(low, F_DUPFD, 100);
    close(low);
    return high;
}

static void owns_descriptor_0(void *unused)
{
    (void)unused;
    if (es_own_fd(0) != ES_OK || es_close(0) != ES_OK || is_open(0))
        es_exit(r);
    if (open("/dev/null", O_RDONLY) != 0 || es_own_fd(0) != ES_OK)
        es_exit(r);
}

static void runs_with_descriptor_0(void)
{
    close(0);
    if (open("/dev/null", O_RDONLY) != 0 || es_run_simulated(1, owns_descriptor_0, NULL, NULL, NULL) != 0)
        _exit(1);
    _exit(is_open(0));
}

CASE(descriptor_0_can_be_owned_and_closed, 1, "")
{
    char said[4096];
    assert_int_equal(run_os_process(runs_with_descriptor_0, said, sizeof said), 0);
}

static void cannot_close(const int *fd)
{
    EXPECT(es_close(*fd) == ES_ENOTFOUND && es_last_error() == ES_ENOTFOUND && is_open(*fd));
}

STORY(only_its_owner_closes_a_descriptor_and_only_once, "")
{
    static int fd;
    fd = open_high();
    cannot_close(&fd);
    EXPECT(es_own_fd(fd) == ES_OK);
    EXPECT_END("normal", cannot_close, &fd);
    EXPECT(es_close(fd) == ES_OK && !is_open(fd));
    EXPECT(es_own_fd(fd) == ES_EINVAL && es_last_error() == ES_EINVAL);
    EXPECT_IN(es_last_detail(), "it is not open");
    EXPECT(open_high() == fd);
    cannot_close(&fd);
    close(fd);
}

STORY(a_close_that_fails_gives_its_cause_and_ends_the_ownership, "")
{
    int fd = open_high();
    EXPECT(es_own_fd(fd) == ES_OK && ESI_BARE_CLOSE(fd) == 0); /* close() would end the ownership */
    EXPECT(es_close(fd) == ES_EOS && errno == EBADF);
    EXPECT_IN(es_last_detail(), strerror(EBADF));
    EXPECT(es_close(fd) == ES_ENOTFOUND);
}

/* ---- destructors and deferred functions ---- */

static char ran[16];

static void note(void *letter)
{
    ran[strlen(ran)] = *(const char *)letter;
}

static void note_a_star(void *unused)
{
    (void)unused;
    note("*");
}

/* Expects which letters were noted since the last time. */
#define EXPECT_RAN(letters)                                        \
    do {                                                           \
        story_expect_text(ran, letters, true, __FILE__, __LINE__); \
        memset(ran, 0, sizeof ran);                                \
    } while (0)

static void disowns(void)
{
    static char a = 'a', b = 'b', c = 'c';
    EXPECT(es_disown(&a) == ES_ENOTFOUND && es_last_error() == ES_ENOTFOUND);
    EXPECT(es_own(&a, note) == ES_OK && es_own(&b, note) == ES_OK && es_own(&a, note_a_star) == ES_OK);
    EXPECT(es_own(&c, note) == ES_OK);
    EXPECT(es_disown(&a) == ES_OK && es_disown(&b) == ES_OK && es_disown(&b) == ES_ENOTFOUND);
}

SHORT_STORY(disowning_removes_the_latest_registration_alone)
{
    EXPECT_END("normal", disowns);
    EXPECT_RAN("ca");
}

static void owns_more(void *unused)
{
    (void)unused;
    EXPECT(es_own("b", note) == ES_OK);
}

static void owns_in_its_end(void)
{
    EXPECT(es_own("a", note) == ES_OK && es_own(NULL, owns_more) == ES_OK);
}

SHORT_STORY(what_a_destructor_registers_is_released_too)
{
    EXPECT_END("normal", owns_in_its_end);
    EXPECT_RAN("ba");
}

static es_next stops(void *state, es_term message)
{
    (void)state, (void)message;
    note("h");
    return ES_STOP;
}

static void notes_and_exits(es_term reason)
{
    note("f");
    es_exit(reason);
}

enum { BY_EXIT, BY_BADARG, BY_ABORT, BY_REACT, BY_BECOME };

static void leaves(es_term argument)
{
    int how = 0;
    EXPECT(es_match(argument, &how) && es_own("o", note) == ES_OK);
    es_defer(note, "1");
    es_defer(note, "2");
    es_send(es_self(), ping);
    if (how == BY_BADARG)
        es_sleep(-2);
    if (how == BY_ABORT)
        abort();
    if (how == BY_REACT)
        es_react(stops, NULL);
    if (how == BY_BECOME)
        es_become(notes_and_exits, ES_TUPLE(r, 1));
    es_exit(r);
}

SHORT_STORY(deferred_functions_run_once_before_the_destructors_except_after_a_fault)
{
    EXPECT_END("r", leaves, BY_EXIT);
    EXPECT_RAN("21o");
    EXPECT_END("{badarg,sleep}", leaves, BY_BADARG);
    EXPECT_RAN("21o");
    EXPECT_END("normal", leaves, BY_REACT);
    EXPECT_RAN("21ho");
    EXPECT_END("{r,1}", leaves, BY_BECOME);
    EXPECT_RAN("21fo");
    wait_for_end(es_spawn(leaves, BY_ABORT));
    EXPECT_RAN("o");
}

static void receives_for_ever(void *unused)
{
    (void)unused;
    got_within(ping, ES_INFINITY);
}

static void waits_in_a_defer(void)
{
    es_defer(receives_for_ever, NULL);
    es_react(stops, NULL);
}

/* The warning has a rate limit, so no earlier test may cause it. */
LOGGED_STORY(a_kill_during_a_deferred_function_causes_no_warning)
{
    es_ref monitor;
    const es_pid pid = es_spawn_monitor(&monitor, waits_in_a_defer);
    let_all_come_to_rest();
    es_send_exit(pid, es_am_kill);
    EXPECT_DOWN(monitor, "killed");
    EXPECT(!is_logged("es_defer()"));
}

static void exits_again(void *unused)
{
    (void)unused;
    es_exit(ping);
}

static void exits_twice(void)
{
    EXPECT(es_own(NULL, exits_again) == ES_OK);
    es_defer(note, "1");
    es_defer(exits_again, NULL);
    es_exit(ES_TUPLE(r, 1));
}

SHORT_STORY(an_exit_during_the_end_leaves_the_reason_as_it_is)
{
    EXPECT_END("{r,1}", exits_twice);
    EXPECT_RAN("1");
}

/* ---- es_become() ---- */

static int64_t own_bytes(void)
{
    (void)there_is(never_sent); /* frees the message that was received last */
    return info_of(es_self()).memory_bytes;
}

static void becomes_again(es_term argument)
{
    static int64_t bytes;
    int round = 0;
    EXPECT(es_match(argument, ES_TUPLE(r, &round)));
    EXPECT((uintptr_t)info_of(es_self()).function == (uintptr_t)becomes_again);
    EXPECT(round < 2 || own_bytes() == bytes);
    bytes = own_bytes();
    es_send(es_self(), ES_TUPLE(ping, round));
    es_receive {
        es_case_when(ES_TUPLE(ping, ES_ANY), round < 4)
            es_become(becomes_again, ES_TUPLE(r, round + 1));
        es_after(0) {
        }
    }
}

SHORT_STORY(becoming_frees_the_message_in_hand_and_the_last_argument)
{
    EXPECT_END("normal", becomes_again, ES_TUPLE(r, 0));
}

static es_next becomes(void *state, es_term message)
{
    (void)state;
    es_become(notes_and_exits, message);
}

static void reacts_by_becoming(void)
{
    es_send(es_self(), ES_TUPLE(r, 2));
    es_react(becomes, NULL);
}

SHORT_STORY(a_process_that_reacts_can_become_one_with_a_stack)
{
    EXPECT_END("{r,2}", reacts_by_becoming);
    EXPECT_RAN("f");
}

/* ---- memory ---- */

static void echoes(void)
{
    es_term from, request;
    for (;;)
        es_receive {
            es_case_call(from, &request)
                es_reply_to(from, request);
        }
}

SHORT_STORY(each_way_to_get_a_term_is_counted_until_the_term_is_dropped)
{
    static const uint8_t list[] = {131, 107, 0, 2, 1, 2};
    es_pid server = es_spawn(echoes);
    for (int way = 0; way < 6; way++) {
        int64_t before = own_bytes();
        es_term term = es_none();
        if (way == 0)
            term = es_keep(ES_LIST(1, 2));
        if (way == 1)
            term = es_call(server, ES_LIST(1, 2), ES_INFINITY);
        if (way == 2)
            EXPECT(es_try_call(server, ES_LIST(1, 2), ES_INFINITY, &term) == ES_OK);
        if (way == 3)
            EXPECT(es_parse_term("[1,2]", &term) == ES_OK);
        if (way == 4)
            EXPECT(es_binary_to_term(list, sizeof list, 0, &term) == sizeof list);
        if (way == 5)
            term = es_term_to_binary(ES_LIST(1, 2), 0);
        EXPECT(own_bytes() > before);
        es_drop(term);
        EXPECT(own_bytes() == before);
    }
}

SHORT_STORY(answers_that_the_caller_does_not_get_leave_no_memory)
{
    es_pid server = es_spawn(echoes);
    int64_t before = own_bytes();
    EXPECT(es_is(es_call(server, ping, ES_INFINITY), ping));
    es_ask(server, ES_LIST(1), ES_INFINITY, ES_LIST(1));
    EXPECT(es_try_ask(server, ES_LIST(1), ES_INFINITY, ES_LIST(1)) == ES_OK);
    EXPECT(es_try_ask(server, ES_LIST(1), ES_INFINITY, ping) == ES_EPROTO);
    EXPECT(es_try_ask(es_spawn(exits, ES_LIST(1)), ping, ES_INFINITY, ping) == ES_ECLOSED);
    EXPECT(es_suspend(server) == ES_OK && es_is_alive(server));
    EXPECT(own_bytes() == before);
}

SHORT_STORY(a_struct_is_counted_as_long_as_it_is_owned_in_either_form)
{
    int64_t before = own_bytes();
    es_term tuple = es_none();
    parcel *sent = es_new(parcel);
    sent->number = 7;
    EXPECT(es_move(es_self(), sent) == ES_OK && sent == NULL);
    tuple = take_next();
    EXPECT_TERM(tuple, "{parcel,7}");
    es_send(es_self(), tuple);
    es_drop(tuple);
    EXPECT(own_bytes() > before);
    es_receive {
        es_case_struct(parcel, in) {
            EXPECT(in->number == 7);
            EXPECT(es_give(dead_pid(), in) == ES_OK);
        }
    }
    EXPECT(es_give(es_self(), NULL) == ES_OK && is_quiet() && own_bytes() == before);
}

static int64_t needed_bytes;

static void allocates(void)
{
    char *bytes = es_alloc(1000);
    needed_bytes = info_of(es_self()).memory_bytes;
    es_free(bytes);
}

SHORT_STORY(a_process_may_use_exactly_its_memory_limit)
{
    EXPECT_END("normal", allocates);
    for (int less = 0; less < 2; less++) {
        es_ref ref;
        es_spawn_opt(ES_WITH(.monitor = &ref, .memory_limit_bytes = (size_t)(needed_bytes - less)),
                     allocates);
        EXPECT_DOWN(ref, less ? "killed" : "normal");
    }
}

static void keeps_too_much(es_term argument)
{
    static uint8_t list[4 + 1000] = {131, 107, 1000 >> 8, 1000 & 255};
    static char text[2000];
    es_term term;
    if (es_match(argument, 0))
        es_binary_to_term(list, sizeof list, 0, &term);
    text[0] = '"';
    memset(text + 1, 'x', 1000);
    text[1001] = '"';
    if (es_match(argument, 1))
        es_parse_term(text, &term);
    EXPECT(!"it came back");
}

SHORT_STORY(terms_from_bytes_and_text_count_for_the_memory_limit)
{
    for (int way = 0; way < 2; way++) {
        es_ref ref;
        es_spawn_opt(ES_WITH(.monitor = &ref, .memory_limit_bytes = 4000), keeps_too_much, way);
        EXPECT_DOWN(ref, "killed");
    }
}

static void asks_for_all_memory(void)
{
    static volatile size_t all = SIZE_MAX;
    es_free(es_alloc(all));
}

SHORT_STORY(a_size_that_cannot_exist_ends_the_process_with_system_limit)
{
    EXPECT_END("system_limit", asks_for_all_memory);
}

/* ---- terms as bytes ---- */

static void expect_round_trip(es_term term, unsigned flags, size_t most_bytes)
{
    es_term saved = es_term_to_binary(term, flags), back = es_none();
    es_bin bytes = {0};
    EXPECT(es_get_bin(saved, &bytes) && bytes.size <= most_bytes);
    EXPECT(es_binary_to_term(bytes.data, bytes.size, flags, &back) == (int64_t)bytes.size &&
           es_equal(back, term));
    es_drop(back);
    es_drop(saved);
}

static void converts_all_sizes(void)
{
    static const uint8_t zeros[70000];
    static const size_t from[] = {0, 250, 2036, 65530};
    for (size_t i = 0; i < sizeof from / sizeof *from; i++)
        for (size_t size = from[i]; size < from[i] + 12; size++)
            for (unsigned flags = 0; flags <= ES_COMPRESSED; flags++)
                expect_round_trip(es_lend(es_bytes(zeros, size)), flags, size + 6);
}

CASE(binaries_of_all_sizes_become_bytes_and_compression_never_adds_any, 1, "")
{
    play_simulated(converts_all_sizes, 1);
}

SHORT_STORY(compressed_bytes_with_more_than_a_term_leave_the_result_unchanged)
{
    /* A zlib stream with one stored block: the number 7, and a byte more. */
    static const uint8_t bytes[] = {131, 80,   0,    0,  0, 3, 0x78, 1,    1, 3,
                                    0,   0xfc, 0xff, 97, 7, 0, 1,    0x34, 0, 0x69};
    es_term term = es_lend(r);
    int64_t result = es_binary_to_term(bytes, sizeof bytes, ES_COMPRESSED, &term);
    EXPECT((result == ES_EINVAL || result == ES_EOS) && es_is(term, r));
    for (size_t size = 0; size < sizeof bytes; size++)
        EXPECT(es_binary_to_term(bytes, size, ES_COMPRESSED, &term) < 0 && es_is(term, r));
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
